"""Performs Synod's operations with pymongo, on the mongod of this machine."""

import sys

from client_lines import MISMATCH, RETRY, Body, error, serve
from pymongo import MongoClient

WRITE_CONCERN, READ_CONCERN = sys.argv[1:]
mongo: MongoClient[Body] = MongoClient(
    "127.0.0.1",
    directConnection=True,
    retryWrites=False,
    retryReads=False,
    serverMonitoringMode="poll",
)


def write(command: Body) -> int:
    """Returns the number of documents that the command has matched."""
    concern = {"w": int(WRITE_CONCERN) if WRITE_CONCERN.isdigit() else WRITE_CONCERN}
    reply = mongo.synod.command({**command, "writeConcern": concern})
    if failure := reply.get("writeConcernError") or reply.get("writeErrors"):
        raise RuntimeError(failure)
    return int(reply["n"])


def update(query: Body, value: str, upsert: bool) -> int:
    change = {"q": query, "u": {"$set": {"v": value}}, "upsert": upsert}
    return write({"update": "kv", "updates": [change]})


def read(query: Body) -> str | None:
    options = {"limit": 1, "readConcern": {"level": READ_CONCERN}, "maxTimeMS": 5000}
    reply = mongo.synod.command({"find": "kv", "filter": query, **options})
    return next((found["v"] for found in reply["cursor"]["firstBatch"]), None)


def perform(request: Body) -> Body:
    if not mongo.admin.command("hello")["isWritablePrimary"]:
        return error(RETRY, "not primary")
    query = {"_id": request["key"]}
    if request["type"] == "read":
        return {"value": read(query)}
    if request["type"] == "write":
        update(query, request["value"], upsert=True)
    elif request["type"] == "delete":
        write({"delete": "kv", "deletes": [{"q": query, "limit": 1}]})
    elif not update({**query, "v": request["from"]}, request["to"], upsert=False):
        return error(MISMATCH)
    return {}


serve(perform)
