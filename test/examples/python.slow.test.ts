import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { connect, createNode, freePorts, startTestCluster, type TestCluster } from "quorate";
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

/** For the tests that stop no node. */
let shared: TestCluster;
before(async () => {
  if (!skip) shared = await startTestCluster({ nodes: 1 });
});
after(() => shared?.stop());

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
  const { stdout, stderr } = await finished(
    spawn(PYTHON, ["-c", RELEASE, ...shared.endpoints], { cwd: dirname(WORKER) }),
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
  const { stdout, stderr } = await finished(
    spawn(PYTHON, ["-c", REPEAT, ...shared.endpoints], { cwd: dirname(WORKER) }),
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
    const { stdout, stderr } = await finished(
      spawn(PYTHON, ["-c", BULK, ...shared.endpoints], { cwd: dirname(WORKER) }),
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
import asyncio, logging, os, random, signal, ssl, sys
from cbor2 import dumps
from quorate import READ, Client, QuorateError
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
  await using quorate = connect(shared.endpoints);
  const { lock, kv } = quorate;
  const busy = await lock.acquire("busy");
  const { child, ready, succeeded } = startPython(PAUSE, shared.endpoints);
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
    logging.disable()  # it would report that the only node is down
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
  await startPython(MISTAKES, shared.endpoints).succeeded;
});

const DELAY = `
    GRANTED_AT_MS, ENDS_AT_MS = 7, 8
    async def occupant_of(name):
        _, (_, (_, _, [occupant], *_)) = await next.ask(READ, 0, 0, "lock", dumps([1, name]))
        return occupant
    async with Client(sys.argv[1:]) as next:
        async with Client(sys.argv[1:]) as client:
            await client.acquire("default")
            await client.acquire("long", delay_ms=60_000)
            await client.acquire("none", delay_ms=0)
            await (await client.acquire("released", delay_ms=60_000)).release()
            unconfirmed = await client.acquire("unconfirmed", delay_ms=60_000)
            unconfirmed.confirmed = 0, 0
            release = asyncio.create_task(unconfirmed.release())
            await client.put("a", b"")
            release.cancel()
            await client.put("a", b"")
            waiter = asyncio.create_task(next.acquire("default"))
        closed_at_ms = (await occupant_of("long"))[ENDS_AT_MS] - 60_000
        await waiter
        assert (await occupant_of("default"))[GRANTED_AT_MS] - closed_at_ms > 999
        names = "long", "none", "released", "unconfirmed"
        assert [name for name in names if await next.try_acquire(name)] == ["none", "released"]`;

test("a lock that a Python client has lost stays closed for its lock delay", { skip }, async () => {
  await startPython(DELAY, shared.endpoints).succeeded;
});

/** Forks with Python's hooks, and without them as a server in C does. The parent waits for each child. */
const FORK = `
import asyncio, ctypes, os, signal, sys, traceback
from quorate import Client, QuorateError
endpoints, loop = sys.argv[1:], asyncio.new_event_loop()
run = loop.run_until_complete
client, unopened = Client(endpoints, ttl_ms=60_000), Client(endpoints)
run(client.__aenter__())
lock = run(client.acquire("forked"))
waiter = loop.create_task(client.acquire("forked"))
run(client.get("forked"))
connection = client.outbox

async def assert_refused(work):
    try:
        await work
    except QuorateError as error:
        assert error.args[0] == "CLOSED" and "After a fork" in error.args[1], error
    else:
        raise AssertionError(f"{work} has worked")
async def use_inherited():
    assert not lock.is_held()
    await assert_refused(client.watch("forked", 0).__anext__())
    for work in client.acquire("b"), client.put("b", b""), client.get("b"), lock.confirm(), lock.release(), client.__aenter__():
        await assert_refused(work)
    await client.__aexit__()
async def use_own():
    async with unopened:
        assert await unopened.try_acquire("forked") is None
        async with await unopened.acquire("of the child") as own:
            await unopened.put("forked", b"", lock=own)
def in_new_loop():
    asyncio.run(use_inherited())
    asyncio.run(use_own())
def in_inherited_loop():
    run(use_inherited())
    run(assert_refused(waiter))
    run(assert_refused(Client(endpoints).__aenter__()))
    run(asyncio.wait(client.loops))

for fork in os.fork, ctypes.PyDLL(None).fork:
    for child in in_new_loop, in_inherited_loop:
        if fork() == 0:
            signal.alarm(${limitMs(20_000) / 1_000})
            try:
                child()
                os._exit(0)
            except BaseException:
                traceback.print_exc()
                os._exit(1)
        assert os.wait()[1] == 0, (fork, child)
        run(client.put("forked", b"", lock=lock))
        assert lock.is_held() and client.outbox is connection, (fork, child)
run(lock.release())
assert run(waiter).is_held()
run(client.__aexit__())`;

test("a forked Python child cannot use or disturb its parent's client, and can open its own", { skip }, async () => {
  const { code, stderr } = await finished(
    spawn(PYTHON, ["-B", "-c", FORK, ...shared.endpoints], { cwd: dirname(WORKER) }),
  );
  assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
});

/** The parent dies, and its child runs the inherited event loop until descriptor 3 is closed. */
const ORPHAN = `
import asyncio, os, sys
from quorate import Client
loop, client = asyncio.new_event_loop(), Client(sys.argv[1:], ttl_ms=2_000)
loop.run_until_complete(client.__aenter__())
loop.run_until_complete(client.acquire("orphan", delay_ms=0))
if os.fork() == 0:
    print("forked", flush=True)
    loop.add_reader(3, loop.stop)
    loop.run_forever()
os._exit(0)`;

test("a forked Python child does not keep the lock of its dead parent alive", { skip }, async () => {
  await using quorate = connect(shared.endpoints);
  const parent = spawn(PYTHON, ["-B", "-c", ORPHAN, ...shared.endpoints], {
    cwd: dirname(WORKER),
    stdio: ["ignore", "pipe", "inherit", "pipe"],
  });
  try {
    assert.match(String(await once(parent.stdout!, "data")), /forked/u);
    await quorate.lock.acquire("orphan", { timeoutMs: limitMs(10_000) });
  } finally {
    parent.stdio[3]!.destroy();
  }
});

const CONNECT = `
    secured, plain, down, token, ca = sys.argv[1:]
    tls = ssl.create_default_context(cafile=ca)
    async def refusal_of(endpoints, **options):
        try:
            await Client(endpoints, credential=token, **options).__aenter__()
        except QuorateError as error:
            return error.args[1]
    assert "certificate verify failed" in await refusal_of([f"wss://{secured}"])
    assert "certificate verify failed" in await refusal_of([f"wss://{down}", f"wss://{secured}"])
    assert "SSL" in await refusal_of([f"wss://{plain}"])
    assert "HTTP 404" in await refusal_of([f"ws://{plain}/no/such/path"])
    assert "InvalidURI" in await refusal_of([f"ftp://{plain}"])
    # One node that can be used is enough.
    async with Client([plain, plain, secured], credential=token, tls=tls) as client:
        assert (await client.acquire("a")).is_held()
    warnings = asyncio.Queue()
    logging.getLogger("quorate").addFilter(lambda record: warnings.put_nowait(record.getMessage()))
    for endpoint, reason in (down, "ConnectionRefusedError"), (secured, "tls"):
        opening = asyncio.create_task(Client([endpoint], credential=token).__aenter__())
        warning = await warnings.get()
        assert endpoint in warning and reason in warning, warning
        opening.cancel()
        await asyncio.gather(opening, return_exceptions=True)`;

test("a Python client says why it cannot connect, and gives up after an error of TLS", { skip }, async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-python-"));
  const [tokens, certs] = [join(folder, "tokens.json"), join(folder, "certs")];
  const [secured, down] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  await runQuorate(["certs", "--cluster", "python", "--peers", `1=${secured}`, "--folder", certs]);
  const token = (await runQuorate(["token", "add", "app", "--all", "lock", "--tokens", tokens])).stdout.trim();
  const security = { tokens, tls: join(certs, "node-1") };
  const node = await createNode({
    cluster: "python",
    id: 1,
    data: join(folder, "1"),
    peers: { 1: secured },
    ...security,
  });
  context.after(async () => {
    await node.close();
    rmSync(folder, { recursive: true });
  });
  const plain = new URL(shared.endpoints[0]!).host;
  await startPython(CONNECT, [secured, plain, down, token, join(certs, "client", "ca.crt")]).succeeded;
});
