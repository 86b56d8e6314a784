"""Runs transactions on the etcd of this machine, as the STM of its Go client does.

All reads use the revision of the first. One `txn` then makes the writes, if no key has changed.
"""

import base64
import json
import sys
from http.client import HTTPConnection, HTTPException
from typing import Any

from client_lines import ABORTED, RETRY, Body, error, paced, serve

GUARDS_READS = sys.argv[1] == "all"


def encode(value: object) -> str:
    return base64.b64encode(json.dumps(value).encode()).decode()


def call(connection: HTTPConnection, method: str, request: Body) -> Body:
    connection.request("POST", f"/v3/kv/{method}", json.dumps(request))
    reply = connection.getresponse()
    body: Body = json.load(reply)
    if reply.status != 200:
        raise HTTPException(body)
    return body


def transact(connection: HTTPConnection, request: Body) -> Body:
    lists: dict[int, list[int]] = {}
    revisions: dict[int, int] = {}
    steps: list[list[Any]] = []
    snapshot = 0
    try:
        for action, key, value in paced(request):
            if key not in lists:
                reply = call(connection, "range", {"key": encode(key), "revision": snapshot})
                snapshot = snapshot or reply["header"]["revision"]
                pair = reply.get("kvs", [{"value": encode([]), "mod_revision": 0}])[0]
                lists[key] = json.loads(base64.b64decode(pair["value"]))
                revisions[key] = pair["mod_revision"]
            if action == "append":
                lists[key] = [*lists[key], value]
            steps.append([action, key, lists[key] if action == "r" else value])
    except (HTTPException, OSError) as cause:
        return error(RETRY, repr(cause))
    written = sorted({key for action, key, _ in steps if action == "append"})
    guards = [
        {"key": encode(key), "target": "MOD", "mod_revision": revisions[key]}
        for key in (lists if GUARDS_READS else written)
    ]
    puts = [{"request_put": {"key": encode(key), "value": encode(lists[key])}} for key in written]
    if puts and not call(connection, "txn", {"compare": guards, "success": puts}).get("succeeded"):
        return error(ABORTED, "a key has changed")
    return {"txn": steps}


def perform(request: Body) -> Body:
    connection = HTTPConnection("127.0.0.1", 2379)
    try:
        return transact(connection, request)
    finally:
        connection.close()


serve(perform)
