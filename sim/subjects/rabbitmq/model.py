"""Models "no confirmed message is lost" as a set that only grows.

A model cannot allow a redelivery or another order, so the client turns the queue into a sorted set.
"""

import json
import sys
from typing import Any

LIST = {"op": "list"}


def answer(question: dict[str, Any]) -> dict[str, Any]:
    if question["type"] == "hello":
        workload = {"initial_state": [], "audit_reads": [LIST]}
        return {"protocol": 1, "name": "confirmed", "workload": workload}
    if question["type"] == "draw":
        publish = {"op": "publish", "n": question["number"]}
        return {"operation": publish if question["kind"] == "write" else LIST}
    if question["operation"] == LIST:
        return {"state": question["state"], "result": question["state"]}
    return {"state": sorted({*question["state"], question["operation"]["n"]}), "result": None}


for line in sys.stdin:
    request = json.loads(line)["body"]
    body = {"type": request["type"] + "_ok", **answer(request)}
    print(json.dumps({"dest": "synod", "body": body}), flush=True)
