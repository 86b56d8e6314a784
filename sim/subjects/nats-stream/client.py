"""Uses a JetStream stream as a log, through this machine's server."""

import asyncio
import contextlib
import itertools
import sys
import threading
from collections.abc import Coroutine, Iterator

import nats
from client_lines import RETRY, UNKNOWN, Body, Perform, error, missing, serve
from nats.aio.msg import Msg
from nats.js import JetStreamContext
from nats.js.api import AckPolicy, ConsumerConfig, DeliverPolicy
from nats.js.errors import NoStreamResponseError, NotFoundError

STREAM = "synod"
BATCH = 32
MISSING = "stream not found"
is_creating = threading.Event()


async def open_stream() -> JetStreamContext:
    connection = await nats.connect("127.0.0.1", max_reconnect_attempts=-1)
    jetstream = connection.jetstream(timeout=2)
    while True:
        is_creating.clear()
        try:
            try:
                await jetstream.stream_info(STREAM)
            except NotFoundError:
                is_creating.set()
                await jetstream.add_stream(name=STREAM, num_replicas=int(sys.argv[1]))
            return jetstream
        except nats.errors.Error as cause:
            print("cannot open the stream:", cause, file=sys.stderr)
            await asyncio.sleep(1)


async def produce(request: Body) -> Body:
    if not opening.done():
        return missing(RETRY, MISSING) if is_creating.is_set() else error(RETRY)
    try:
        await opening.result().publish(STREAM, request["value"].encode())
    except NoStreamResponseError:
        try:
            await opening.result().stream_info(STREAM)
        except NotFoundError:
            return missing(UNKNOWN, MISSING)
        raise
    return {}


class Reader:
    """An ephemeral consumer without acks, like the ordered consumers of NATS' libraries."""

    def __init__(self) -> None:
        self.subscription: JetStreamContext.PullSubscription | None = None
        self.numbers = itertools.count(1)

    async def fetch(self, request: Body) -> Body:
        if self.subscription is None:
            config = ConsumerConfig(
                deliver_policy=DeliverPolicy.BY_START_SEQUENCE,
                opt_start_seq=request["position"],
                ack_policy=AckPolicy.NONE,
                inactive_threshold=60,
                mem_storage=True,
            )
            self.subscription = await opening.result().pull_subscribe(
                STREAM, stream=STREAM, config=config
            )
        messages: list[Msg] = []
        with contextlib.suppress(asyncio.TimeoutError):
            messages = await self.subscription.fetch(BATCH, timeout=2)
        # NATS may drop a delivery, and numbers them so that a client can tell.
        if any(message.metadata.sequence.consumer != next(self.numbers) for message in messages):
            return error(RETRY, "a delivery is missing")
        events = [
            {"position": it.metadata.sequence.stream, "value": it.data.decode()} for it in messages
        ]
        return {"events": events}


def wait(work: Coroutine[None, None, Body]) -> Body:
    return asyncio.run_coroutine_threadsafe(work, loop).result()


@contextlib.contextmanager
def consumer() -> Iterator[Perform]:
    reader = Reader()
    yield lambda request: wait(reader.fetch(request))


loop = asyncio.new_event_loop()
opening = loop.create_task(open_stream())
threading.Thread(target=loop.run_forever, daemon=True).start()
serve(lambda request: wait(produce(request)), consumer)
