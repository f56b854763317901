import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { refuse, settlementError } from "@quorate/machine";
import { Group } from "../keyed-group.ts";

test("a reason must be a text", () => {
  assert.throws(() => refuse(["no"]), /must be a string, not object/);
});

test("a refusal is not applied and is no fault, except in logs of version 2", () => {
  for (const [session, code, outcome, faults] of [
    [3, "REFUSED", "not-applied", 0],
    [2, "MACHINE_FAULT", "applied", 1],
  ]) {
    const group = new Group({ versions: { session, rooms: 1 } });
    const error = settlementError({ session: 1, number: 1 }, group.send("rooms", encodeCbor(["a", "refuse"])));
    assert.deepEqual([error.code, error.outcome, group.faults.length], [code, outcome, faults]);
    assert.match(error.message, /refused( it)?: no$/);
  }
});
