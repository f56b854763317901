import assert from "node:assert/strict";
import { test } from "node:test";
import type { StoredRecord } from "@quorate/log";
import { encodeMembers, type Entry } from "@quorate/paxos";
import { chosenNoop } from "./cases.ts";
import { B1, B3, entryOf, membersOf, Scene } from "./scene.ts";

const REMOVAL = { members: membersOf(1, 2), slot: 2, floor: B1 };
const CHANGE = entryOf(2, B1, { kind: "members", anchored: true, bytes: encodeMembers(REMOVAL.members) });
const LEAVING: StoredRecord = { kind: "trim", base: 2, membership: REMOVAL, hasLeft: true };

interface Restart {
  readonly isDamaged: boolean;
  /** What is left on the disk of the record that says that the replica has left. */
  readonly leaving: "original" | "copy" | "nothing";
  readonly recovered: Entry;
}

/** Node 3 votes for its removal, leaves, and restarts. Returns whether that violates M1. */
function violatesM1({ isDamaged, leaving, recovered }: Restart): boolean {
  const scene = new Scene();
  chosenNoop(scene);
  scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
  scene.chooses(1, CHANGE, 1, 2, 3);
  scene.holds(3, LEAVING);
  assert.deepEqual(scene.witnesses, []);
  if (isDamaged) scene.tell.diskDamaged(3);
  // The ghost reads the disk again, and the disks of a scene are empty.
  scene.tell.processStarted(3, 2);
  if (leaving !== "nothing") scene.ghost.addDurableRecord(scene.ghost.node(3), LEAVING, leaving === "copy");
  scene.begins(3, { promised: B1, memberships: [REMOVAL], accepted: [recovered] });
  return scene.found.includes("M1");
}

test("a replica may recover its deleted votes if the disk has lost the record of its leaving", () => {
  assert.equal(violatesM1({ isDamaged: true, leaving: "nothing", recovered: CHANGE }), false);
  assert.equal(violatesM1({ isDamaged: true, leaving: "copy", recovered: CHANGE }), false);
});

test("a deleted vote violates M1 if the disk is undamaged, or still has the record of the leaving", () => {
  assert.equal(violatesM1({ isDamaged: false, leaving: "nothing", recovered: CHANGE }), true);
  assert.equal(violatesM1({ isDamaged: true, leaving: "original", recovered: CHANGE }), true);
});

test("a vote that was never written violates M1 even if the record of the leaving is lost", () => {
  assert.equal(violatesM1({ isDamaged: true, leaving: "nothing", recovered: entryOf(2, B1) }), true);
  assert.equal(violatesM1({ isDamaged: true, leaving: "nothing", recovered: { ...CHANGE, ballot: B3 } }), true);
});

/** Node 2 loses its promise, and records that it has regained its vote in `ballot`, with no slot chosen. */
function regainVote(scene: Scene, ballot: number): void {
  scene.tell.diskDamaged(2);
  scene.begins(2, { promisedLost: true });
  scene.outputs(2, {
    records: [
      { kind: "promised", ballot },
      { kind: "faulty", slots: [], regainedAt: 0 },
    ],
    promised: ballot,
  });
}

test("a regained vote excuses the loss of a vote only if that has chosen nothing, whatever slot the node records", () => {
  const findAfterVotesOf = (...voters: number[]): readonly string[] => {
    const scene = new Scene();
    scene.leads(1, B1, 2);
    for (const node of voters) scene.votes(node, entryOf(1, B1));
    regainVote(scene, B3);
    scene.begins(2, { promised: B3 });
    return scene.found;
  };
  assert.deepEqual(findAfterVotesOf(2), []);
  assert.deepEqual(findAfterVotesOf(1, 2), ["M2"]);
});

test("a regained vote excuses a lower promise only if the candidate has ended", () => {
  const findAfter = (isCandidateDead: boolean): readonly string[] => {
    const scene = new Scene();
    for (const node of [3, 2]) scene.promises(node, B3);
    if (isCandidateDead) scene.ghost.node(3).isAlive = false;
    regainVote(scene, B1);
    scene.begins(2, { promised: B1 });
    return scene.found;
  };
  assert.deepEqual(findAfter(true), []);
  assert.deepEqual(findAfter(false), ["A1"]);
});
