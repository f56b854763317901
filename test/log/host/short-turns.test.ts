import assert from "node:assert/strict";
import { it } from "node:test";
import { createEngine, emptyDurableState, ENGINE_DEFAULTS } from "@quorate/paxos";
import { TurnSchedule } from "../../../packages/log/src/host/turn-schedule.ts";
import { configOf, majorityOf } from "../../paxos/nodes.ts";
import { Turns } from "../turns.ts";
import { leadGroups } from "./many-groups.ts";

it("A group takes a short turn only if nothing but a slot has woken it.", () => {
  const schedule = new TurnSchedule(new Turns(), () => undefined);
  const open = new Map([1, 2, 3, 4].map((group) => [group, null]));
  schedule.wakeGroup(2);
  for (const group of open.keys()) schedule.wakeForSlot(group);
  schedule.wakeGroup(3);
  schedule.setDue(4, 10);
  schedule.tick();
  assert.deepEqual(Object.fromEntries(schedule.takeWoken(open, 10)), { 1: true, 2: false, 3: false, 4: false });
  schedule.wakeForSlot(1);
  schedule.wakeAll();
  assert.equal(schedule.takeWoken(open, 11).get(1), false);
});

it("An engine demands a tick first, and again after half a heartbeat interval.", () => {
  const engine = createEngine(configOf(1, 1, {}), emptyDurableState(majorityOf(1, 2, 3)));
  assert.equal(engine.advance(0), false);
  engine.tick(0);
  assert.equal(engine.advance(ENGINE_DEFAULTS.heartbeatMs / 2 - 1), true);
  assert.equal(engine.advance(ENGINE_DEFAULTS.heartbeatMs / 2), false);
});

it("A slot costs its leader one turn for the command, one for the disk and one for the votes.", () => {
  const { cluster, groups } = leadGroups({ syncMs: 0.2, frameMs: 0.2 });
  const { host } = cluster.node(1);
  const before = host!.status();
  for (let write = 0; write < 200; write++) groups[0]!.timeWrite();
  const visits = host!.status().groupVisits - before.groupVisits;
  const turns = host!.status().turns - before.turns;
  assert.ok(visits <= 610 && turns <= 640, `${visits} visits in ${turns} turns`);
});

it("A group that only writes keeps its leader and takes its checkpoints.", () => {
  const { cluster, groups } = leadGroups({ limits: { checkpointEntries: 100 } });
  const [group] = groups;
  const { openBallot } = group!.replica.state();
  for (let write = 0; write < 500; write++) group!.timeWrite();
  assert.equal(group!.replica.state().openBallot, openBallot);
  for (const { disk } of cluster.nodes.values()) assert.ok(disk.paths().some((path) => path.startsWith("snapshot/2-")));
});
