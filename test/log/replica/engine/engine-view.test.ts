import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyDurableState } from "@quorate/paxos";
import { EngineView } from "../../../../packages/log/src/replica/engine/engine-view.ts";
import { membersOf } from "../fakes.ts";

function start() {
  const view = new EngineView(1, emptyDurableState(membersOf([1, 2, 3])), 0);
  const update = (nowMs: number, leader: number, slot = 0, fields = {}): void =>
    view.update({ leader, membership: { slot }, ...fields } as never, nowMs);
  return { view, update };
}

test("the view has the last output, and the times at which the leader and the members changed", () => {
  const { view, update } = start();
  update(10, 2);
  update(20, 2, 5);
  update(30, 2, 5, { chosenTo: 6, promised: 9, damage: { faulty: 1 } });
  assert.deepEqual(
    [view.leaderSinceMs, view.membershipSinceMs, view.chosenTo, view.promised, view.damage],
    [10, 20, 6, 9, { faulty: 1 }],
  );
});

test("clients are referred to the successor for a second, until any leader is known", () => {
  const { view, update } = start();
  update(0, 1);
  assert.equal(view.findLeaderHint(0), 0);
  view.successor = 3;
  update(100, 0);
  assert.deepEqual([view.findLeaderHint(1_099), view.findLeaderHint(1_100)], [3, 0]);
  update(200, 2);
  assert.equal(view.findLeaderHint(200), 2);
  update(300, 0);
  assert.equal(view.findLeaderHint(300), 0);
});
