"""Takes redis-py's Lock in a loop, and prints each hold as a line of JSON.

The arguments are the ports of the nodes on this machine. A hold starts when `acquire` returns. It
ends before `release` is called, or a timeout after the request that last set the timeout was made.
Only the machine's clock measures this, so the check for overlaps does not rely on the server.
After each attempt that got a reply, it prints the port of its node.
"""

import contextlib
import json
import random
import sys
import time

import redis
from redis.exceptions import LockNotOwnedError, TryAgainError
from redis.sentinel import Sentinel

TIMEOUT_SECONDS = 1
TIMEOUT_NANOS = TIMEOUT_SECONDS * 10**9
# The share of holders that never release, like a process that has crashed.
ABANDONED_SHARE = 0.03
UNAVAILABLE = (redis.ConnectionError, redis.TimeoutError, TryAgainError)


def now() -> int:
    """Reads a clock that all processes share."""
    return time.clock_gettime_ns(time.CLOCK_MONOTONIC)


def contend(client: redis.Redis) -> None:
    """Tries once to take the lock, and reports the hold."""
    lock = client.lock("lock", timeout=TIMEOUT_SECONDS)
    end = now() + TIMEOUT_NANOS
    if not lock.acquire(blocking=False):
        return
    start, token, ending = now(), None, "abandoned"
    try:
        counter = client.incr("fence")
        if now() < end:
            token = counter
        time.sleep(random.uniform(0, 0.01))
        renewed = now() + TIMEOUT_NANOS
        lock.reacquire()
        end = renewed
        if random.random() >= ABANDONED_SHARE:
            end = min(end, now())
            lock.release()
            ending = "released"
    except LockNotOwnedError:
        # After the call of `release`, this is harmless: redis-py repeats a call without a reply.
        if now() < end:
            ending = "lost"
    finally:
        if start < end:
            hold = {"start": start, "end": end, "token": token, "ending": ending}
            print(json.dumps(hold), flush=True)


def main() -> None:
    nodes = [("127.0.0.1", int(port)) for port in sys.argv[1:]]
    sentinel = Sentinel(
        nodes, sentinel_kwargs={"socket_timeout": 0.5, "retry": None}, socket_timeout=15
    )
    client = sentinel.master_for("mymaster")
    while True:
        with contextlib.suppress(*UNAVAILABLE):
            contend(client)
            print(client.connection_pool.master_address[1], flush=True)
        time.sleep(random.uniform(0, 0.02))


if __name__ == "__main__":
    main()
