import assert from "node:assert/strict";
import { test } from "node:test";
import { Receipts } from "../../../../packages/machine/src/system/effects/receipts.ts";

const judge = (receipts: Receipts, fields) =>
  receipts.judge({ group: 2, channel: "a", id: 6, asOf: 9, after: 0, ...fields });

test("rules 47 and 48: an effect is due once, after its predecessor in its channel and group", () => {
  const receipts = new Receipts();
  assert.deepEqual([receipts.add(2, "a", 5), receipts.add(2, "a", 4), receipts.add(2, "c", 7)], [true, false, false]);
  for (const [fields, verdict] of [
    [{ id: 5 }, "applied"],
    [{ after: 5 }, "due"],
    [{ id: 7, after: 6 }, "later"],
    [{ id: 5, channel: "b" }, "due"],
    [{ id: 5, group: 3 }, "due"],
  ])
    assert.equal(judge(receipts, fields), verdict, JSON.stringify(fields));
});

test("rule 48: a forgotten receipt leaves a fence, which never goes back", () => {
  const receipts = new Receipts();
  receipts.add(2, "a", 6);
  receipts.add(2, "b", 7);
  receipts.forget(2, 9, [6]);
  receipts.forget(2, 3, []);
  assert.deepEqual([judge(receipts, { asOf: 8 }), judge(receipts, { asOf: 9 })], ["later", "due"]);
  assert.deepEqual([receipts.groups, receipts.idsOf(2, 9), receipts.idsOf(3, 9)], [[2], [7], []]);
  receipts.forget(2, 9, [7]);
  assert.deepEqual(receipts.groups, []);
});

test("rule 49: receipts that move keep the higher fence and the higher id", () => {
  const [source, target] = [new Receipts(), new Receipts()];
  for (const channel of ["a", "stays"]) source.add(2, channel, 6);
  source.forget(2, 9, []);
  target.add(2, "a", 7);
  target.merge(source.copy((channel) => channel === "a"));
  assert.deepEqual(
    target.copy(() => true),
    [[2, 9, [["a", 7]]]],
  );
});
