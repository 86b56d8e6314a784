// Does with ioredis what contender.py does with redis-py, and prints the same lines.

import { randomInt, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { Redis } from "ioredis";

const TIMEOUT_MILLIS = 1000;
const TIMEOUT_NANOS = TIMEOUT_MILLIS * 1e6;
const ABANDONED_PERCENT = 3;
// Runs a command if the lock has the given owner.
const IF_OWNED = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call(unpack(ARGV, 2))";

const sentinels = process.argv.slice(1).map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const timeouts = { sentinelCommandTimeout: 500, socketTimeout: 15000 };
const client = new Redis({ sentinels, name: "mymaster", ...timeouts });
// The client reconnects by itself.
client.on("error", () => {});

/** @returns {number} */
const now = () => Number(process.hrtime.bigint());

/** @param {unknown} value */
const print = (value) => process.stdout.write(`${JSON.stringify(value)}\n`);

/** @returns {Promise<void>} */
async function contend() {
  const [owner, end] = [randomUUID(), now() + TIMEOUT_NANOS];
  if (!(await client.set("lock", owner, "PX", TIMEOUT_MILLIS, "NX"))) return;
  /** @type {{ start: number, end: number, token?: number, ending: string }} */
  const hold = { start: now(), end, ending: "abandoned" };
  try {
    const counter = await client.incr("fence");
    if (now() < end) hold.token = counter;
    await sleep(randomInt(10));
    const renewed = now() + TIMEOUT_NANOS;
    if (!(await client.eval(IF_OWNED, 1, "lock", owner, "pexpire", "lock", TIMEOUT_MILLIS))) {
      if (now() < end) hold.ending = "lost";
    } else if (randomInt(100) < ABANDONED_PERCENT) {
      hold.end = renewed;
    } else {
      hold.end = Math.min(renewed, now());
      if (await client.eval(IF_OWNED, 1, "lock", owner, "del", "lock")) hold.ending = "released";
    }
  } finally {
    if (hold.start < hold.end) print(hold);
  }
}

for (;;) {
  try {
    await contend();
    if (client.stream.remotePort) print(client.stream.remotePort);
  } catch (error) {
    if (!String(error).includes("TRYAGAIN")) throw error;
  }
  await sleep(randomInt(20));
}
