"""PySyncObj as a replica for `synod sweep --exec 'python3 node.py'`.

The library runs unmodified. This adapter gives it a transport, a journal and a clock.
"""

from __future__ import annotations

import base64
import json
import random
import sys
from collections.abc import Callable
from typing import Any

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated, syncobj
from pysyncobj.journal import MemoryJournal
from pysyncobj.node import Node
from pysyncobj.transport import Transport

Json = dict[str, Any]

HANDSHAKE: Json = {
    "type": "hello_ok",
    "protocol": 1,
    "name": "pysyncobj",
    "resets": True,
    "leader": True,
    "cas_creates": True,
    "links": "sessions",
    "kinds": [
        "request_vote",
        "response_vote",
        "append_entries",
        "next_node_idx",
        "apply_command",
        "apply_command_response",
    ],
    "bugs": {"no-log-sync": "The journal does not sync new entries."},
}

UNAVAILABLE = 11
NO_SUCH_KEY = 20
MISMATCH = 22
SECOND = 1e9


def write(dest: str, body: Json) -> None:
    sys.stdout.write(json.dumps({"dest": dest, "body": body}, default=encode_bytes) + "\n")


def encode_bytes(value: bytes) -> Json:
    return {"$bytes": base64.b64encode(value).decode()}


def decode_bytes(value: Json) -> Json | bytes:
    return base64.b64decode(value["$bytes"]) if "$bytes" in value else value


class OrderedNode(Node):
    """A node whose place in a set does not depend on Python's randomised string hash."""

    def __hash__(self) -> int:
        return int(self.id[1:])


class SimulatedTransport(Transport):
    def __init__(self) -> None:
        super().__init__(None, None, [])

    def send(self, node: Node, message: Json) -> bool:
        role = {"append_entries": "leads", "request_vote": "campaigns"}.get(message["type"])
        write(node.id, {**message, role: message["term"]} if role else message)
        return True


class SimulatedJournal(MemoryJournal):
    """A journal that is durable before any later message. Each record is a call to repeat."""

    def __init__(self, records: list[list[Any]], syncs_entries: bool) -> None:
        super().__init__()
        self.syncs_entries = syncs_entries
        for method, *arguments in records:
            getattr(MemoryJournal, method)(self, *arguments)

    def record(self, method: str, *arguments: object) -> None:
        getattr(MemoryJournal, method)(self, *arguments)
        write("synod", {"type": "append", "file": "journal", "records": [[method, *arguments]]})
        if self.syncs_entries or method == "setCurrentTerm":
            write("synod", {"type": "sync"})

    def add(self, command: bytes, idx: int, term: int) -> None:
        self.record("add", command, idx, term)

    def clear(self) -> None:
        self.record("clear")

    def deleteEntriesFrom(self, entryFrom: int) -> None:
        self.record("deleteEntriesFrom", entryFrom)

    def deleteEntriesTo(self, entryTo: int) -> None:
        self.record("deleteEntriesTo", entryTo)

    def setCurrentTerm(self, term: int, votedForNodeId: str | None) -> None:
        self.record("setCurrentTerm", term, votedForNodeId)


class Store(SyncObj):
    def __init__(self, init: Json, transport: Transport) -> None:
        shortest, longest = (time / SECOND for time in init["election_timeout"])
        config = SyncObjConf(
            autoTick=False,
            raftMinTimeout=shortest,
            raftMaxTimeout=longest,
            appendEntriesPeriod=min(init["heartbeat"] / SECOND, shortest / 4),
            connectionTimeout=longest,
            # The default of 30 s is about 20 of the default election timeouts.
            leaderFallbackTimeout=20 * longest,
        )
        nodes = init["node_ids"]
        super().__init__(init["node_id"], nodes, config, nodeClass=OrderedNode, transport=transport)
        self.values: dict[str, str] = {}

    @replicated
    def execute(self, request: Json) -> Json:
        kind, key = request["type"], request["key"]
        value = self.values.get(key)
        if kind == "read":
            return {"type": "read_ok", "value": value}
        if kind == "cas" and value != request["from"]:
            code = NO_SUCH_KEY if value is None else MISMATCH
            return {"type": "error", "code": code, "value": value}
        self.values[key] = request["to" if kind == "cas" else "value"]
        return {"type": f"{kind}_ok"}


class Replica:
    """One boot. It replaces the library's globals, so only the newest instance works."""

    def __init__(self, init: Json, now: int) -> None:
        self.now = self.deadline = now
        self.tick_interval: int = init["heartbeat"] // 2
        self.has_bug = init["bug"] == "no-log-sync"
        journal = SimulatedJournal(init["files"].get("journal", []), not self.has_bug)
        random.seed(init["entropy"])
        syncobj.monotonicTime = lambda: self.now / SECOND
        syncobj.createJournal = lambda _: journal
        self.transport = SimulatedTransport()
        self.store = Store(init, self.transport)

    def step(self, src: str, body: Json, now: int) -> None:
        self.now = now
        if body["type"] == "connected":
            self.transport._onNodeConnected(OrderedNode(body["peer"]))
        elif body["type"] == "disconnected":
            self.transport._onNodeDisconnected(OrderedNode(body["peer"]))
        elif src.startswith("r"):
            self.transport._onMessageReceived(OrderedNode(src), body)
        elif src.startswith("c"):
            self.on_request(src, body)
        # The library's own loop also ticks after every network event, and after a timeout.
        self.store.doTick()
        if now >= self.deadline:
            self.deadline = now + self.tick_interval
        write("synod", {"type": "done", "deadline": self.deadline, "bug_triggered": self.has_bug})

    def on_request(self, client: str, request: Json) -> None:
        if self.store._getLeader() is None:
            write(client, {"type": "error", "code": UNAVAILABLE, "in_reply_to": request["msg_id"]})
        else:
            self.store.execute(request, callback=replier(client, request["msg_id"]))


def replier(client: str, msg_id: int) -> Callable[[Json, int], None]:
    """Returns the callback of a command. After a failure, the client's outcome stays unknown."""

    def reply(result: Json, failure: int) -> None:
        if failure == FAIL_REASON.SUCCESS:
            write(client, {**result, "in_reply_to": msg_id})

    return reply


def main() -> None:
    for line in sys.stdin:
        message = json.loads(line, object_hook=decode_bytes)
        body = message["body"]
        if body["type"] == "hello":
            write("synod", HANDSHAKE)
        else:
            if body["type"] == "init":
                replica = Replica(body, message["now"])
            replica.step(message["src"], body, message["now"])
        sys.stdout.flush()


if __name__ == "__main__":
    main()
