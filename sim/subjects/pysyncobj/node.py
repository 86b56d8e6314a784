"""PySyncObj 0.3.11 or later as a replica for `synod sweep --exec 'python3 node.py'`.

The library runs unmodified. This adapter gives it a transport, files and a clock, and reads its
private fields to report log events.
"""

from __future__ import annotations

import base64
import functools
import gzip
import io
import json
import pickle
import random
import sys
import warnings
import zlib
from collections import defaultdict
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, journal, replicated, serializer, syncobj
from pysyncobj.node import Node
from pysyncobj.transport import Transport

Json = dict[str, Any]
# The command, the index and the term.
Entry = tuple[bytes, int, int]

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
        "timeout_now",
    ],
    "events": [
        "term",
        "vote",
        "leader",
        "append",
        "truncate",
        "commit",
        "apply",
        "snapshot",
        "match",
    ],
    "commands": ["snapshot", "transfer"]
    if hasattr(SyncObj, "transferLeadership")
    else ["snapshot"],
    "options": {"use-batch": ["on", "off"], "wait-leader": ["on", "off"]},
    "bugs": {"no-log-sync": "The journal does not sync new entries."},
}

UNAVAILABLE = 11
UNKNOWN_OUTCOME = 13
NO_SUCH_KEY = 20
MISMATCH = 22
FAILURES_WITHOUT_EFFECT = {
    FAIL_REASON.QUEUE_FULL,
    FAIL_REASON.MISSING_LEADER,
    FAIL_REASON.DISCARDED,
    FAIL_REASON.NOT_LEADER,
}

SECOND = 1e9
# The library limits a message in bytes. This is just above the size of a command with short values.
COMMAND_BYTES = 80
# A leader sends a follower's whole backlog at once. The rest of a longer burst arrives together
# with its last message, as in one read from a socket, which saves most of the steps.
MAX_BURST = 6
JOURNAL, META, DUMP = "journal", "meta", "dump"
ROLES = {"append_entries": "leads", "request_vote": "campaigns"}


def encode_bytes(value: bytes) -> Json:
    return {"$bytes": base64.b64encode(value).decode()}


def decode_bytes(value: Json) -> Json | bytes:
    return base64.b64decode(value["$bytes"]) if "$bytes" in value else value


encode = json.JSONEncoder(default=encode_bytes, check_circular=False, separators=(",", ":")).encode
decode = json.JSONDecoder(object_hook=decode_bytes).decode

# The messages of the current step, by receiver. They follow its writes, which share one sync.
outbox: dict[str, list[Json]] = defaultdict(list)
# The output of the current step, which takes one system call even under `PYTHONUNBUFFERED`.
lines: list[str] = []


def write(dest: str, body: Json) -> None:
    lines.append(f'{{"dest":"{dest}","body":{encode(body)}}}\n')


def report(event: str, **fields: object) -> None:
    write("synod", {"type": "event", "event": event, **fields})


class Clock:
    """The library's monotonic clock, in seconds."""

    def __init__(self) -> None:
        self.seconds = 0.0

    def read(self) -> float:
        return self.seconds


class OrderedNode(Node):
    """A node whose place in a set does not depend on Python's randomised string hash."""

    def __hash__(self) -> int:
        return int(self.id[1:])


class SimulatedTransport(Transport):
    def __init__(self, clock: Clock, heartbeat: float) -> None:
        super().__init__(None, None, [])
        self.clock, self.heartbeat = clock, heartbeat

    def send(self, node: Node, message: Json) -> bool:
        role = ROLES.get(message["type"])
        outbox[node.id].append({**message, role: message["term"]} if role else message)
        # While its snapshot is not ready, a leader repeats this message for a whole heartbeat.
        if message.get("serialized", True) is None:
            self.clock.seconds += self.heartbeat / 2
        return True


class JournalFile:
    """Replaces the memory-mapped file under the library's `FileJournal`. A record is one write."""

    def __init__(self, records: list[tuple[int, bytes]]) -> None:
        self.content = bytearray()
        self.unsaved: list[tuple[int, bytes]] = []
        for offset, data in records:
            self.content[offset : offset + len(data)] = data

    def open(self, _name: str, defaultContent: bytes) -> JournalFile:
        if not self.content:
            self.write(0, defaultContent)
        return self

    def read(self, offset: int, size: int) -> bytes:
        return bytes(self.content[offset : offset + size])

    def write(self, offset: int, data: bytes) -> None:
        self.content[offset : offset + len(data)] = data
        self.unsaved.append((offset, data))


class TemporaryFile(io.BytesIO):
    """A file that can still be renamed after it is closed."""

    # Release 0.3.11 lets gzip take the mode from the file.
    mode = "wb"

    def close(self) -> None:
        pass


class Disk:
    """The library's three files. Each release decides for itself what it writes to them."""

    def __init__(self, files: Json, syncs_journal: bool) -> None:
        self.journal = JournalFile(files.get(JOURNAL, []))
        self.meta: Json = files.get(META, [{}])[0]
        self.dump: bytes | None = files.get(DUMP, [None])[0]
        self.temporary: dict[str, TemporaryFile] = {}
        self.syncs_journal = syncs_journal
        self.needs_sync = False

    def install(self) -> None:
        journal.ResizableFile = self.journal.open
        journal.MetaStorer = lambda _path: self
        serializer.open = self.open
        serializer.atomicReplace = self.rename_to_dump
        syncobj.os = SimpleNamespace(path=SimpleNamespace(isfile=lambda _: self.dump is not None))

    def getMeta(self) -> Json:
        return dict(self.meta)

    def storeMeta(self, meta: Json) -> None:
        if meta != self.meta:
            self.meta = dict(meta)
            self.replace(META, meta)

    def open(self, name: str, mode: str) -> io.BytesIO:
        if mode == "wb":
            self.temporary[name] = TemporaryFile()
            return self.temporary[name]
        if self.dump is None:
            raise FileNotFoundError(name)
        return io.BytesIO(self.dump)

    def rename_to_dump(self, name: str, _dump_name: str) -> None:
        self.dump = self.temporary.pop(name).getvalue()
        self.replace(DUMP, self.dump)

    def replace(self, name: str, record: object) -> None:
        write("synod", {"type": "replace", "file": name, "records": [record]})
        self.needs_sync = True

    def sync(self) -> None:
        if self.journal.unsaved:
            write("synod", {"type": "append", "file": JOURNAL, "records": self.journal.unsaved})
            self.journal.unsaved = []
            self.needs_sync |= self.syncs_journal
        if self.needs_sync:
            write("synod", {"type": "sync"})
            self.needs_sync = False


def configure(init: Json) -> SyncObjConf:
    shortest, longest = (time / SECOND for time in init["election_timeout"])
    settings, options = init["settings"], init["options"]
    return SyncObjConf(
        autoTick=False,
        raftMinTimeout=shortest,
        raftMaxTimeout=longest,
        appendEntriesPeriod=min(init["heartbeat"] / SECOND, shortest / 4),
        connectionTimeout=longest,
        # The default of 30 s is about 20 of the default election timeouts.
        leaderFallbackTimeout=20 * longest,
        appendEntriesBatchSizeBytes=settings["batch"] * COMMAND_BYTES,
        appendEntriesUseBatch=options["use-batch"] == "on",
        commandsWaitLeader=options["wait-leader"] == "on",
        journalFile=JOURNAL,
        fullDumpFile=DUMP,
        useFork=False,
        # A compacted log keeps two applied entries.
        logCompactionMinEntries=settings["snapshot"] + 1 if settings["snapshot"] else sys.maxsize,
    )


class Store(SyncObj):
    def __init__(self, init: Json, config: SyncObjConf, transport: Transport) -> None:
        # The library puts only the attributes that are set after its constructor into a snapshot.
        self.unreported_applies: list[tuple[int, bytes]] = []
        nodes = init["node_ids"]
        super().__init__(init["node_id"], nodes, config, nodeClass=OrderedNode, transport=transport)
        self.values: dict[str, str] = {}

    @replicated
    def execute(self, kind: str, key: str, expected: str | None, new: str) -> Json:
        value = self.values.get(key)
        if kind == "read":
            return {"type": "read_ok", "value": value}
        if kind == "cas" and value != expected:
            code = NO_SUCH_KEY if value is None else MISMATCH
            return {"type": "error", "code": code, "value": value}
        self.values[key] = new
        return {"type": f"{kind}_ok"}

    def _SyncObj__doApplyCommand(self, command: bytes) -> object:
        self.unreported_applies.append((self.raftLastApplied + 1, command))
        return super()._SyncObj__doApplyCommand(command)


class Observer:
    """Reports the changes of a store's state as log events."""

    def __init__(self, store: Store, disk: Disk) -> None:
        self.store, self.disk = store, disk
        self.ballot: tuple[int, str | None, bool] | None = None
        self.log: list[Entry] = []
        self.dump: bytes | None = None
        self.snapshot_index = 0
        self.commit_index: int | None = None
        self.progress: dict[Node, tuple[int, int]] = {}

    def report_snapshot(self) -> None:
        if self.disk.dump is not None and self.disk.dump is not self.dump:
            self.dump = self.disk.dump
            _, self.snapshot_index, term = pickle.loads(gzip.decompress(self.dump))[1]
            report("snapshot", index=self.snapshot_index, term=term)

    def report_step(self) -> None:
        store = self.store
        leads = store._isLeader()
        ballot = (store.raftCurrentTerm, store._SyncObj__votedForNodeId, leads)
        if ballot != self.ballot:
            self.ballot, self.progress = ballot, {}
            self.report_ballot(*ballot)
        if self.disk.journal.unsaved or not self.log:
            self.report_log(store._SyncObj__raftLog[:])
        if store.raftCommitIndex != self.commit_index:
            self.commit_index = store.raftCommitIndex
            report("commit", index=self.commit_index)
        for index, command in store.unreported_applies:
            report("apply", index=index, hash=zlib.crc32(command))
        store.unreported_applies.clear()
        self.report_snapshot()
        if leads:
            self.report_progress()

    def report_ballot(self, term: int, candidate: str | None, leads: bool) -> None:
        report("term", term=term)
        if candidate is not None:
            report("vote", term=term, candidate=candidate)
        if leads:
            report("leader", term=term)

    def report_log(self, log: list[Entry]) -> None:
        """Reports the net change, because a follower removes entries and adds them again."""
        old, self.log = self.log, log
        if log[: len(old)] == old:
            added = [entry for entry in log[len(old) :] if entry[1] > self.snapshot_index]
        else:
            kept = set(old)
            later = [entry for entry in log if entry[1] > self.snapshot_index]
            first = next((i for i, entry in enumerate(later) if entry not in kept), len(later))
            added = later[first:]
            end = added[0][1] if added else log[-1][1] + 1
            if end <= old[-1][1]:
                report("truncate", **{"from": end})
        if added:
            entries = [{"term": term, "hash": zlib.crc32(command)} for command, _, term in added]
            report("append", index=added[0][1], entries=entries)

    def report_progress(self) -> None:
        next_indexes = self.store._SyncObj__raftNextIndex
        for node, index in self.store._SyncObj__raftMatchIndex.items():
            progress = (index, next_indexes[node])
            if progress != self.progress.get(node):
                self.progress[node] = progress
                report("match", follower=node.id, index=index, next=progress[1])


class Replica:
    """One boot. It replaces the library's globals, so only the newest instance works."""

    def __init__(self, init: Json, now: int) -> None:
        random.seed(init["entropy"])
        self.has_bug = init["bug"] == "no-log-sync"
        self.disk = Disk(init["files"], syncs_journal=not self.has_bug)
        self.disk.install()
        self.clock = Clock()
        self.clock.seconds = now / SECOND
        syncobj.monotonicTime = self.clock.read
        config = configure(init)
        self.heartbeat: float = config.appendEntriesPeriod
        self.transport = SimulatedTransport(self.clock, self.heartbeat)
        self.store = Store(init, config, self.transport)
        self.observer = Observer(self.store, self.disk)
        self.peers = {name: OrderedNode(name) for name in init["node_ids"]}

    def step(self, src: str, body: Json, now: int) -> None:
        self.clock.seconds = max(self.clock.seconds, now / SECOND)
        if src in self.peers:
            self.transport._onMessageReceived(self.peers[src], body)
            if "followed_by" in body:
                for message in pickle.loads(body["followed_by"]):
                    self.transport._onMessageReceived(self.peers[src], message)
        elif src == "synod":
            self.on_control(body)
        else:
            self.on_request(src, body)
        # A recovered or installed snapshot precedes the entries that follow it.
        self.observer.report_snapshot()
        # The library's own loop also ticks after every network event.
        self.store.doTick()
        self.observer.report_step()
        is_idle = not self.disk.needs_sync
        self.disk.sync()
        self.send_messages()
        deadline = int(self.next_tick(is_idle) * SECOND) + 1000
        write("synod", {"type": "done", "deadline": deadline, "bug_triggered": self.has_bug})

    def send_messages(self) -> None:
        for dest, messages in outbox.items():
            if len(messages) > MAX_BURST and dest in self.peers:
                messages[MAX_BURST - 1]["followed_by"] = pickle.dumps(messages[MAX_BURST:])
                del messages[MAX_BURST:]
            for message in messages:
                write(dest, message)
        outbox.clear()

    def next_tick(self, is_idle: bool) -> float:
        """Returns the time of the next tick that has work to do. Idle ticks only cost CPU time."""
        store, now = self.store, self.clock.seconds
        due: float = (
            store._SyncObj__newAppendEntriesTime
            if store._isLeader()
            else store._SyncObj__raftElectionDeadline
        )
        # A replica without connections postpones its election, and compaction takes two ticks.
        if due < now:
            return now + self.heartbeat
        return due if is_idle else min(due, now + self.heartbeat)

    def on_control(self, body: Json) -> None:
        if body["type"] == "connected":
            self.transport._onNodeConnected(self.peers[body["peer"]])
        elif body["type"] == "disconnected":
            self.transport._onNodeDisconnected(self.peers[body["peer"]])
        elif body["type"] == "snapshot":
            self.store.forceLogCompaction()
        elif body["type"] == "transfer":
            self.store.transferLeadership(self.peers[body["to"]])

    def on_request(self, client: str, request: Json) -> None:
        kind, new = request["type"], request.get("to", request.get("value"))
        reply = replier(client, request["msg_id"])
        self.store.execute(kind, request["key"], request.get("from"), new, callback=reply)


def replier(client: str, msg_id: int) -> Callable[[Json, int], None]:
    """Returns the callback of a command."""

    def reply(result: Json, failure: int) -> None:
        if failure != FAIL_REASON.SUCCESS:
            code = UNAVAILABLE if failure in FAILURES_WITHOUT_EFFECT else UNKNOWN_OUTCOME
            result = {"type": "error", "code": code}
        outbox[client].append({**result, "in_reply_to": msg_id})

    return reply


def main() -> None:
    # A gzip header has the real time. The pipe and the poller only serve the library's own thread.
    serializer.gzip = SimpleNamespace(GzipFile=functools.partial(gzip.GzipFile, mtime=0))
    syncobj.PIPE_NOTIFIER_ENABLED = False
    syncobj.createPoller = lambda _: SimpleNamespace(poll=lambda _: None)
    # Python prints a warning once per process, so a repeated run would differ.
    warnings.simplefilter("ignore", FutureWarning)
    for line in sys.stdin:
        message = decode(line)
        body = message["body"]
        if body["type"] == "hello":
            write("synod", HANDSHAKE)
        else:
            if body["type"] == "init":
                replica = Replica(body, message["now"])
            replica.step(message["src"], body, message["now"])
        sys.stdout.write("".join(lines))
        sys.stdout.flush()
        lines.clear()


if __name__ == "__main__":
    main()
