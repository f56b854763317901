import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect, createNode, freePorts, fromReducer, keyed, type NodeEvent, saveSnapshot } from "quorate";
import { MemoryGuard } from "../../packages/server/src/memory-guard.ts";
import { quorate } from "./command.ts";

const folder = await mkdtemp(join(tmpdir(), "quorate-memory-"));
after(() => rm(folder, { recursive: true, force: true }));

const text = (name: string) =>
  fromReducer({
    name,
    version: 1,
    initial: "",
    apply: (_old: string | undefined, next: string | null) => [next ?? undefined, true],
  });

test("while one member has no memory, only writes that need none work, until that member is gone", async () => {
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
  await nodes[2]!.close();
  nodes[2] = await start(3, 1_000_000);

  const refused = { code: "MEMORY_FULL", outcome: "not-applied", message: /memory of node 3 is full/ };
  const isAccepted = (call: Promise<unknown>) =>
    call.then(
      () => true,
      ({ code }) => code !== "MEMORY_FULL" && assert.fail(code),
    );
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
  assert.match(status.stderr, /node 3 uses \d+ of 1 MiB of memory, so writes that need more are refused/);
  const metrics = await (await fetch(`http://${endpoints[2]}/metrics`)).text();
  assert.match(metrics, /^quorate_memory_full 1$/m);
  assert.match(metrics, /^quorate_memory_limit_bytes 1000000$/m);

  await nodes[2].close();
  while (!(await isAccepted(q.kv.put("new", "key")))) await nextTurn();
});

function guardWith(memoryBytesMax: number) {
  const memory = { heapBytes: 0, garbageBytes: 0, externalBytes: 0, encodedBytes: 0, collections: 0 };
  const events: string[] = [];
  const meter = {
    heapBytesMax: 1_000,
    machineBytes: 10_000,
    read: () => ({ live: memory, present: { ...memory, heapBytes: memory.heapBytes + memory.garbageBytes } }),
    requestCollection: () => void memory.collections++,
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
