import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed, RANGES_MACHINE } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { Group, reserve, write } from "../keyed-group.ts";

test("in a log that knows no refusals, only a part of a transaction may refuse", () => {
  const group = new Group({ versions: { session: 2, [RANGES_MACHINE]: 2, rooms: 1 } });
  assert.equal(group.call("a", "refuse"), "MACHINE_FAULT");
  assert.equal(group.outcome(reserve("t", [write("a", "refuse")])), "refused");
});

test("an error with both marks refuses a plain command, and lets a transaction wait", () => {
  const marks = { [Symbol.for("quorate.refusal")]: "no", [Symbol.for("quorate.not-ready")]: "later" };
  const apply = () => {
    throw Object.assign(new Error(), marks);
  };
  const group = new Group({ machines: [keyed(fromReducer({ name: "rooms", version: 1, initial: 0, apply }))] });
  assert.equal(group.call("a", null), "REFUSED");
  assert.equal(group.outcome(reserve("t", [write("a", null)])), "NOT_ACTIVE");
});
