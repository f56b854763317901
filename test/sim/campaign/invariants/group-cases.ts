import { positionOf } from "@quorate/ranges";
import { encodeMembers } from "@quorate/paxos";
import { type Tally, type TallyCommand, tallyMachine } from "../../../../sim/src/campaign/clients/tally-machine.ts";
import { type Case, chosenNoop, withSessions } from "./cases.ts";
import { B1, B3, batchOf, commandOf, entryOf, GROUP, membersOf, OWNED, type Scene, stateOf } from "./scene.ts";

const { command: commandCodec, result: resultCodec, query: queryCodec, answer: answerCodec } = tallyMachine(1).codecs;

const INITIAL: Tally = { total: 0, alarmsMs: [], recent: [], largest: null, alarms: 0, visitors: [], version: 1 };

const KEYS = ["a", "foo"];
const OWN_KEY = KEYS.find((key) => positionOf(key) < OWNED.end)!;
const OTHER_KEY = KEYS.find((key) => positionOf(key) >= OWNED.end)!;

/** Session 7 sends a command for a key. It is chosen in `slot`, and has this result. */
function keyedStep(scene: Scene, slot: number, key: string, command: TallyCommand, result: Tally): void {
  const number = slot - 2;
  const bytes = commandCodec.encode([key, command]);
  const sent = commandOf(7, number, "tally", bytes);
  scene.tell.requestSent(1025, 7, number, "tally", bytes, GROUP);
  const entry = entryOf(slot, B1, batchOf(slot, [sent]));
  scene.nowMs = slot;
  scene.chooses(1, entry, 1, 2);
  const revision = 6 + slot;
  scene.settles(1, sent.request, { bytes: resultCodec.encode(result), revision }, revision - 1);
  scene.applies(1, entry, stateOf(revision, { logTimeMs: slot, versions: new Map([["tally", 1]]) }));
}

/** A client reads a key, and gets this state. */
function read(scene: Scene, key: string, revision: number, state: Tally): void {
  const query = queryCodec.encode({ kind: "ask", key, query: null });
  const bytes = answerCodec.encode({ kind: "ask", answer: state });
  scene.checks.queryAnswered("client 1025", "tally", query, { revision, logTimeMs: 0, bytes });
}

const AFTER_FIVE: Tally = { ...INITIAL, total: 5, recent: [{ amount: 5 }], largest: { amount: 5 }, visitors: [7] };

const REMOVAL = { members: membersOf(1, 2), slot: 2, floor: B1 };

/** Slot 2 removes node 3. */
function removed(scene: Scene): void {
  chosenNoop(scene);
  scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
  const change = entryOf(2, B1, { kind: "members", anchored: true, bytes: encodeMembers(REMOVAL.members) });
  scene.chooses(1, change, 1, 2);
}

/** A voter tells node 3 which slots it knows to be chosen. */
function confirms(scene: Scene, voter: number, chosenTo: number): void {
  scene.arrives(voter, 3, { kind: "pre-vote-answer", ballot: 0, granted: false, promised: B1, chosenTo });
}

/** The replica of node 3 deletes its data after slot `base`. */
function leaves(scene: Scene, base: number): void {
  scene.holds(3, { kind: "trim", base, membership: REMOVAL, hasLeft: true });
}

/** Test cases for groups that nodes leave and join, and for their keyed machines. */
export const GROUP_CASES: readonly Case[] = [
  {
    id: "D6",
    before: (scene) => {
      withSessions(scene);
      keyedStep(scene, 3, OWN_KEY, { kind: "add", amount: 5 }, INITIAL);
    },
    broken: (scene) => keyedStep(scene, 4, OWN_KEY, { kind: "add", amount: 1 }, INITIAL),
    witness: /in slot 4, at node 1, command 7:2 for key "a" returned .*total: 0.*, but .*total: 5.* is correct/,
  },
  {
    id: "D7",
    before: (scene) => {
      withSessions(scene);
      keyedStep(scene, 3, OWN_KEY, { kind: "delete" }, INITIAL);
    },
    broken: (scene) => keyedStep(scene, 4, OTHER_KEY, { kind: "delete" }, INITIAL),
    witness: /in slot 4, at node 1, command 7:2 for key "foo" is applied, but the key belongs to another group/,
  },
  {
    id: "J6",
    before: (scene) => {
      withSessions(scene);
      keyedStep(scene, 3, OWN_KEY, { kind: "add", amount: 5 }, INITIAL);
      read(scene, OWN_KEY, 8, INITIAL);
      read(scene, OWN_KEY, 9, AFTER_FIVE);
    },
    broken: (scene) => read(scene, OWN_KEY, 9, INITIAL),
    witness: /client 1025 queried .* and received .* at revision 9, but .* is correct/,
  },
  {
    id: "G8",
    before: (scene) => removed(scene),
    broken: (scene) => {
      const members = { kind: "members" as const, bytes: encodeMembers(membersOf(1, 3)) };
      scene.accepts(1, [entryOf(3, B1, members)]);
    },
    witness: /node 1 proposes the members \{1, 3\} in slot 3, but node 3 has not confirmed the current members/,
  },
  {
    id: "G9",
    before: (scene) => removed(scene),
    broken: (scene) => leaves(scene, 1),
    witness: /node 3 has deleted its data after slot 1, but the members of slot 0 are \{1, 2, 3\}/,
  },
  {
    id: "G1",
    before: (scene) => {
      scene.outputs(2, { membership: { members: { ...membersOf(1, 2, 3), leaseMs: 0 }, slot: 0, floor: 0 } });
      removed(scene);
    },
    broken: (scene) => scene.outputs(1, { membership: { ...REMOVAL, members: { ...REMOVAL.members, leaseMs: 0 } } }),
    witness: /node 1 reports the membership \{1, 2\} of slot 2, but chosen there was/,
  },
  {
    id: "G11",
    before: (scene) => {
      removed(scene);
      confirms(scene, 1, 2);
      confirms(scene, 2, 1);
    },
    broken: (scene) => scene.outputs(3, { events: [{ kind: "removed", slot: 2 }] }),
    witness: /node 3 is ready to delete its data after its removal in slot 2, but no quorum of \{1, 2\} has told it/,
  },
  {
    id: "G8",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.chooses(1, entryOf(1, B1), 1, 2);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
    },
    broken: (scene) => scene.accepts(1, [entryOf(2, B1, { kind: "members", bytes: encodeMembers(membersOf(1, 3)) })]),
    witness: /node 1 proposes the members \{1, 3\} in slot 2, but node 3 has never answered in ballot 1\.1/,
  },
  {
    id: "P6",
    before: (scene) => {
      removed(scene);
      leaves(scene, 2);
      // A damaged disk may have lost the members, but such a replica abstains.
      scene.tell.diskDamaged(3);
      scene.begins(3, { promisedLost: true });
    },
    broken: (scene) => scene.begins(3, { promised: B1 }),
    witness: /node 3 returns to its group with the members \{1, 2, 3\} of slot 0, but knew those of slot 2/,
    others: ["M4"],
  },
  {
    id: "W1",
    before: (scene) => {
      removed(scene);
      scene.promises(3, B3);
      leaves(scene, 2);
    },
    broken: (scene) => scene.begins(3, { promised: B1, memberships: [REMOVAL] }),
    witness: /node 3 restarts with promised ballot 1\.1, but had promised 2\.3 on disk/,
    others: ["M4"],
  },
];
