import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { compose, encodeBatch, fromReducer } from "@quorate/machine";
import { Coverage } from "../../../../sim/src/world/facts/coverage.ts";
import { withApplyHook } from "../../../../sim/src/campaign/model/apply-hook.ts";
import { Impurity } from "../../../../sim/src/campaign/model/impurity.ts";
import { begun } from "../../../machine/begun.ts";

const sums = keyed(
  fromReducer({ name: "sums", version: 1, initial: 0, apply: (sum, { amount }) => [sum + amount, {}] }),
);

/** Lets nodes 1 to 3 apply one addition, while node 2 is armed. */
function deviate(deviation) {
  const impurity = new Impurity(new Coverage());
  impurity.arm(2, deviation);
  const states = [1, 2, 3].map((node) => {
    const state = begun(compose([withApplyHook(sums)], { onFault: assert.ifError }));

    const apply = (session, machine, command) =>
      state.step(
        encodeBatch(0, [{ request: { session, number: 1 }, releasedTo: 0, machine, command }]),
        () => undefined,
      );
    apply(0, "session", encodeCbor([1, 10_000]));
    impurity.batchBegins(node, 7);
    apply(state.revision, "sums", sums.codecs.command.encode(["k", { amount: 1 }]));
    impurity.applied(node, null, true, state);
    return state;
  });
  return { impurity, states };
}

for (const deviation of ["state", "second key"]) {
  test(`D9 names a replica that computed a wrong ${deviation}, until it has the state of a peer`, () => {
    const { impurity, states } = deviate(deviation);
    assert.equal(impurity.explainDifference([1, 3]), "");
    assert.equal(
      impurity.explainDifference([1, 2, 3]),
      `node 2 computed a wrong ${deviation} for key "k" in slot 7, and nodes 1 and 2 still differ`,
    );
    impurity.snapshotInstalled(2, null, states[0]);
    assert.equal(impurity.explainDifference([1, 2, 3]), "");
  });
}

test("a deviation excuses wrong answers until it is resolved, and never a wrong consensus", () => {
  assert.equal(new Impurity(new Coverage()).excuses("D3"), false);
  const { impurity } = deviate("state");
  const excused = () => ["C1", "D3", "D9", "J6"].filter((id) => impurity.excuses(id));
  assert.deepEqual(excused(), ["D3", "J6"]);
  impurity.resolve();
  assert.deepEqual(excused(), ["D3"]);
});
