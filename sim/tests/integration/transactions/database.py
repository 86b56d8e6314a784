"""Lists under snapshot isolation, behind the least of each protocol. Usage: database.py PROTOCOL [BUG]"""

import json
import socket
import struct
import sys
import threading

lists = {}
lock = threading.Lock()


class Session:
    def run(self, text):
        """Returns the rows, or the index of an error: a conflict, or wrong syntax."""
        match text.split():
            case ["BEGIN" | "ROLLBACK"]:
                with lock:
                    self.start, self.own = dict(lists), {}
            case ["READ", key]:
                return self.own.get(key, self.start.get(key, []))
            case ["APPEND", key, value]:
                self.own[key] = [*self.run(f"READ {key}"), value]
            case ["COMMIT"]:
                with lock:
                    if any(lists.get(key) != self.start.get(key) for key in self.own):
                        return 0
                    lists.update(self.own)
            case _:
                return 1
        return []


def whole(steps):
    with lock:
        for step in steps:
            if step[0] == "append":
                lists[step[1]] = [*lists.get(step[1], []), step[2]]
            else:
                step[2] = lists.get(step[1])
    return steps


def postgres(read, send):
    def message(tag, body):
        return tag + struct.pack(">I", len(body) + 4) + body

    session, ready = Session(), message(b"Z", b"I")
    read(struct.unpack(">I", read(4))[0] - 4)
    send(message(b"R", bytes(4)) + ready)
    while head := read(5):
        rows = session.run(read(struct.unpack(">xI", head)[0] - 4)[:-1].decode())
        if isinstance(rows, int):
            send(message(b"E", b"VERROR\0C" + [b"40001", b"42601"][rows] + b"\0Mno\0\0") + ready)
        else:
            cells = (struct.pack(">HI", 1, len(it)) + it.encode() for it in rows)
            send(b"".join(message(b"D", it) for it in cells) + message(b"C", b"OK\0") + ready)


def mysql(read, send):
    def packets(first, *bodies):
        numbered = enumerate(bodies, first)
        send(b"".join(struct.pack("<I", len(it) | at << 24) + it for at, it in numbered))

    def receive():
        head = read(4)
        return head and read(struct.unpack("<I", head)[0] & 0xFFFFFF)

    session, ok, eof = Session(), b"\0\0\0\2\0\0\0", b"\xfe\0\0\2\0"
    packets(0, b"\x0a5.7.0\0" + bytes(13) + b"\x00\x82\x21\2\0" + bytes(26))
    receive()
    packets(2, ok)
    while request := receive():
        rows = session.run(request[1:].decode())
        if isinstance(rows, int):
            packets(1, b"\xff" + struct.pack("<H", [1213, 1064][rows]) + b"#40001no")
        elif request.startswith(b"\3READ"):
            cell = ",".join(rows).encode()
            packets(1, b"\1", b"\3def", eof, b"\xfc" + struct.pack("<H", len(cell)) + cell, eof)
        else:
            packets(1, ok)


def http(read, send):
    head = b""
    while byte := read(1):
        head += byte
        if head.endswith(b"\r\n\r\n"):
            request = json.loads(read(int(head.split(b"Content-Length:")[1].split()[0])))
            head, body = b"", json.dumps({"steps": whole(request["steps"])}).encode()
            send(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


def step(bug):
    def send(dest, **body):
        print(json.dumps({"dest": dest, "body": body}), flush=True)

    for line in sys.stdin:
        source, body = (json.loads(line)[key] for key in ("src", "body"))
        if body["type"] == "hello":
            fields = {"protocol": 1, "name": "lists", "storage": "none", "replicas": [1, 1]}
            send(source, type="hello_ok", isolation="strict-serializable", **fields)
            continue
        if body["type"] == "txn":
            send(source, type="txn_ok", in_reply_to=body["msg_id"], txn=whole(body["txn"]))
            if bug == "forget":
                lists.clear()
        send("synod", type="done", deadline=None)


if sys.argv[1] == "step":
    step(sys.argv[2])
else:
    listener = socket.create_server(("127.0.0.1", 5000))
    while True:
        link = listener.accept()[0]
        arguments = (link.makefile("rb").read, link.sendall)
        threading.Thread(target=globals()[sys.argv[1]], args=arguments).start()
