import assert from "node:assert/strict";
import { test } from "node:test";
import { Group, reserve, resolve, sliceOf, write } from "../machine/keyed-group.ts";

test("the claim of a call that a move has refused does not block the key when it comes back", () => {
  const [source, target] = [new Group(), new Group({ group: 3 })];
  const imported = source.export(sliceOf("a"), target);
  assert.equal(source.call("a", "x"), "OVERLOADED");
  target.run(imported);
  source.run(resolve("move", target.revision));
  target.move(sliceOf("a"), source, "back");
  assert.equal(source.outcome(reserve("transaction", [write("a", "y")])), "reserved");
});
