import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { connect, createNode, freePorts, startTestCluster } from "quorate";
import { releaseTest } from "../abridged.ts";
import { finished, quorate as runQuorate } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";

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

releaseTest(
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

/** Renews a session while the disk of the leader is full. */
const RENEW = `
import asyncio
from quorate import Client, QuorateError
answers = ["DISK_FULL", "", ""]
class FakeSession(Client):
    async def renew(self):
        if not answers:
            print(answers)
            raise SystemExit
        code = answers.pop(0)
        if code:
            raise QuorateError(code, "", False)
asyncio.run(FakeSession([], ttl_ms=30).keep_alive())`;

test("a Python client continues to renew its session after a disk was full", { skip }, async () => {
  const { stdout, stderr } = await finished(spawn(PYTHON, ["-c", RENEW], { cwd: dirname(WORKER) }));
  assert.equal(stdout, "[]\n", stderr);
});

/** Runs `body` as an async function. Its assertions fail the test, and so does any warning. */
function startPython(body: string, args: readonly string[]) {
  const program = `
import asyncio, os, random, signal, sys
from quorate import Client, QuorateError
async def code_of(work):
    try:
        await work
    except QuorateError as error:
        return error.args[0]
async def main():${body}
asyncio.run(main())`;
  const child = spawn(PYTHON, ["-B", "-c", program, ...args], {
    cwd: dirname(WORKER),
    timeout: limitMs(20_000),
    killSignal: "SIGKILL",
  });
  const succeeded = finished(child).then(({ code, stderr }) =>
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" }),
  );
  const printed = new Promise((resolve) => child.stdout.once("data", resolve));
  return { child, succeeded, ready: Promise.race([printed, succeeded]) };
}

const PAUSE = `
    endpoints, ttl_ms = sys.argv[1:], ${limitMs(2_000)}
    async with Client(endpoints, ttl_ms=ttl_ms) as idle, Client(endpoints, ttl_ms=ttl_ms, owner="ann") as client:
        assert await client.try_acquire("busy") is None
        lock = await client.try_acquire("held")
        waiter = asyncio.create_task(client.acquire("busy"))
        change = asyncio.ensure_future(client.watch("news", client.revision).__anext__())
        await client.get("news")
        await client.renew()
        print("ready", flush=True)
        os.kill(os.getpid(), signal.SIGSTOP)
        assert not lock.is_held()
        late = await asyncio.gather(*(code_of(client.put("late", b"")) for _ in range(2)))
        assert late == ["SESSION_ENDED"] * 2, late
        await client.put("next", b"")
        await idle.put("next", b"")
        assert await code_of(client.put("late", b"", lock=lock)) == "LOCK_LOST"
        await lock.confirm()
        assert not lock.is_held()
        assert await code_of(lock.release()) == "SESSION_ENDED"
        assert (await change)[1] == b"meanwhile"
        async with await waiter as granted:
            assert granted.is_held()
            await client.put("fenced", b"", lock=granted)
        assert (await client.acquire("held")).token > lock.token`;

test("a paused Python process learns of its lost lock, and continues in a new session", { skip }, async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  await using quorate = connect(cluster.endpoints);
  const { lock, kv } = quorate;
  const busy = await lock.acquire("busy");
  const { child, ready, succeeded } = startPython(PAUSE, cluster.endpoints);
  await ready;
  assert.equal(new TextDecoder().decode((await lock.describe("busy")).waiters[0]?.value), "ann");
  // The waiter gets a grant that will have expired when it hears of it.
  await busy.release();
  await lock.withLock("held", () => kv.put("news", "meanwhile"), { timeoutMs: 0 });
  child.kill("SIGCONT");
  await succeeded;
  assert.equal(await kv.get("late"), null);
  assert.notEqual(await kv.get("fenced"), null);
});

const RECONNECT = `
    assert await code_of(Client(sys.argv[1:2], credential="wrong").__aenter__()) == "CLOSED"
    async with Client(sys.argv[1:2], credential=sys.argv[2], ttl_ms=60_000) as client:
        lock = await client.acquire("app/a")
        print("ready", flush=True)
        sys.stdin.read()
        await asyncio.gather(*(client.put("app/a", bytes(50_000), lock=lock) for _ in range(20)))
        assert await code_of(client.acquire("other")) == "DENIED"
        await lock.release()
        await client.call("session", [3])
        assert (await client.acquire("app/a")).is_held()`;

test("a Python client with a limited token keeps its session on a new connection", { skip }, async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-python-"));
  const tokens = join(folder, "tokens.json");
  const added = await runQuorate(["token", "add", "app", "--lock", "app/", "--write", "app/", "--tokens", tokens]);
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const options = { cluster: "python", id: 1, data: join(folder, "1"), peers: { 1: endpoint }, tokens };
  let node = await createNode(options);
  context.after(async () => {
    await node.close();
    rmSync(folder, { recursive: true });
  });
  const { child, ready, succeeded } = startPython(RECONNECT, [endpoint, added.stdout.trim()]);
  await ready;
  await node.close();
  node = await createNode(options);
  child.stdin.end();
  await succeeded;
});

const MISTAKES = `
    assert await code_of(Client([]).__aenter__()) == "CLOSED"
    random.seed(1)
    async with Client(sys.argv[1:]) as client:
        lock = await client.acquire("a")
        random.seed(1)
        async with Client(sys.argv[1:]) as twin:
            assert await twin.try_acquire("a") is None
            waiter = asyncio.create_task(twin.acquire("a"))
            await twin.get("a")
        assert await code_of(waiter) == await code_of(twin.get("a")) == "CLOSED"
        assert await code_of(client.put("a", bytes(9 << 20))) == "TOO_LARGE"
        assert await code_of(client.put("a", bytes(2 << 20))) == "TOO_LARGE"
        for work in client.acquire("a"), lock.release():
            task = asyncio.create_task(work)
            await asyncio.sleep(0)
            task.cancel()
        assert (await client.acquire("a")).is_held()`;

test("equal seeds, cancellations and mistakes neither hang a Python client nor leak a lock", { skip }, async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  await startPython(MISTAKES, cluster.endpoints).succeeded;
});
