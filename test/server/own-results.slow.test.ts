import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { kvCodecs } from "@quorate/kv";
import { createNode, election, freePorts } from "quorate";

/** Byte strings of this size share buffers within a node. */
const VALUE = new Uint8Array(100).fill(7);

/** Yields the byte strings in `value`. */
function* findBytes(value: unknown): Generator<Uint8Array> {
  if (value instanceof Uint8Array) yield value;
  else if (typeof value === "object" && value !== null) for (const part of Object.values(value)) yield* findBytes(part);
}

async function first<T>(events: AsyncIterable<T>): Promise<T | undefined> {
  for await (const event of events) return event;
}

test("each result of an embedded node may be transferred to another thread", async (t) => {
  const data = mkdtempSync(join(tmpdir(), "quorate-own-results-"));
  const node = await createNode({ cluster: "own", id: 1, data, peers: { 1: `127.0.0.1:${(await freePorts(1))[0]}` } });
  t.after(async () => {
    await node.close();
    rmSync(data, { recursive: true });
  });
  const keys = node.keyspace("keys");
  const { revision } = await node.kv.put("key", VALUE);
  await keys.put("key", VALUE);
  const boss = election("boss", node.client, node.lock);
  await boss.campaign(VALUE);
  const query = kvCodecs.query.encode({ kind: "get", key: "key", atRevision: 0 });
  const calls = {
    get: () => node.kv.get("key"),
    range: () => node.kv.range({ prefix: "" }),
    put: () => node.kv.put("key", VALUE, { previous: true }),
    watch: () => first(node.kv.watch({ key: "key" }, { fromRevision: revision })),
    keyspace: () => keys.get("key"),
    election: () => boss.leader(),
    "read of the client": () => node.client.read("kv", query),
    "read of the replica": () =>
      new Promise((resolve) => node.replica.read("stale", 0, "kv", query, (_error, reply) => resolve(reply))),
  };
  for (const [name, call] of Object.entries(calls)) {
    const found = [...findBytes(await call())].filter(({ length }) => length >= VALUE.length);
    assert.ok(found.length > 0, `${name} returns the value`);
    for (const bytes of found) {
      assert.equal(bytes.buffer.byteLength, bytes.length, `${name} has a buffer of its own`);
      structuredClone(bytes, { transfer: [bytes.buffer] });
    }
    assert.deepEqual((await node.kv.get("key"))?.value, VALUE, `after ${name}`);
  }
});
