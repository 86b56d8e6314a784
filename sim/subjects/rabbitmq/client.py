"""Publishes to a quorum queue, and consumes it with manual acks.

Usage: client.py declare REPLICAS | client.py serve CONFIRMS
"""

import contextlib
import sys
from collections.abc import Iterator
from typing import Any

import pika
from client_lines import RETRY, Body, Perform, error, serve

QUEUE = "q"
# A blocking connection sends no heartbeats between two requests.
SERVER = pika.ConnectionParameters("127.0.0.1", heartbeat=0)
PREFETCH = 8

idle_publishers: list[Any] = []


def declare(replicas: int) -> None:
    arguments = {
        "x-queue-type": "quorum",
        "x-quorum-initial-group-size": replicas,
        "x-delivery-limit": -1,
    }
    with pika.BlockingConnection(SERVER) as connection:
        connection.channel().queue_declare(QUEUE, durable=True, arguments=arguments)


def publisher() -> Any:
    with contextlib.suppress(IndexError):
        return idle_publishers.pop()
    channel = pika.BlockingConnection(SERVER).channel()
    if sys.argv[2] == "true":
        channel.confirm_delivery()
    return channel


def enqueue(request: Body) -> Body:
    try:
        channel = publisher()
    except Exception as cause:  # noqa: BLE001 - pika's exceptions have no common base
        return error(RETRY, repr(cause))
    channel.basic_publish("", QUEUE, request["value"], mandatory=True)
    idle_publishers.append(channel)
    return {}


@contextlib.contextmanager
def consumer() -> Iterator[Perform]:
    messages: list[Body] = []

    def on_message(_channel: Any, method: Any, _properties: Any, body: bytes) -> None:
        messages.append({"value": body.decode(), "receipt": str(method.delivery_tag)})

    def perform(request: Body) -> Body:
        messages.clear()
        if request["type"] == "ack":
            channel.basic_ack(int(request["receipt"]))
        else:
            connection.process_data_events(time_limit=1)
        return {"events": messages} if channel.consumer_tags else error(RETRY, "cancelled")

    with pika.BlockingConnection(SERVER) as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=PREFETCH)
        channel.basic_consume(QUEUE, on_message)
        yield perform


if sys.argv[1] == "declare":
    declare(int(sys.argv[2]))
else:
    serve(enqueue, consumer)
