import assert from "node:assert/strict";
import { test } from "node:test";
import type { Members } from "@quorate/paxos";
import { labOf } from "./lab.ts";
import type { Flying } from "./lab-node.ts";
import { majorityOf, member } from "./nodes.ts";

/** A round trip takes longer than three heartbeat intervals. */
const DELAY_MS = 80;

const WITH_STANDBY: Members = {
  ...majorityOf(1),
  nonVoters: [{ ...member(2), isStandby: true }],
  standby: { mode: "protection", arbiter: "" },
};

function startSlow(members: Members) {
  const lab = labOf(members, { config: { electionTimeoutMs: 600 } });
  const leader = lab.elect();
  const sent: { flying: Flying; dueMs: number }[] = [];
  const run = (ms: number) => {
    for (const endMs = lab.nowMs + ms; lab.nowMs < endMs;) {
      sent.push(...lab.pick(() => true).map((flying) => ({ flying, dueMs: lab.nowMs + DELAY_MS })));
      lab.pass(10);
      for (const { flying } of sent.filter(({ dueMs }) => dueMs === lab.nowMs)) lab.arrive(flying);
    }
  };
  run(500);
  const countAccepts = () => sent.filter(({ flying }) => flying.message.kind === "accept").length;
  return { lab, leader, run, countAccepts };
}

for (const [whom, members] of [
  ["voters", majorityOf(1, 2, 3)],
  ["a standby replica", WITH_STANDBY],
] as const)
  test(`a lost accept is sent again to ${whom} whose answers take longer than a heartbeat interval`, () => {
    const { lab, leader, run } = startSlow(members);
    const { openBallot } = leader;
    lab.proposeOne(leader, "a");
    assert.notDeepEqual(
      lab.pick(({ message }) => message.kind === "accept"),
      [],
    );
    run(800);
    assert.deepEqual([lab.texts(leader.id), leader.openBallot], [["a"], openBallot]);
  });

test("an accept that is still on its way over a slow link is not sent again", () => {
  const { lab, leader, run, countAccepts } = startSlow(majorityOf(1, 2, 3));
  const before = countAccepts();
  for (let count = 0; count < 10; count++) {
    lab.proposeOne(leader, `${count}`);
    run(400 + 10 * count);
  }
  assert.deepEqual([lab.texts(leader.id).length, countAccepts() - before], [10, 20]);
});
