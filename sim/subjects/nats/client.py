"""Performs Synod's operations on a JetStream key-value bucket, through this machine's server."""

import asyncio
import sys
import threading

import nats
from client_lines import MISMATCH, RETRY, UNKNOWN, Body, error, missing, serve
from nats.js.api import KeyValueConfig
from nats.js.errors import (
    BucketNotFoundError,
    KeyNotFoundError,
    KeyWrongLastSequenceError,
    NoStreamResponseError,
    NotFoundError,
)
from nats.js.kv import KeyValue

# Without direct gets, the stream's leader serves every read.
CONFIG = KeyValueConfig(bucket="synod", replicas=int(sys.argv[1]), direct=False)
NO_MESSAGE_FOUND = 10037
MISSING = "bucket not found"
is_creating = threading.Event()


async def open_bucket() -> KeyValue:
    connection = await nats.connect("127.0.0.1", max_reconnect_attempts=-1)
    jetstream = connection.jetstream(timeout=2)
    while True:
        is_creating.clear()
        try:
            try:
                return await jetstream.key_value(CONFIG.bucket)
            except BucketNotFoundError:
                is_creating.set()
                return await jetstream.create_key_value(CONFIG)
        except nats.errors.Error as cause:
            print("cannot open the bucket:", cause, file=sys.stderr)
            await asyncio.sleep(1)


async def read(bucket: KeyValue, key: str) -> tuple[str | None, int | None]:
    """Returns the key's value and revision."""
    try:
        entry = await bucket.get(key)
    except KeyNotFoundError as cause:
        # The library raises this for a missing stream too, which says nothing about the key.
        reply = cause.__context__
        if isinstance(reply, NotFoundError) and reply.err_code == NO_MESSAGE_FOUND:
            return None, 0
        raise
    return (entry.value or b"").decode(), entry.revision


async def perform(request: Body) -> Body:
    if not opening.done():
        return missing(RETRY, MISSING) if is_creating.is_set() else error(RETRY)
    try:
        return await perform_on(opening.result(), request)
    except (KeyNotFoundError, NoStreamResponseError):
        try:
            await opening.result().status()
        except NotFoundError:
            return missing(RETRY if request["type"] == "read" else UNKNOWN, MISSING)
        raise


async def perform_on(bucket: KeyValue, request: Body) -> Body:
    key = request["key"]
    if request["type"] == "write":
        await bucket.put(key, request["value"].encode())
        return {}
    found, revision = await read(bucket, key)
    if request["type"] == "read":
        return {"value": found}
    if found != request["from"]:
        return error(MISMATCH)
    try:
        await bucket.update(key, request["to"].encode(), revision)
    except KeyWrongLastSequenceError:
        # A newer revision can hold the expected value, so this is not yet a mismatch.
        return error(RETRY)
    return {}


loop = asyncio.new_event_loop()
opening = loop.create_task(open_bucket())
threading.Thread(target=loop.run_forever, daemon=True).start()
serve(lambda request: asyncio.run_coroutine_threadsafe(perform(request), loop).result())
