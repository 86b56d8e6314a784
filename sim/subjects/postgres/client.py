"""Performs Synod's operations with pg8000, on the PostgreSQL of this machine."""

import queue

from client_lines import MISMATCH, RETRY, Body, error, serve
from pg8000.native import Connection, Error

UPSERT = "INSERT INTO kv VALUES (:key, :value) ON CONFLICT (k) DO UPDATE SET v = "
STATEMENTS = {
    "read": "SELECT v FROM kv WHERE k = :key",
    "write": UPSERT + "excluded.v",
    "append": UPSERT + "kv.v || excluded.v",
    "delete": "DELETE FROM kv WHERE k = :key",
    "cas": "UPDATE kv SET v = :to WHERE k = :key AND v = :old RETURNING k",
}
idle: queue.SimpleQueue[Connection] = queue.SimpleQueue()


def connect() -> Connection:
    try:
        return idle.get_nowait()
    except queue.Empty:
        return Connection("synod", host="127.0.0.1", database="postgres", ssl_context=False)


def perform(request: Body) -> Body:
    try:
        connection = connect()
    except (Error, OSError) as cause:
        return error(RETRY, repr(cause))
    rows = connection.run(STATEMENTS[request["type"]], old=request.get("from"), **request)
    idle.put(connection)
    if request["type"] == "read":
        return {"value": rows[0][0] if rows else None}
    return error(MISMATCH) if request["type"] == "cas" and not rows else {}


serve(perform)
