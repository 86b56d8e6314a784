"""Publishes to a quorum queue with confirms, and lists it without consuming it.

With the number of replicas as its argument, it only declares the queue.
"""

import contextlib
import sys
import uuid
from typing import Any

import pika
from client_lines import RETRY, UNKNOWN, Body, error, serve

QUEUE = "q"
SERVER = pika.ConnectionParameters("127.0.0.1")


def declare(replicas: int) -> None:
    arguments = {
        "x-queue-type": "quorum",
        "x-quorum-initial-group-size": replicas,
        "x-delivery-limit": -1,
        "x-single-active-consumer": True,
    }
    with pika.BlockingConnection(SERVER) as connection:
        connection.channel().queue_declare(QUEUE, durable=True, arguments=arguments)


def listed(channel: Any) -> list[int]:
    """The one active consumer gets every message before its own marker."""
    marker, seen = f"marker {uuid.uuid4()}".encode(), set[int]()
    channel.basic_publish("", QUEUE, marker, mandatory=True)
    for method, _, body in channel.consume(QUEUE, inactivity_timeout=2):
        if method is None:
            break
        if body == marker:
            channel.basic_ack(method.delivery_tag)
            return sorted(seen)
        if body.isdigit():
            seen.add(int(body))
    raise TimeoutError


def abort(channel: Any) -> None:
    """Has the broker close the channel, which returns its messages and ends its consumer at once.

    pika would cancel the consumer first, and the next one would then miss those messages.
    """
    with contextlib.suppress(pika.exceptions.ChannelClosedByBroker):
        channel.queue_declare("missing", passive=True)


def perform(request: Body) -> Body:
    code = RETRY
    try:
        with pika.BlockingConnection(SERVER) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            if request["type"] != "apply":
                try:
                    return {"result": listed(channel)}
                finally:
                    abort(channel)
            code = UNKNOWN
            channel.basic_publish("", QUEUE, str(request["operation"]["n"]), mandatory=True)
            return {"result": None}
    except Exception as cause:  # noqa: BLE001 - pika's exceptions have no common base
        return error(code, repr(cause))


if len(sys.argv) > 1:
    declare(int(sys.argv[1]))
else:
    serve(perform)
