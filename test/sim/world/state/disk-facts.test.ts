import assert from "node:assert/strict";
import { test } from "node:test";
import type { StoredRecord } from "@quorate/log";
import { DiskFacts } from "../../../../sim/src/world/state/disk-facts.ts";
import { membersOf } from "../../campaign/invariants/scene.ts";

test("a replica that has left stays so when an older trim record of the same slot is read again", () => {
  const facts = new DiskFacts();
  const read = (base: number, hasLeft: boolean): void => {
    const membership = { members: membersOf(1, 2), slot: 2, floor: 0 };
    const record: StoredRecord = { kind: "trim", base, membership, hasLeft };
    facts.addRecord(record, null, false);
  };
  read(105, false);
  read(105, true);
  read(96, false);
  read(105, false);
  assert.ok(facts.hasLeft);
  read(106, false);
  assert.ok(!facts.hasLeft);
});
