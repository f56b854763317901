import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { dirname } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { connect, startTestCluster } from "quorate";
import { finished } from "../quorate/command.ts";

const WORKER = fileURLToPath(new URL("../../examples/python/worker.py", import.meta.url));
/** Debian's packages are only for the Python of the system. */
const PYTHON = "/usr/bin/python3";
const skip =
  spawnSync(PYTHON, ["-c", "import websockets, cbor2"]).status === 0
    ? false
    : "needs Debian's packages python3-websockets and python3-cbor2";

test(
  "a Python client keeps its lock when the leader is killed, and hears of each change exactly once",
  { skip },
  async () => {
    await using cluster = await startTestCluster();
    await using quorate = connect(cluster.endpoints);
    const { kv, lock, client } = quorate;
    const worker = spawn(PYTHON, [WORKER, cluster.endpoints[0]!], { stdio: ["ignore", "pipe", "pipe"] });
    const ended = finished(worker);
    const lines = createInterface({ input: worker.stdout })[Symbol.asyncIterator]();
    const line = async (): Promise<string> => {
      const { value, done } = await lines.next();
      if (done === true) throw new Error(`the worker ended: ${(await ended).stderr}`);
      return value as string;
    };
    try {
      const token = Number((await line()).replace("token ", ""));
      for (const job of ["a", "b", "c"]) await kv.put("job", job);
      assert.equal(await line(), "a held");

      const { leader } = await client.status(cluster.endpoints[0]!);
      await cluster.kill(leader!);
      for (const job of ["d", "e"]) await kv.put("job", job);
      assert.equal(await lock.tryAcquire("worker"), null);
      assert.ok(await lock.validate("worker", token));
      await kv.delete("job");

      const { code, stdout, stderr } = await ended;
      assert.equal(code, 0, stderr);
      assert.equal(stdout, `token ${token}\na held\nb held\nc held\nd held\ne held\n`);
      assert.equal((await kv.get("done"))?.text, "e");
      const next = await lock.tryAcquire("worker");
      assert.ok(next !== null && next.token > token);
    } finally {
      worker.kill("SIGKILL");
    }
  },
);

/** Releases a lock while a confirmation of it is on its way. */
const RELEASE = `
import asyncio, sys
from quorate import Client
async def main():
    async with Client(sys.argv[1:]) as client:
        lock = await client.acquire("a")
        confirming = asyncio.create_task(lock.confirm())
        await asyncio.sleep(0)
        await asyncio.gather(confirming, lock.release())
        print(lock.is_held())
asyncio.run(main())`;

test("a Python client does not take a released lock for held, if a confirmation arrives later", { skip }, async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const { stdout, stderr } = await finished(
    spawn(PYTHON, ["-c", RELEASE, ...cluster.endpoints], { cwd: dirname(WORKER) }),
  );
  assert.equal(stdout, "False\n", stderr);
});

/** Releases a lock although the first requests fail, and acquires it again. */
const REPEAT = `
import asyncio, sys
from quorate import Client, QuorateError
errors = ["DISK_FULL", "OVERLOADED"]
class FailingClient(Client):
    async def call(self, machine, command):
        if machine == "lock" and command[0] == 2 and errors:
            raise QuorateError(errors.pop(0), "", False)
        return await super().call(machine, command)
async def main():
    async with FailingClient(sys.argv[1:]) as client:
        lock = await client.acquire("a")
        try:
            await lock.release()
        except QuorateError as error:
            print(error.args[0])
        await asyncio.wait_for(client.acquire("a"), 20)
        print(errors)
asyncio.run(main())`;

test("a Python client repeats the release of a lock until it succeeds", { skip }, async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const { stdout, stderr } = await finished(
    spawn(PYTHON, ["-c", REPEAT, ...cluster.endpoints], { cwd: dirname(WORKER) }),
  );
  assert.equal(stdout, "DISK_FULL\n[]\n", stderr);
});

/** Starts thousands of calls together while it holds a lock. Then ends its session. */
const BULK = `
import asyncio, sys
from contextlib import suppress
from quorate import Client, QuorateError
async def main():
    async with Client(sys.argv[1:], ttl_ms=60_000) as client:
        lock = await client.acquire("a")
        await asyncio.gather(*(client.put(f"key-{number}", b"") for number in range(5_000)))
        await lock.confirm()
        print(lock.is_held())
        await client.call("session", [3])
        with suppress(QuorateError):
            await client.put("a", b"")
        print(lock.is_held())
asyncio.run(main())`;

test(
  "a Python client keeps its lock during thousands of calls, and notices the end of its session",
  { skip },
  async () => {
    await using cluster = await startTestCluster({ nodes: 1 });
    const { stdout, stderr } = await finished(
      spawn(PYTHON, ["-c", BULK, ...cluster.endpoints], { cwd: dirname(WORKER) }),
    );
    assert.equal(stdout, "True\nFalse\n", stderr);
  },
);

/** Renews a session while the disk of the leader is full, until the session has ended. */
const RENEW = `
import asyncio
from quorate import Client, QuorateError
answers = ["DISK_FULL", "", "SESSION_ENDED"]
class FakeSession(Client):
    async def apply(self, machine, command):
        code = answers.pop(0)
        if code:
            raise QuorateError(code, "", False)
asyncio.run(FakeSession([], ttl_ms=30).keep_alive())
print(answers)`;

test("a Python client continues to renew its session after a disk was full", { skip }, async () => {
  const { stdout, stderr } = await finished(spawn(PYTHON, ["-c", RENEW], { cwd: dirname(WORKER) }));
  assert.equal(stdout, "[]\n", stderr);
});
