"""Forms the replica set, and waits for a primary and for the end of every initial sync."""

import sys
import time
from typing import Any

from pymongo import MongoClient

PEERS, ELECTION_MS, HEARTBEAT_MS = sys.argv[1:]
mongo: MongoClient[dict[str, Any]] = MongoClient("127.0.0.1", directConnection=True)


def states() -> set[str]:
    return {member["stateStr"] for member in mongo.admin.command("replSetGetStatus")["members"]}


if "setName" not in mongo.admin.command("hello"):
    members = [{"_id": index, "host": host} for index, host in enumerate(PEERS.split(","))]
    settings = {
        "electionTimeoutMillis": int(ELECTION_MS),
        "heartbeatIntervalMillis": int(HEARTBEAT_MS),
    }
    mongo.admin.command("replSetInitiate", {"_id": "rs", "members": members, "settings": settings})
while states() != {"PRIMARY", "SECONDARY"}:
    time.sleep(0.1)
