"""A key-value store on a small Raft, as a replica for `synod sweep --exec 'python3 node.py'`.

Each line of standard input starts a step. The replica answers with any number of lines, and ends
the step with `done`. It must not use the real clock, real randomness, threads or files.
Standard error goes to the event log.
"""

from __future__ import annotations

import json
import random
import sys
from typing import Any

Json = dict[str, Any]

HANDSHAKE: Json = {
    "type": "hello_ok",
    "protocol": 1,
    "name": "NAME",
    "resets": True,  # `init` creates a new `Replica`, so one process can serve many boots.
    "leader": True,
    "cas_creates": True,
    "kinds": ["request_vote", "vote", "append_entries", "append_reply"],
    "events": ["term", "vote", "leader", "append", "commit", "apply"],
    "sometimes": ["a follower truncates"],
    "bugs": {"late-sync": "A replica syncs its changes only after it has sent its messages."},
}

# Maelstrom's error codes.
UNAVAILABLE = 11
NO_SUCH_KEY = 20
MISMATCH = 22

# A leader refuses requests while this many batches are uncommitted, so retries cannot pile up.
BACKLOG_BATCHES = 32


def write(dest: str, body: Json) -> None:
    sys.stdout.write(json.dumps({"dest": dest, "body": body}) + "\n")


def report(event: str, **fields: object) -> None:
    """Reports a log event, on which Synod checks the invariants of Raft."""
    write("synod", {"type": "event", "event": event, **fields})


def expect(kind: str, name: str, condition: bool) -> None:
    """Evaluates an assertion that must hold `always`, or `sometimes` in a sweep."""
    write("synod", {"type": "assert", "kind": kind, "name": name, "condition": condition})


class Replica:
    """One boot of a replica. Times are in nanoseconds. Log indices start at 1."""

    def __init__(self, init: Json, now: int) -> None:
        self.init = init
        self.id: str = init["node_id"]
        self.peers: list[str] = [node for node in init["node_ids"] if node != self.id]
        self.majority = len(init["node_ids"]) // 2 + 1
        self.random = random.Random(init["entropy"])
        self.now = now
        self.deadline = now + self.election_timeout()
        self.outbox: list[tuple[str, Json]] = []

        [(term, voted_for)] = init["files"].get("vote", [(0, None)])
        self.term: int = term
        self.voted_for: str | None = voted_for
        self.log: list[Json] = [{"term": 0}]
        for index, entry in init["files"].get("log", []):
            self.log[index:] = [entry]
        self.report_vote()
        self.report_entries(1)

        self.leader: str | None = None
        self.votes: set[str] = set()
        self.next_index: dict[str, int] = {}
        self.match_index: dict[str, int] = {}
        self.applied = 0
        self.values: dict[str, str] = {}

    def step(self, src: str, body: Json, now: int) -> None:
        self.now = now
        if body["type"] == "timer":
            self.on_timer()
        elif src in self.peers:
            self.on_message(src, body)
        elif src != "synod":
            self.on_request(src, body)

        # Synod holds back every output that follows `sync` until the changes are durable.
        syncs_late = self.init["bug"] == "late-sync"
        if not syncs_late:
            write("synod", {"type": "sync"})
        for dest, message in self.outbox:
            write(dest, message)
        self.outbox.clear()
        if syncs_late:
            write("synod", {"type": "sync"})
        write("synod", {"type": "done", "deadline": self.deadline, "bug_triggered": syncs_late})

    def send(self, dest: str, kind: str, **fields: object) -> None:
        self.outbox.append((dest, {"type": kind, "term": self.term, **fields}))

    def store_vote(self, term: int, voted_for: str | None) -> None:
        self.term, self.voted_for = term, voted_for
        write("synod", {"type": "replace", "file": "vote", "records": [[term, voted_for]]})
        self.report_vote()

    def store_entry(self, index: int, entry: Json) -> None:
        self.log[index:] = [entry]
        write("synod", {"type": "append", "file": "log", "records": [[index, entry]]})
        self.report_entries(index)

    def report_vote(self) -> None:
        report("term", term=self.term)
        if self.voted_for is not None:
            report("vote", term=self.term, candidate=self.voted_for)

    def report_entries(self, index: int) -> None:
        entries = [{"term": entry["term"], "hash": entry} for entry in self.log[index:]]
        report("append", index=index, entries=entries)

    def election_timeout(self) -> int:
        return self.random.randint(*self.init["election_timeout"])

    def last_entry(self) -> list[int]:
        return [self.log[-1]["term"], len(self.log) - 1]

    def on_timer(self) -> None:
        if self.leader == self.id:
            self.replicate()
            return
        self.store_vote(self.term + 1, self.id)
        self.leader, self.votes = None, set()
        self.deadline = self.now + self.election_timeout()
        for peer in self.peers:
            self.send(peer, "request_vote", campaigns=self.term, last=self.last_entry())
        self.count_vote(self.id)

    def on_request(self, client: str, request: Json) -> None:
        is_full = len(self.log) - self.applied > BACKLOG_BATCHES * self.init["settings"]["batch"]
        if self.leader != self.id or is_full:
            hint = None if self.leader == self.id else self.leader
            refusal = {"type": "error", "code": UNAVAILABLE, "leader": hint}
            self.outbox.append((client, {**refusal, "in_reply_to": request["msg_id"]}))
            return
        self.store_entry(len(self.log), {"term": self.term, "client": client, "request": request})
        self.replicate()

    def on_message(self, src: str, message: Json) -> None:
        if message["term"] > self.term:
            self.store_vote(message["term"], None)
            if self.leader == self.id:
                self.deadline = self.now + self.election_timeout()
            self.leader, self.votes = None, set()
        if message["term"] < self.term:
            if message["type"] == "append_entries":  # Tell the sender that it is deposed.
                self.send(src, "append_reply", ok=False, index=0)
        elif message["type"] == "request_vote":
            if self.voted_for in (None, src) and message["last"] >= self.last_entry():
                self.store_vote(self.term, src)
                self.deadline = self.now + self.election_timeout()
                self.send(src, "vote")
        elif message["type"] == "vote":
            if self.votes:
                self.count_vote(src)
        elif message["type"] == "append_entries":
            self.on_append_entries(src, message)
        elif self.leader == self.id:
            self.on_append_reply(src, message)

    def count_vote(self, voter: str) -> None:
        self.votes.add(voter)
        if len(self.votes) >= self.majority:
            report("leader", term=self.term)
            self.leader, self.votes = self.id, set()
            self.next_index = dict.fromkeys(self.peers, len(self.log))
            self.match_index = dict.fromkeys(self.peers, 0)
            self.store_entry(len(self.log), {"term": self.term})
            self.replicate()

    def replicate(self) -> None:
        self.deadline = self.now + self.init["heartbeat"]
        for peer in self.peers:
            self.send_entries(peer)
        self.commit()

    def send_entries(self, peer: str) -> None:
        first = self.next_index[peer]
        self.send(
            peer,
            "append_entries",
            leads=self.term,
            after=first - 1,
            after_term=self.log[first - 1]["term"],
            entries=self.log[first : first + self.init["settings"]["batch"]],
            commit=self.applied,
        )

    def on_append_entries(self, leader: str, message: Json) -> None:
        self.leader, self.votes = leader, set()
        self.deadline = self.now + self.election_timeout()
        after = message["after"]
        if after >= len(self.log) or self.log[after]["term"] != message["after_term"]:
            self.send(leader, "append_reply", ok=False, index=min(after, len(self.log)) - 1)
            return
        for index, entry in enumerate(message["entries"], after + 1):
            if index >= len(self.log) or self.log[index]["term"] != entry["term"]:
                expect("always", "committed entries stay", index > self.applied)
                expect("sometimes", "a follower truncates", index < len(self.log))
                self.store_entry(index, entry)
        matched = after + len(message["entries"])
        self.apply_up_to(min(message["commit"], matched))
        self.send(leader, "append_reply", ok=True, index=matched)

    def on_append_reply(self, peer: str, message: Json) -> None:
        if message["ok"]:
            self.match_index[peer] = max(self.match_index[peer], message["index"])
        next_index = max(self.match_index[peer], message["index"]) + 1
        if next_index != self.next_index[peer]:
            self.next_index[peer] = next_index
            if next_index < len(self.log):
                self.send_entries(peer)
        self.commit()

    def commit(self) -> None:
        stored = sorted([len(self.log) - 1, *self.match_index.values()])[-self.majority]
        if self.log[stored]["term"] == self.term:
            self.apply_up_to(stored)

    def apply_up_to(self, index: int) -> None:
        while self.applied < index:
            self.applied += 1
            entry = self.log[self.applied]
            report("commit", index=self.applied)
            report("apply", index=self.applied, hash=entry)
            if "request" in entry:
                reply = self.execute(entry["request"])
                reply["in_reply_to"] = entry["request"]["msg_id"]
                if self.leader == self.id and entry["term"] == self.term:
                    self.outbox.append((entry["client"], reply))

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


def main() -> None:
    for line in sys.stdin:
        message = json.loads(line)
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
