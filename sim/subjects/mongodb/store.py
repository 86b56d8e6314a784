"""Maintains the mongod of this machine, or prints its documents."""

import sys
from typing import Any

from pymongo import MongoClient

mongo: MongoClient[dict[str, Any]] = MongoClient(
    "127.0.0.1", directConnection=True, serverMonitoringMode="poll"
)
if sys.argv[1] == "checkpoint":
    mongo.admin.command("fsync")
elif sys.argv[1] == "compact":
    mongo.synod.command("compact", "kv", force=True)
else:
    for document in mongo.synod.kv.find().sort("_id"):
        print(document["_id"], document["v"])
