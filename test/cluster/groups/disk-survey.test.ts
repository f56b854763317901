import assert from "node:assert/strict";
import { test } from "node:test";
import type { Host, Replica } from "@quorate/log";
import { reportDisk } from "../../../packages/cluster/src/groups/disk-survey.ts";
import { labOf } from "../../paxos/lab.ts";
import { majorityOf } from "../../paxos/nodes.ts";

test("a group has begun on a disk that can read a batch of its log, even if the first slot is faulty", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  lab.proposeOne(lab.elect(), "paid");
  lab.run(100);
  const node = lab.node(1);
  lab.damage(node, 1, false, false);
  lab.restart(node);
  const { chosenTo, engine } = node;
  assert.equal(chosenTo, 0);
  const state = { error: null, chosenTo, undecidedBatchSlot: engine.undecidedBatchSlot, damage: {} };
  const replica = { group: 2, state: () => state } as Replica;
  const host = { status: () => ({ state: "formed" }), storedGroups: () => [] } as unknown as Host;
  const findBegun = (emptyAt: number) => reportDisk(host, null, [replica], [{ group: 2, emptyAt }]).begunGroups;
  assert.deepEqual([findBegun(0), findBegun(1_000)], [[2], []]);
});
