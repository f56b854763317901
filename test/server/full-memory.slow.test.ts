import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import {
  connect,
  createNode,
  jobQueue,
  operation,
  type QuorateError,
  type Quorate,
  freePorts,
  DELETE_STATE,
  fromReducer,
  keyed,
  type NodeEvent,
  saveSnapshot,
} from "quorate";
import { MemoryGuard } from "../../packages/server/src/memory-guard.ts";
import { createMemoryMeter } from "../../packages/server/src/memory-meter.ts";
import { quorate } from "../quorate/command.ts";

const folder = await mkdtemp(join(tmpdir(), "quorate-memory-"));
after(() => rm(folder, { recursive: true, force: true }));

const text = (name: string) =>
  fromReducer({
    name,
    version: 1,
    initial: "",
    apply: (_old: string | undefined, next: string | null) => [next ?? DELETE_STATE, true],
  });

const isAccepted = (call: Promise<unknown>) =>
  call.then(
    () => true,
    ({ code }) => code !== "MEMORY_FULL" && assert.fail(code),
  );

test("while two members have no memory, only writes that need none work, until one has more", async () => {
  const [rooms, note] = [keyed(text("rooms")), text("note")];
  const peers = new Map((await freePorts(3)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const endpoints = [...peers.values()];
  const events: NodeEvent["kind"][] = [];
  const start = (id: number, memoryBytesMax = 0) =>
    createNode({
      cluster: "memory",
      id,
      data: join(folder, String(id)),
      peers,
      machines: [rooms, note],
      groups: 2,
      limits: { memoryBytesMax },
      onEvent: ({ kind }) => events.push(kind),
    });
  const nodes = await Promise.all([1, 2, 3].map((id) => start(id)));
  const q = connect(endpoints);
  after(() => Promise.all([q.close(), ...nodes.map((node) => node.close())]));
  const room = (key: string) => q.keyed(rooms).at(key);
  await Promise.all([
    room("a").call("four"),
    room("b").call("four"),
    q.machine(note).call("four"),
    q.kv.put("k", "10"),
  ]);
  const restart = async (id: number, memoryBytesMax: number) => {
    await nodes[id - 1]!.close();
    nodes[id - 1] = await start(id, memoryBytesMax);
  };
  await restart(3, 1_000_000);
  await restart(2, 1_000_000);

  const refused = { code: "MEMORY_FULL", outcome: "not-applied", message: /memory of node [23] is full/ };
  // The announcement reaches each leader a moment later.
  for (let count = 0; await isAccepted(q.kv.put(`probe/${count}`, "")); count++);
  for (let length = 5; await isAccepted(room("a").call("x".repeat(length))); length++);
  await assert.rejects(room("a").call("x".repeat(10_000)), refused);
  await assert.rejects(q.machine(note).call("longer"), refused);
  await assert.rejects(q.kv.put("k", "longer"), refused);

  await Promise.all([room("a").call("two"), room("b").call(null), q.machine(note).call(""), q.kv.put("k", "20")]);
  assert.deepEqual([await room("a").read(), await room("b").read(), (await q.kv.get("k"))?.text], ["two", "", "20"]);
  await q.kv.delete("k");
  assert.equal(await q.lock.withLock("job", async () => "ran"), "ran");
  await saveSnapshot(q, { endpoints, file: join(folder, "backup.snap") });

  assert.ok(events.includes("memory-full"));
  const status = await quorate(["status", "--endpoints", endpoints.join(",")]);
  assert.match(status.stderr, /node 3 uses [\d.]+ MiB of 976\.6 KiB of memory, so writes that need more are refused/);
  const metrics = await (await fetch(`http://${endpoints[2]}/metrics`)).text();
  assert.match(metrics, /^quorate_memory_full 1$/m);
  assert.match(metrics, /^quorate_memory_limit_bytes 1000000$/m);

  await restart(2, 0);
  while (!(await isAccepted(q.kv.put("new", "key")))) await pause(5);
  assert.match(
    (await quorate(["status", "--endpoints", endpoints.join(",")])).stderr,
    /node 3 lacks memory, and takes no writes/,
  );
});

test("while the memory is full, sessions and locks live, and a worker waits and then goes on", async (t) => {
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const options = { cluster: "jobs", id: 1, data: join(folder, "jobs"), peers: new Map([[1, endpoint]]) };
  let node = await createNode(options);
  const [q, late] = [connect([endpoint]), connect([endpoint])];
  t.after(() => Promise.all([q.close(), late.close()]).then(() => node.close()));
  const restart = async (memoryBytesMax: number) => {
    await node.close();
    node = await createNode({ ...options, limits: { memoryBytesMax } });
  };
  const held = await q.lock.acquire("early");
  const queue = jobQueue<string>(q, "mail");
  await queue.add("first");
  await queue.add("second");

  const events = new EventEmitter();
  const spy = (transaction: ReturnType<typeof q.kv.transaction>): object => ({
    when: (...conditions: never[]) => spy(transaction.when(...conditions)),
    do: (...operations: never[]) => spy(transaction.do(...operations)),
    commit: (options: never) =>
      transaction.commit(options).catch((error: QuorateError) => {
        events.emit(error.code);
        throw error;
      }),
  });
  const kv = { follow: q.kv.follow.bind(q.kv), transaction: () => spy(q.kv.transaction()) };
  const stop = new AbortController();
  t.after(() => stop.abort());
  const runs: string[] = [];
  const resumed = once(events, "resume");
  const started = once(events, "first");
  const work = () =>
    jobQueue<string>({ ...q, kv } as unknown as Quorate, "mail").work(
      async ({ data, attempt }) => {
        runs.push(`${data} ${attempt}`);
        events.emit(data);
        await resumed;
        return [operation.put(`sent/${data}`, "")];
      },
      { signal: stop.signal },
    );
  const workers = [work()];
  const whileWorking = (event: string) =>
    Promise.race([once(events, event), Promise.race(workers).then(() => assert.fail("a worker has ended"))]);
  await started;
  await restart(1_000_000);
  for (let count = 0; await isAccepted(q.kv.put(`probe/${count}`, "")); count++);

  // First the claim of a second worker is refused, then the result of the running job.
  workers.push(work());
  await whileWorking("MEMORY_FULL");
  events.emit("resume");
  await whileWorking("MEMORY_FULL");
  await assert.rejects(queue.add("third"), { code: "MEMORY_FULL", outcome: "not-applied" });
  assert.equal(await late.lock.tryAcquire("early"), null);
  assert.equal(await late.lock.withLock("late", async () => "ran"), "ran");

  const second = whileWorking("second");
  await restart(0);
  await second;
  // The result of the first job may still wait for its next attempt, which the signal would cancel.
  while ((await q.kv.range({ prefix: "sent/" })).entries.length < 2) await pause(20);
  stop.abort();
  await Promise.all(workers);
  assert.deepEqual(runs, ["first 1", "second 1"]);
  assert.equal(await late.lock.tryAcquire("early"), null);
  await held.release();
});

test("a collection that the node requests prints no warning, and leaves those of others alone", async (t) => {
  const emitWarning = t.mock.method(process, "emitWarning", () => undefined);
  const meter = createMemoryMeter();
  meter.requestCollection();
  meter.close();
  process.emitWarning("other");
  assert.deepEqual(
    emitWarning.mock.calls.map((call) => call.arguments[0]),
    ["other"],
  );
});

function guardWith(memoryBytesMax: number) {
  const memory = { heapBytes: 0, garbageBytes: 0, externalBytes: 0, encodedBytes: 0, collections: 0 };
  const events: string[] = [];
  const meter = {
    heapBytesMax: 1_000,
    machineBytes: 10_000,
    read: () => ({ live: memory, present: { ...memory, heapBytes: memory.heapBytes + memory.garbageBytes } }),
    requestCollection: () => {
      memory.collections++;
    },
    onCollected: () => undefined,
    close: () => undefined,
  };
  const keyMemory = Object.assign(memory, { oversizedKeys: 0, sweep: () => undefined, takeWarnings: () => [] });
  const guard = new MemoryGuard(meter, memoryBytesMax, [{ name: "rooms", keyMemory }], ({ kind }) => events.push(kind));
  const levelAt = (change: Partial<typeof memory>): string => {
    Object.assign(memory, change);
    guard.check(0);
    return `${guard.level} ${guard.use.limit}`;
  };
  return { memory, events, levelAt };
}

test("a node warns before it refuses, does not flap, and takes garbage for no shortage", () => {
  const { memory, events, levelAt } = guardWith(0);
  assert.deepEqual([levelAt({ heapBytes: 100, garbageBytes: 800 }), memory.collections], ["ok heap", 0]);
  assert.deepEqual([levelAt({ heapBytes: 600, garbageBytes: 200 }), memory.collections], ["low heap", 1]);
  const levels = [750, 730, 710, 740, 580, 560].map((heapBytes) => levelAt({ heapBytes }).split(" ")[0]);
  assert.deepEqual(levels, ["full", "full", "low", "low", "low", "ok"]);
  assert.deepEqual(events, ["memory-low", "memory-full", "memory-low", "memory-ok"]);
});

test("idle keys count against the heap unless memoryBytesMax is set, and all buffers against the machine", () => {
  const idleKeys = { heapBytes: 100, encodedBytes: 700, externalBytes: 700 };
  assert.equal(guardWith(0).levelAt(idleKeys), "full heap");
  assert.equal(guardWith(5_000).levelAt(idleKeys), "ok memoryBytesMax");
  assert.equal(guardWith(5_000).levelAt({ heapBytes: 800 }), "full heap");
  assert.equal(guardWith(5_000).levelAt({ externalBytes: 4_000 }), "full memoryBytesMax");
  assert.equal(guardWith(0).levelAt({ externalBytes: 4_000 }), "ok machine");
  assert.equal(guardWith(50_000).levelAt({ externalBytes: 8_000 }), "full machine");
});
