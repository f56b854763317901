import assert from "node:assert/strict";
import { test } from "node:test";
import { keyspaceCodecs } from "@quorate/kv";
import { KEYSPACE_MACHINE } from "@quorate/ranges";
import { ShortenedHistories } from "../../../../sim/src/campaign/scenarios/workloads/shortened-histories.ts";
import { B1, batchOf, commandOf, entryOf, stateOf } from "../invariants/scene.ts";

test("a shortened history excuses only the watches that lag behind it, in its group", () => {
  const time = { trueMs: 35_000 };
  const histories = new ShortenedHistories({ world: { time }, hasLow: () => false } as never);
  const compact = keyspaceCodecs.command.encode({ kind: "compact", revision: 20 });
  const entry = entryOf(1, B1, batchOf(0, [{ ...commandOf(6, 1), machine: KEYSPACE_MACHINE, command: compact }]));
  histories.applied(1, entry, false, stateOf(0), 2);
  assert.equal(histories.mayHavePassed("a:2:19,z"), false, "the entry was void");
  histories.applied(1, entry, true, stateOf(0), 2);
  assert.equal(histories.mayHavePassed("a:2:19,z"), true);
  assert.equal(histories.mayHavePassed("a:3:50,m:2:19,z"), true);
  assert.equal(histories.mayHavePassed("a:2:20,z"), false);
  assert.equal(histories.mayHavePassed("a:3:19,z"), false);
  time.trueMs = 620_000;
  assert.equal(histories.mayHavePassed("a:3:19,z"), true, "every history has expired");
});
