import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { fromReducer, keyed } from "@quorate/machine";
import { ALL_KEYS } from "@quorate/ranges";
import type { RoomEvent, RoomsWatch } from "@quorate/sdk/client-exports";
import { names, startRanges } from "../ranges/range-cluster.ts";

/** null deletes the room, and "huge" makes it too large to read. */
const cells = keyed(
  fromReducer<unknown, unknown, null>({
    name: "cells",
    version: 1,
    initial: 0,
    apply: (_old, value) => [value === "huge" ? "x".repeat(5 << 20) : (value ?? undefined), null],
  }),
);

function follow(watch: RoomsWatch<unknown>, copy = new Map<string, unknown>()) {
  const events: RoomEvent<unknown>[] = [];
  const done = (async () => {
    for await (const event of watch) {
      events.push(event);
      if (event.kind === "changed") copy.set(event.key, event.state);
      if (event.kind === "deleted") copy.delete(event.key);
      if (event.kind === "reset") for (const key of copy.keys()) if (event.includes(key)) copy.delete(key);
    }
  })();
  return { copy, events, done };
}

async function untilSynced(watch: RoomsWatch<unknown>): Promise<string[]> {
  const lines: string[] = [];
  for await (const event of watch) {
    if (event.kind === "synced") break;
    lines.push(
      `${event.kind} ${"key" in event ? event.key : ""} ${"state" in event ? JSON.stringify(event.state) : ""}`.trim(),
    );
  }
  return lines.sort();
}

async function start(t: TestContext, nodes: number) {
  const ranges = await startRanges(t, {
    nodes,
    machines: [cells],
    limits: { checkpointEntries: nodes === 1 ? 10_000 : 30 },
  });
  return { ...ranges, rooms: ranges.quorate.keyed(cells) };
}

test("a watch begins with the rooms of its prefix, and a cursor yields only what was missed", async (t) => {
  const { quorate, rooms } = await start(t, 1);
  for (const key of ["a/1", "a/2", "a/3", "a/4", "b/1"]) await rooms.at(key).call(1);
  const first = rooms.watchAll({ prefix: "a/" });
  assert.deepEqual(await untilSynced(first), ["changed a/1 1", "changed a/2 1", "changed a/3 1", "changed a/4 1"]);
  await rooms.at("a/1").call(2);
  await rooms.at("a/2").call(null);
  await rooms.at("b/1").call(null);
  await rooms.at("a/6").call("huge");
  await quorate.atomic().call(rooms.at("a/3"), null).call(rooms.at("a/5"), 5).commit();
  const second = rooms.watchAll({ prefix: "a/", cursor: first.cursor });
  assert.deepEqual(await untilSynced(second), [
    "changed a/1 2",
    "changed a/5 5",
    "deleted a/2",
    "deleted a/3",
    "unreadable a/6",
  ]);
  assert.deepEqual(await untilSynced(rooms.watchAll({ prefix: "a/", cursor: second.cursor })), []);
  for (const options of [
    { cursor: first.cursor },
    { prefix: "a/", cursor: first.cursor.replace("65536", "9") },
    { cursor: "" },
  ])
    assert.throws(() => rooms.watchAll(options), { code: "BAD_OPTION" });
});

test("a cursor from before more deletions than a replica remembers gets a reset", async (t) => {
  const { rooms } = await start(t, 1);
  await rooms.at("old").call(1);
  const watch = rooms.watchAll();
  await untilSynced(watch);
  await rooms.at("old").call(null);
  await Promise.all(Array.from({ length: 8_200 }, (_, index) => rooms.at("old").call(index % 2 === 0 ? 1 : null)));
  assert.deepEqual(await untilSynced(rooms.watchAll({ cursor: watch.cursor })), ["reset"]);
});

test("a live watch and a resumed one end with the true rooms, through moves there and back and restarts", async (t) => {
  const { cluster, world, operator, rooms } = await start(t, 3);
  const truth = new Map<string, unknown>();
  const keys = names(23);
  let count = 0;
  const write = async () => {
    const key = keys[(++count * 7) % keys.length]!;
    const value = count % 4 === 0 ? null : count;
    await rooms.at(key).call(value);
    if (value === null) truth.delete(key);
    else truth.set(key, value);
  };
  const writeDuring = async (work: Promise<unknown>) => {
    let isDone = false;
    for (const done = work.finally(() => (isDone = true)); !isDone || (await done, false); await world.sleep(10))
      await write();
  };
  const live = follow(cluster.connect().keyed(cells).watchAll());
  const assertLive = async () => {
    await world.sleep(2_000);
    assert.deepEqual(live.copy, truth);
  };
  for (let index = 0; index < 60; index++) await write();
  await assertLive();
  assert.ok(live.events.some(({ kind }) => kind === "deleted") && live.events.every(({ kind }) => kind !== "reset"));
  const early = rooms.watchAll();
  await untilSynced(early);
  const atCursor = new Map(truth);
  const assertResumed = async () => {
    const stop = new AbortController();
    const resumed = follow(
      cluster.connect().keyed(cells).watchAll({ cursor: early.cursor, signal: stop.signal }),
      new Map(atCursor),
    );
    await world.until(() => resumed.events.some(({ kind }) => kind === "synced"));
    await assertLive();
    assert.deepEqual(resumed.copy, truth);
    stop.abort();
    await assert.rejects(resumed.done, { code: "ABORTED" });
  };
  const within = { machine: "cells", ...ALL_KEYS };
  await writeDuring(operator.split(within));
  await writeDuring(world.sleep(500));
  await assertResumed();
  await writeDuring(operator.merge(within));
  await assertResumed();
  assert.ok(live.events.some(({ kind }) => kind === "reset"));
  for (const node of cluster.nodes) await writeDuring(node.restart().then(() => world.sleep(300)));
  await assertResumed();
});
