import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer } from "@quorate/machine";
import type { RoomsWatch } from "@quorate/sdk/client-exports";
import { startRanges } from "../ranges/range-cluster.ts";

/** null deletes the room, and "huge" makes it too large to read. */
const cells = keyed(
  fromReducer<unknown, unknown, null>({
    name: "cells",
    version: 1,
    initial: 0,
    apply: (_old, value) => [value === "huge" ? "x".repeat(5 << 20) : (value ?? DELETE_STATE), null],
  }),
);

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

async function start(t: TestContext) {
  const ranges = await startRanges(t, {
    nodes: 1,
    machines: [cells],
    limits: { checkpointEntries: 10_000 },
  });
  return { ...ranges, rooms: ranges.quorate.keyed(cells) };
}

test("a watch begins with the rooms of its prefix, and a cursor yields only what was missed", async (t) => {
  const { quorate, rooms } = await start(t);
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
