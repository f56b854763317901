import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { UntypedRooms } from "@quorate/sdk";
import { startCluster } from "../cluster/virtual-cluster.ts";

const PART = "x".repeat(30_000);
const PARTS = 8;

const lists = keyed(
  fromReducer<readonly string[], string, number>({
    name: "lists",
    version: 1,
    initial: [],
    apply: (state, text) => [[...state, text], state.length],
  }),
);

/** Answers and commands have at most 64 KiB, and the room "large" has 240 KB. */
async function start(context: TestContext) {
  const cluster = await startCluster(context, {
    machines: [lists],
    groups: 1,
    sessionLimits: { resultBytesMax: 64 << 10 },
    services: [kvMachine({ valueBytesMax: 1024, pageBytesMax: 1024 }), lockMachine],
  });
  const q = cluster.connect();
  const rooms = q.keyed(lists);
  for (const key of ["a", "z"]) await rooms.at(key).call(key);
  for (let part = 0; part < PARTS; part++) await rooms.at("large").call(PART);
  return { q, rooms, untyped: new UntypedRooms(q.client, "lists"), state: Array<string>(PARTS).fill(PART) };
}

test("a large room that changes all the time is read as one state", async (context) => {
  const { rooms, state } = await start(context);
  let isOver = false;
  const writer = (async () => {
    while (!isOver) await rooms.at("large").call("more");
  })();
  const read = await rooms.at("large").read();
  isOver = true;
  await writer;
  assert.deepEqual(read, [...state, ...Array<string>(read.length - PARTS).fill("more")]);
});

test("a room that is larger than a command can be exported and imported", async (context) => {
  const { rooms, untyped, state } = await start(context);
  for await (const [, record] of untyped.records("large", {})) {
    assert.equal(await untyped.edit({ replaceRoom: "a", record, overwrites: false }, {}), "exists");
    assert.equal(await untyped.edit({ replaceRoom: "copy", record, overwrites: false }, {}), "done");
  }
  assert.deepEqual([await rooms.at("a").read(), await rooms.at("copy").read()], [["a"], state]);
});
