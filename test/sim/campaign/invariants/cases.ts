import { QuorateError } from "@quorate/base";
import { KvEntry, kvMachine } from "@quorate/kv";
import { type HeldLock, type HeldLockState, lockMachine } from "@quorate/lock";
import type { PeerMessage } from "@quorate/log";
import { sessionResults } from "@quorate/machine";
import { encodeMembers, type Heartbeat, type HeartbeatAnswer, NO_BYTES } from "@quorate/paxos";
import type { InvariantId } from "@quorate/sim";
import { HeldLockChecker } from "../../../../sim/src/campaign/invariants/held-lock.ts";
import { ResourceChecker, type ResourceUse } from "../../../../sim/src/campaign/invariants/resources.ts";
import {
  B1,
  B2,
  B3,
  B4,
  batchOf,
  commandOf,
  entryOf,
  GROUP,
  imageOf,
  LEASE_MS,
  membersOf,
  replyAt,
  type Scene,
  stateOf,
} from "./scene.ts";

/** A sequence of observed events whose last step violates an invariant. */
export interface Case {
  readonly id: InvariantId;
  /** The events before that step. They violate nothing. */
  readonly before: (scene: Scene) => void;
  readonly broken: (scene: Scene) => void;
  /** Must match the witness: the checker's description of the violation. */
  readonly witness: RegExp;
  readonly machines?: readonly string[];
  /** Other invariants that the last step also violates, and that are reported first. */
  readonly others?: readonly InvariantId[];
}

const head = (slot: number, revision: number) => ({
  group: GROUP,
  slot,
  membership: { members: membersOf(1, 2, 3), slot: 0, floor: 0 },
  orderState: { origin: 0, tookEffect: false },
  revision,
  digest: revision,
});

/** Nodes 1 and 2 choose a no-op in slot 1, with node 1 as leader. */
export function chosenNoop(scene: Scene): void {
  scene.leads(1, B1, 2, 3);
  scene.chooses(1, entryOf(1, B1), 1, 2);
}

/**
 * Like {@link chosenNoop}. Then node 1 is the open leader, and a clock step is chosen in slot 2.
 */
function chosenBatch(scene: Scene): void {
  chosenNoop(scene);
  scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
  scene.nowMs = 1000;
  scene.chooses(1, entryOf(2, B1, batchOf(900)), 1, 2);
}

/** Node 3 requests a part of the snapshot of node 1, and node 1 sends it. */
function givesPart(scene: Scene, position: number): void {
  scene.sends(3, 1, { kind: "snapshot-wanted", slot: 9, position });
  const bytes = Uint8Array.of(1);
  scene.sends(1, 3, { kind: "snapshot-chunk", slot: 9, position, bytesTotal: 2000, checksum: 0, bytes });
}

function checkResources(scene: Scene, ...uses: readonly ResourceUse[]): void {
  new ResourceChecker([scene.checks.liveness], 512, 0, scene.report).check(uses);
}

/** Checks a node that has two groups and a log with a target size of 8,000 bytes. */
function checkSharedLog(scene: Scene, walBytes: number): void {
  const groups = [scene.checks.liveness, scene.checks.liveness];
  const use = { node: 2, walBytes, snapshotBytes: 9000, waitingCount: 0 };
  new ResourceChecker(groups, 512, 8000, scene.report).check([use]);
}

/** Like `checkSharedLog`, for a node without snapshots on which both groups serve. */
function checkServedLog(scene: Scene, node: number, walBytes: number): void {
  const groups = [scene.checks.liveness, scene.checks.liveness];
  const use = { node, walBytes, snapshotBytes: 0, waitingCount: 0, servesAllGroups: true };
  new ResourceChecker(groups, 512, 8000, scene.report).check([use]);
}

const SET = { kind: "members", anchored: true, bytes: encodeMembers(membersOf(1, 2)) } as const;

function heartbeatOf(ballot: number, round: number): Heartbeat {
  return { kind: "heartbeat", ballot, round, startSlot: 1, ackFrom: 1, ackTo: 0, chosenTo: 0 };
}

function answerTo(ballot: number, round: number, grantedMs = 0): HeartbeatAnswer {
  return { kind: "heartbeat-answer", ballot, life: 1, round, acceptedTo: 0, chosenTo: 0, grantedMs };
}

/**
 * Slot 1 is chosen in one ballot. Node 2 voted for the same value in a higher ballot, and then its
 * disk was damaged.
 */
function votedForAgain(scene: Scene): void {
  for (const node of [1, 3]) scene.votes(node, entryOf(1, B1));
  scene.votes(2, { ...entryOf(1, B1), ballot: B2 });
  scene.tell.diskDamaged(2);
}

/** The node `other` grants a lease to a leader. Its clock shows `clockMs`. */
function leased(scene: Scene, leader: number, ballot: number, other: number, clockMs: number): void {
  scene.leads(leader, ballot, other);
  scene.outputs(other);
  scene.writes(other, { kind: "lease", leaseMsMax: LEASE_MS, membershipSlot: 0 });
  scene.clocks.set(other, clockMs);
  scene.says(leader, heartbeatOf(ballot, 1));
  scene.arrives(leader, other, heartbeatOf(ballot, 1));
  scene.says(other, answerTo(ballot, 1, LEASE_MS));
}

const described = (changes: object) => ({
  session: 7,
  claim: 1,
  state: "held" as const,
  mode: "exclusive" as const,
  permits: 0,
  token: 5,
  queuedAtMs: 0,
  grantedAtMs: 0,
  endsAtMs: 0,
  sessionTtlMs: 10_000,
  value: new Uint8Array(0),
  ...changes,
});

/** Returns a state whose lock "door" has these occupants and waiters. */
function locked(revision: number, occupants: readonly object[], waiters: readonly object[], permitsMax = 0) {
  const lock = {
    name: "door",
    permitsMax,
    occupants: occupants.map(described),
    occupantCount: occupants.length,
    waiters: waiters.map(described),
    waiterCount: waiters.length,
  };
  const answer = lockMachine.codecs.answer.encode({ kind: "list", locks: [lock], more: false });
  return stateOf(revision, { query: () => answer });
}

/** Chooses one clock step per state. Node 1 has that state after the step. */
function lockSteps(scene: Scene, ...states: readonly ReturnType<typeof locked>[]): void {
  for (const state of states) {
    const entry = entryOf(scene.ghost.log.chosenTo + 1, B1, batchOf(0));
    scene.chooses(1, entry, 1, 2);
    scene.applies(1, entry, state);
  }
}

/** Opens sessions 7 and 8 in slot 2. */
export function withSessions(scene: Scene): void {
  chosenNoop(scene);
  scene.applies(1, entryOf(1, B1), stateOf(0));
  const opened = [7, 8].map((number) => commandOf(0, number, "session"));
  for (const { request, machine, command } of opened)
    scene.tell.requestSent(1025, 0, request.number, machine, command, GROUP);
  const entry = entryOf(2, B1, batchOf(0, opened));
  scene.outputs(1, { openBallot: B1, leader: 1 });
  scene.chooses(1, entry, 1, 2);
  for (const session of [7, 8]) {
    const bytes = sessionResults.encodeOpened({ session, ttlMs: 1000 });
    scene.settles(1, { session: 0, number: session }, { bytes, revision: session }, session - 1);
  }
  scene.applies(1, entry, locked(8, [], []));
}

const kvCodecs = kvMachine().codecs;

type KvCommand = Parameters<typeof kvCodecs.command.encode>[0];
type KvResult = Parameters<typeof kvCodecs.result.encode>[0];

/** Session 7 puts a key, by default in slot 3. */
function put(scene: Scene, slot = 3, number = 1, logTimeMs = 10, revision = 9): void {
  kvStep(
    scene,
    { kind: "put", key: "key-1", value: Uint8Array.of(number), flags: 0, ttlMs: 0 },
    { kind: "put", previous: null },
    slot,
    number,
    logTimeMs,
    revision,
  );
}

/** A command of session 7 is chosen and applied, and its result is `told`. */
function kvStep(
  scene: Scene,
  asked: KvCommand,
  told: KvResult,
  slot: number,
  number: number,
  logTimeMs: number,
  revision: number,
  version = 1,
): void {
  const bytes = kvCodecs.command.encode(asked);
  const command = commandOf(7, number, "kv", bytes);
  scene.tell.requestSent(1025, 7, number, "kv", bytes, GROUP);
  const entry = entryOf(slot, B1, batchOf(logTimeMs, [command]));
  scene.nowMs = Math.max(scene.nowMs, logTimeMs);
  scene.chooses(1, entry, 1, 2);
  scene.settles(1, command.request, { bytes: kvCodecs.result.encode(told), revision }, revision - 1);
  scene.applies(1, entry, {
    ...locked(revision, [], []),
    logTimeMs,
    revision,
    digest: revision,
    versions: new Map([["kv", version]]),
  });
}

/** A key expires in revision 13, in the batch that upgrades the store in revision 12. */
function expiresDuringUpgrade(scene: Scene): void {
  const put = { kind: "put", key: "key-2", value: NO_BYTES, flags: 0, ttlMs: 10 } as const;
  kvStep(scene, put, { kind: "put", previous: null }, 5, 3, 30, 11, 1);
  kvStep(scene, { ...put, key: "key-3" }, { kind: "put", previous: null }, 6, 4, 50, 14, 2);
  const watch = scene.checks.store.createWatchChecker("the watch during an upgrade", 11, { only: "deletes" });
  const changes = [{ kind: "delete", key: "key-2", previous: null, cause: "expired" }] as const;
  watch.checkEvent({ kind: "changes", revision: 13, changes });
}

/** Returns a transaction that writes only if the lock is held under this token. */
function fenced(token: number): KvCommand {
  return {
    kind: "transaction",
    when: [{ kind: "lockHeld", lock: "door", token }],
    operations: [],
    otherwise: [],
  };
}

/** A client reads all keys, and gets `keys` at this revision. */
function shown(scene: Scene, revision: number, keys: Extract<KvResult, { readonly kind: "range" }>["entries"]): void {
  const query = kvCodecs.query.encode({
    kind: "range",
    range: { kind: "prefix", from: "", end: "" },
    after: "",
    limit: 0,
    flags: 0,
    atRevision: 0,
  });
  const bytes = kvCodecs.answer.encode({ kind: "range", entries: keys, count: keys.length, next: "" });
  scene.checks.queryAnswered("client 1025", "kv", query, { revision, logTimeMs: 0, bytes });
}

/** A client asks whether the lock "door" is held under token 5, and gets the answer `held`. */
function validated(scene: Scene, revision: number, held: boolean): void {
  const { query, answer } = lockMachine.codecs;
  const bytes = answer.encode({ kind: "validate", held });
  const asked = query.encode({ kind: "validate", lock: "door", token: 5 });
  scene.checks.queryAnswered("client 1025", "lock", asked, { revision, logTimeMs: 0, bytes });
}

/** Returns the judge of a held lock that reports the properties in `says`. */
function heldLock(scene: Scene, says: Partial<HeldLock>): HeldLockChecker {
  const held = {
    names: ["door"],
    token: 5,
    state: "held",
    signal: new AbortController().signal,
    onState: () => () => undefined,
    remainingMs: () => 500,
    assertHeld: () => undefined,
    ...says,
  };
  return new HeldLockChecker(scene.report, held as unknown as HeldLock, "client 1025");
}

/** A held lock reports these states, one after the other. */
function becomes(scene: Scene, ...states: readonly HeldLockState[]): void {
  heldLock(scene, {
    onState: (told) => {
      for (const state of states) told(state);
      return () => undefined;
    },
  });
}

/**
 * The test cases: at least one for each invariant that is checked at a step of a run. The others
 * have tests of their own.
 */
export const CASES: readonly Case[] = [
  {
    id: "A1",
    before: (scene) => scene.promises(2, B3),
    broken: (scene) => scene.begins(2, { promised: B1 }),
    witness: /node 2 restarts with promised ballot 1\.1, but had promised 2\.3 on disk/,
  },
  {
    id: "A1",
    before: (scene) => {
      for (const node of [1, 3]) scene.votes(node, entryOf(1, B3));
      scene.promises(2, B1);
      // Node 2 learned this entry as chosen and did not promise its ballot. So the ballot may be
      // lost with the record.
      scene.writes(2, { kind: "accepted", entry: entryOf(1, B3) });
      scene.tell.diskDamaged(2);
      scene.begins(2, { promised: B1, faulty: [1] });
      scene.votes(2, entryOf(2, B2));
    },
    broken: (scene) => scene.begins(2, { promised: B1, faulty: [1, 2] }),
    witness: /node 2 restarts with promised ballot 1\.1, but had promised 1\.2 on disk/,
  },
  {
    id: "A2",
    before: (scene) => scene.outputs(2, { records: [{ kind: "promised", ballot: B2 }], promised: B2 }),
    broken: (scene) => scene.says(2, { kind: "prepare", ballot: B2, slotFrom: 1, chosenTo: 0 }),
    witness:
      /node 2 sends "prepare" for ballot 1\.2, but the highest ballot promised on its disk is 0\.0 \(its last sync ended at 0\.000 ms\)/,
  },
  {
    id: "A3",
    before: (scene) => {
      scene.leads(1, B1, 2, 3);
      scene.promises(2, B3);
    },
    broken: (scene) => scene.writes(2, { kind: "accepted", entry: entryOf(1, B1) }),
    witness: /node 2 accepts an entry of ballot 1\.1 in slot 1, but its promised ballot is 2\.3/,
  },
  {
    id: "A4",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.votes(2, entryOf(1, B1));
    },
    broken: (scene) => scene.votes(2, entryOf(1, B1, batchOf(1))),
    witness: /node 2 votes for two values in slot 1, ballot 1\.1: "noop of 1\.1" and "batch of 1\.1, anchored.*"/,
  },
  {
    id: "A5",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.votes(2, entryOf(1, B1));
      scene.promises(3, B3);
      scene.arrives(3, 2, { kind: "prepare", ballot: B3, slotFrom: 1, chosenTo: 0 });
      scene.promises(2, B3);
    },
    broken: (scene) => scene.says(2, scene.page(B3)),
    witness: /node 2 promises ballot 2\.3, but does not report its vote of ballot 1\.1 in slot 1/,
  },
  {
    id: "B1",
    before: (scene) => scene.leads(1, B1, 2),
    broken: (scene) => scene.accepts(2, [entryOf(1, B1)]),
    witness: /node 2 uses ballot 1\.1, but that belongs to node 1/,
  },
  {
    id: "B2",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.accepts(1, [entryOf(1, B1)]);
    },
    broken: (scene) => scene.accepts(1, [entryOf(1, B1, { kind: "batch", bytes: Uint8Array.of(1) })]),
    witness: /node 1 proposes "batch of 1\.1.*" in slot 1, ballot 1\.1, but had already proposed "noop of 1\.1" there/,
  },
  {
    id: "B3",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.votes(2, entryOf(1, B1));
      scene.leads(3, B3, 2);
    },
    broken: (scene) => scene.accepts(3, [entryOf(1, B3)]),
    witness:
      /node 3 proposes "noop of 2\.3" in slot 1, ballot 2\.3 \(vote of 2\.3\), but every quorum of promises reports a vote of a higher ballot: node 1 made no promise for this slot, node 2 reported a vote of ballot 1\.1, node 3 reported no vote/,
  },
  {
    id: "B3",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.accepts(1, [entryOf(1, B1)]);
      scene.leads(3, B3, 2);
      scene.chooses(3, entryOf(1, B3), 2, 3);
      scene.outputs(3, { openBallot: B3, leader: 3, chosenTo: 1, chosen: [entryOf(1, B3)] });
      scene.chooses(
        3,
        entryOf(2, B3, { kind: "members", anchored: true, bytes: encodeMembers(membersOf(2, 3)) }),
        2,
        3,
      );
      // A leader in a lower ballot cannot know of the membership change. Nodes that know of it
      // ignore that leader.
      scene.accepts(1, [entryOf(2, B1), entryOf(3, B1)]);
    },
    broken: (scene) => {
      scene.leads(1, B4, 2);
      scene.accepts(1, [entryOf(3, B4)], 3);
    },
    witness:
      /node 1 proposes "noop of 3\.1" in slot 3, ballot 3\.1 \(vote of 3\.1\), but no quorum of promises covers the slot: node 2 reported no vote, node 3 made no promise for this slot/,
  },
  {
    id: "B3",
    // Node 4 is not a voter. A value may come from a vote that it reports, but a vote in a higher
    // ballot that another node reports takes precedence.
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.accepts(1, [entryOf(1, B1), entryOf(2, B1)]);
      scene.votes(1, entryOf(1, B1));
      scene.leads(2, B2, 3);
      scene.accepts(2, [entryOf(1, B2), entryOf(2, B2)]);
      scene.votes(1, entryOf(2, B2));
      scene.leads(3, B3, 1);
      scene.arrives(4, 3, scene.page(B3, [entryOf(1, B2), entryOf(2, B1)]));
      scene.accepts(3, [entryOf(1, B3, { origin: B2 })]);
    },
    broken: (scene) => scene.accepts(3, [entryOf(2, B3, { origin: B1 })]),
    witness:
      /node 3 proposes "noop of 1\.1" in slot 2, ballot 2\.3 \(vote of 2\.3\), but every quorum of promises reports a vote of a higher ballot: node 1 reported a vote of ballot 1\.2, node 2 made no promise for this slot, node 3 reported no vote/,
  },
  {
    id: "B4",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.accepts(1, [entryOf(1, B1)]);
      scene.votes(1, entryOf(1, B1));
    },
    broken: (scene) =>
      scene.says(1, {
        kind: "heartbeat",
        ballot: B1,
        round: 1,
        startSlot: 1,
        ackFrom: 1,
        ackTo: 1,
        chosenTo: 1,
      }),
    witness:
      /node 1 reports slot 1 as chosen in ballot 1\.1, but no quorum has voted for it: the disks have "noop of 1\.1" in ballot 1\.1 at nodes 1/,
  },
  {
    id: "B4",
    // Node 3 has promised too, but the leader has not received that promise.
    before: (scene) => {
      scene.leads(1, B1);
      scene.promises(3, B1);
    },
    broken: (scene) => scene.outputs(1, { openBallot: B1, leader: 1 }),
    witness: /node 1 leads in ballot 1\.1, but only node 1 promised it, which is not a quorum/,
  },
  {
    id: "C1",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.chooses(1, entryOf(1, B1), 1, 2);
      scene.holds(2, { kind: "promised", ballot: B3 });
      scene.holds(2, { kind: "accepted", entry: entryOf(1, B3) });
    },
    broken: (scene) => scene.holds(3, { kind: "accepted", entry: entryOf(1, B3) }),
    witness: /slot 1 has two chosen values: .*1\.1 at nodes 1, 2; .*2\.3 at nodes 2, 3/,
  },
  {
    id: "C2",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.votes(1, entryOf(1, B1));
    },
    broken: (scene) => scene.outputs(1, { chosenTo: 1, chosen: [entryOf(1, B1)] }),
    witness:
      /node 1 considers "noop of 1\.1" chosen in slot 1, but no value is: the disks have "noop of 1\.1" in ballot 1\.1 at nodes 1/,
  },
  {
    id: "C3",
    before: chosenNoop,
    broken: (scene) => {
      scene.ghost.readDisk(scene.ghost.node(2));
      scene.begins(2, { promised: B1, faulty: [1] });
    },
    others: ["M1"],
    witness:
      /node 2 restarted without the chosen entry of slot 1, so a prepare quorum may miss it; the disks had "noop of 1\.1" in ballot 1\.1 at nodes 1, 2/,
  },
  {
    id: "C4",
    before: chosenNoop,
    broken: (scene) => scene.chooses(1, entryOf(2, B1, batchOf(1, [commandOf(7, 1)])), 1, 2),
    witness: /slot 2, ballot 1\.1, has a command of kv, request 7:1, which no client sent/,
  },
  {
    id: "D1",
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(1, entryOf(1, B1), stateOf(0));
      scene.applies(1, entryOf(2, B1, batchOf(900)), stateOf(0, { logTimeMs: 900 }));
    },
    broken: (scene) => scene.applies(2, entryOf(2, B1, batchOf(900)), stateOf(0, { logTimeMs: 900 })),
    witness: /node 2 applies slot 2 right after slot 0, but must apply slot 1 next/,
  },
  {
    id: "D2",
    before: chosenNoop,
    broken: (scene) => scene.applies(2, entryOf(1, B3), stateOf(0)),
    witness: /node 2 applies "noop of 2\.3" in slot 1, but "noop of 1\.1" is chosen there/,
  },
  {
    id: "D3",
    before: (scene) => {
      chosenNoop(scene);
      for (let slot = 2; slot <= 16; slot++) scene.chooses(1, entryOf(slot, B1, batchOf(0)), 1, 2);
      for (const node of [1, 2]) {
        for (let slot = 1; slot < 16; slot++) {
          scene.applies(node, slot === 1 ? entryOf(1, B1) : entryOf(slot, B1, batchOf(0)), stateOf(0));
        }
      }
      scene.applies(1, entryOf(16, B1, batchOf(0)), stateOf(0, { image: () => imageOf(Uint8Array.of(1)) }));
    },
    broken: (scene) => {
      scene.applies(2, entryOf(16, B1, batchOf(0)), stateOf(0, { image: () => imageOf(Uint8Array.of(2)) }));
    },
    witness: /node 2 has another state after slot 16 than node 1: /,
  },
  {
    id: "D4",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { chosenTo: 1, chosen: [entryOf(1, B1)] });
    },
    broken: (scene) => scene.outputs(1, { chosenTo: 0 }),
    witness: /node 1 reports the chosen slots up to 0, but had reported them up to 1/,
  },
  {
    id: "D5",
    before: (scene) => {
      chosenBatch(scene);
      for (const node of [1, 2]) scene.applies(node, entryOf(1, B1), stateOf(0));
      scene.applies(1, entryOf(2, B1, batchOf(900)), stateOf(4, { logTimeMs: 900 }));
    },
    broken: (scene) => scene.applies(2, entryOf(2, B1, batchOf(900)), stateOf(5, { logTimeMs: 900 })),
    witness: /node 2 has revision 5.* after slot 2, but node 1 has revision 4/,
  },
  {
    id: "D6",
    machines: ["kv"],
    before: (scene) => {
      withSessions(scene);
      kvStep(scene, { kind: "increment", key: "key-1", by: 2 }, { kind: "increment", value: 2 }, 3, 1, 10, 9);
    },
    broken: (scene) =>
      kvStep(scene, { kind: "increment", key: "key-1", by: 3 }, { kind: "increment", value: 4 }, 4, 2, 20, 10),
    witness:
      /in slot 4, at node 1, command 7:2, revision 10: the store returned \{"kind":"increment","value":4\}, but \{"kind":"increment","value":5\} is correct/,
  },
  {
    id: "E1",
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(1, entryOf(1, B1), stateOf(0));
      scene.applies(1, entryOf(2, B1, batchOf(900)), stateOf(4, { logTimeMs: 900 }));
      scene.ghost.node(3).disk.snapshotTo = 2;
    },
    broken: (scene) => scene.tell.snapshotInstalled(3, head(2, 5), stateOf(5, { logTimeMs: 900 }), GROUP),
    witness: /node 3 has revision 5.* after slot 2, but node 1 has revision 4/,
  },
  {
    id: "E1",
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(1, entryOf(1, B1), stateOf(0));
      scene.applies(1, entryOf(2, B1, batchOf(900)), stateOf(4, { logTimeMs: 900 }));
      for (const node of [2, 3]) scene.ghost.node(node).disk.snapshotTo = 2;
      scene.tell.snapshotInstalled(2, head(2, 4), stateOf(4, { logTimeMs: 900 }), GROUP);
    },
    broken: (scene) => {
      const image = (): ReturnType<typeof imageOf> => imageOf(Uint8Array.of(4, 4));
      scene.tell.snapshotInstalled(3, head(2, 4), stateOf(4, { logTimeMs: 900, image }), GROUP);
    },
    witness:
      /node 3, restored from a snapshot, has another state after slot 2 than node 2, restored from a snapshot,: /,
  },
  {
    id: "E1",
    // No other node takes a snapshot at this slot. The last image was encoded too late, so it has
    // the state of a later slot.
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(1, entryOf(1, B1), stateOf(0));
      scene.applies(1, entryOf(2, B1, batchOf(900)), stateOf(4, { logTimeMs: 900 }));
      scene.tell.snapshotBegun(1, head(2, 4), stateOf(4, { logTimeMs: 900 }), GROUP);
      scene.ghost.imageOf = () => [Uint8Array.of(4)];
      scene.tell.snapshotTaken(1, head(2, 4), GROUP);
    },
    broken: (scene) => {
      scene.ghost.imageOf = () => [Uint8Array.of(5)];
      scene.tell.snapshotTaken(1, head(2, 4), GROUP);
    },
    witness: /the snapshot of node 1 has another state after slot 2 than node 1: /,
  },
  {
    id: "E2",
    before: chosenNoop,
    broken: (scene) => scene.holds(1, { kind: "trim", base: 1, membership: head(1, 0).membership, hasLeft: false }),
    witness: /node 1 trims its log up to slot 1, but its complete snapshots on disk cover only the slots up to 0/,
  },
  {
    id: "E3",
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(1, entryOf(1, B1), stateOf(0));
      scene.ghost.node(3).disk.snapshotTo = 1;
      scene.tell.snapshotInstalled(3, head(1, 0), stateOf(0), GROUP);
    },
    broken: (scene) => scene.outputs(3, { chosenTo: 0 }),
    witness: /node 3 installed a snapshot of slot 1, but considers only the slots up to 0 chosen/,
  },
  {
    id: "E5",
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(1, entryOf(1, B1), stateOf(0));
      scene.ghost.node(3).disk.snapshotTo = 1;
      scene.ghost.node(3).openBallot = B3;
      scene.tell.snapshotInstalled(3, head(1, 0), stateOf(0), GROUP);
    },
    broken: (scene) => scene.outputs(3, { chosenTo: 1 }),
    witness: /node 3 installed a snapshot of slot 1, but still leads in ballot 2\.3/,
  },
  {
    id: "E4",
    before: (scene) => {
      chosenNoop(scene);
      scene.votes(3, entryOf(3, B1));
      scene.tell.promiseProbed(3, 1, scene.page(B3, [entryOf(3, B1)], { slotFrom: 2, chosenTo: 1 }), GROUP);
    },
    broken: (scene) => scene.tell.promiseProbed(3, 1, scene.page(B3, [], { slotFrom: 2, chosenTo: 1 }), GROUP),
    witness: /node 3 installed a snapshot of slot 1, but would no longer report its vote of ballot 1\.1 in slot 3/,
  },
  {
    id: "E4",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.votes(2, entryOf(1, B1));
      scene.votes(2, entryOf(2, B1));
      scene.ghost.node(2).disk.snapshotTo = 1;
      scene.holds(2, { kind: "trim", base: 1, membership: head(1, 0).membership, hasLeft: false });
    },
    broken: (scene) => scene.begins(2, { promised: B1, base: 1 }),
    witness: /node 2 trimmed its log up to slot 1, and also lost its vote of ballot 1\.1 in slot 2/,
  },
  {
    id: "F1",
    before: (scene) => {
      withSessions(scene);
      put(scene);
    },
    broken: (scene) => put(scene, 4, 1, 20, 10),
    witness: /request 7:1 was applied twice, at revisions 9 and 10 \(on node 1\)/,
  },
  {
    id: "F2",
    before: (scene) => {
      withSessions(scene);
      put(scene);
    },
    broken: (scene) => {
      scene.applies(2, entryOf(1, B1), stateOf(0));
      const entry = entryOf(
        2,
        B1,
        batchOf(
          0,
          [7, 8].map((number) => commandOf(0, number, "session")),
        ),
      );
      scene.applies(2, entry, locked(8, [], []));
      scene.settles(2, { session: 7, number: 1 }, { bytes: Uint8Array.of(9), revision: 9 }, 8);
      const bytes = kvCodecs.command.encode({ kind: "put", key: "key-1", value: Uint8Array.of(1), flags: 0, ttlMs: 0 });
      const third = entryOf(3, B1, batchOf(10, [commandOf(7, 1, "kv", bytes)]));
      scene.applies(2, third, stateOf(9, { logTimeMs: 10 }));
    },
    witness: /request 7:1 has a different result on node 2 than on the first node/,
  },
  {
    id: "F3",
    before: withSessions,
    broken: (scene) => put(scene, 3, 1, 1500),
    witness:
      /request 7:1 was applied on node 1 at revision 9 in slot 3, but session 7 is over: it expired at log time 1000/,
  },
  {
    id: "G1",
    before: chosenNoop,
    broken: (scene) => scene.outputs(2, { membership: { members: membersOf(1, 2), slot: 1, floor: 0 } }),
    witness: /node 2 reports the membership \{1, 2\} of slot 1, but no membership was chosen there/,
  },
  {
    id: "G2",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      scene.accepts(1, [entryOf(2, B1, SET)]);
    },
    broken: (scene) => scene.accepts(1, [entryOf(3, B1)]),
    witness: /node 1 proposes slot 3 in ballot 1\.1, above its membership change in slot 2, which is not chosen/,
  },
  {
    id: "G8",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      scene.nowMs = 5000;
      scene.arrives(2, 1, { kind: "resign", ballot: B1, successor: 0 });
    },
    broken: (scene) => {
      const members = { kind: "members" as const, bytes: encodeMembers(membersOf(1, 3)) };
      scene.accepts(1, [entryOf(2, B1, members)]);
    },
    witness: /node 1 proposes the members \{1, 3\} in slot 2, but it has not heard from node 3 for 3000 ms/,
  },
  {
    id: "G8",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      scene.nowMs = 5000;
      scene.begins(4);
    },
    broken: (scene) => {
      const members = { kind: "members" as const, bytes: encodeMembers(membersOf(4)) };
      scene.accepts(1, [entryOf(2, B1, members)]);
    },
    witness: /node 1 proposes the members \{4\} in slot 2, but node 4 lacks entries that were chosen long ago/,
  },
  {
    id: "G3",
    before: (scene) => scene.leads(1, B1, 2, 3),
    broken: (scene) => scene.accepts(1, [entryOf(1, B1, SET)]),
    witness:
      /node 1 proposes a membership change in slot 1, ballot 1\.1, but none of its own entries is chosen yet, or it no longer leads/,
  },
  {
    id: "G3",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      // The leader resigns in the same turn, after it has proposed.
      scene.outputs(1, { openBallot: 0, leader: 0, promised: B2, records: [{ kind: "promised", ballot: B2 }] });
      scene.chooses(1, entryOf(2, B1, SET), 2, 3);
      scene.outputs(1);
    },
    broken: (scene) => scene.accepts(1, [entryOf(3, B1, SET)]),
    witness:
      /node 1 proposes a membership change in slot 3, ballot 1\.1, but none of its own entries is chosen yet, or it no longer leads/,
  },
  {
    id: "G4",
    before: (scene) => {
      scene.tell.replicaBegan(4, { node: 4, incarnation: 4, zone: 0 }, 4, scene.durable(), stateOf(0), GROUP);
      scene.leads(1, B1, 2, 3);
      scene.accepts(1, [entryOf(1, B1)]);
      scene.votes(1, entryOf(1, B1));
      scene.votes(4, entryOf(1, B1));
    },
    broken: (scene) => scene.accepts(1, [entryOf(2, B1)], 1, 1),
    witness:
      /node 1 reports slot 1 as chosen in ballot 1\.1, but no quorum has voted for it: the disks have "noop of 1\.1" in ballot 1\.1 at nodes 1, 4/,
  },
  {
    id: "G5",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.tell.diskReplaced(2, true, 0);
      scene.arrives(1, 2, { kind: "prepare", ballot: B1, slotFrom: 1, chosenTo: 0 });
      scene.promises(2, B1);
    },
    broken: (scene) => scene.says(2, scene.page(B1)),
    witness: /node 2, incarnation 2, sends "promise" for ballot 1\.1 from a disk that lost its votes/,
  },
  {
    id: "G6",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      scene.chooses(1, entryOf(2, B1, SET), 1, 2);
    },
    broken: (scene) => scene.outputs(2, { membership: { members: membersOf(1, 2), slot: 2, floor: B3 } }),
    witness: /node 2 knows the membership of slot 2, which allows no ballot below 2\.3, but has promised only 1\.1/,
  },
  {
    id: "G6",
    others: ["A3"],
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      scene.chooses(1, entryOf(2, B1, SET), 1, 2);
      const membership = { members: membersOf(1, 2), slot: 2, floor: B3 };
      const records = [{ kind: "promised", ballot: B3 } as const];
      // The node learns of the change in the same turn, after it has promised.
      scene.outputs(3, { membership, chosenTo: 2, promised: B3, records });
      scene.says(3, scene.page(B1));
      scene.outputs(3);
    },
    broken: (scene) => scene.says(3, scene.page(B1)),
    witness: /node 3 promises ballot 1\.1, but the membership of slot 2 allows no ballot below 2\.3/,
  },
  {
    id: "H1",
    before: (scene) => {
      scene.clocks.set(1, 5000);
      scene.clocks.set(3, 90_000);
      leased(scene, 1, B1, 2, 1000);
      scene.outputs(1, { openBallot: B1, leaseUntilMs: 5300 });
      scene.clocks.set(1, 5200);
      scene.clocks.set(2, 1300);
      leased(scene, 3, B3, 2, 1300);
    },
    broken: (scene) => scene.outputs(3, { openBallot: B3, leaseUntilMs: 90_300 }),
    witness:
      /node 3 believes that it holds the lease in ballot 2\.3 for another 300\.000 ms, but node 1 also believes this in ballot 1\.1 for 100\.000 ms, each by its own clock/,
  },
  {
    id: "H2",
    before: (scene) => {
      scene.tell.callInvoked(1025, 1, "call", "kv", null, NO_BYTES, GROUP);
      scene.tell.callAnswered(1025, 1, replyAt(12), GROUP);
      scene.tell.callInvoked(1026, 2, "read", "kv", "lease", NO_BYTES, GROUP);
    },
    broken: (scene) => scene.tell.callAnswered(1026, 2, replyAt(11), GROUP),
    witness:
      /lease read 2 of client 1026 shows revision 11, but call 1 of client 1025 was answered at revision 12 before it began/,
  },
  {
    id: "H2",
    before: (scene) => {
      scene.tell.callInvoked(1025, 1, "read", "kv", "stale", NO_BYTES, GROUP);
      scene.tell.callAnswered(1025, 1, replyAt(14), GROUP);
      scene.tell.callInvoked(1025, 2, "read", "kv", "linearizable", NO_BYTES, GROUP);
      scene.tell.callInvoked(1026, 3, "read", "kv", "linearizable", NO_BYTES, GROUP);
      scene.tell.callAnswered(1025, 2, replyAt(12), GROUP);
      scene.tell.callAnswered(1026, 3, replyAt(11), GROUP);
      scene.tell.callInvoked(1026, 4, "read", "lock", "linearizable", NO_BYTES, GROUP);
    },
    broken: (scene) => scene.tell.callAnswered(1026, 4, replyAt(11), GROUP),
    witness:
      /linearizable read 4 of client 1026 shows revision 11, but call 2 of client 1025 was answered at revision 12 before it began/,
  },
  {
    id: "H3",
    before: (scene) => scene.leads(1, B1, 2, 3),
    broken: (scene) => scene.outputs(1, { openBallot: B1, reads: [{ token: 1, bound: 0, validUntilMs: Infinity }] }),
    witness: /node 1 answers a read at slot 0, but no entry that it proposed in ballot 1\.1 is chosen up to there/,
  },
  {
    id: "H3",
    // Node 3 proposes a value again that is already chosen. So a node that knows this counts,
    // whether or not it has voted in the new ballot.
    before: (scene) => {
      scene.leads(1, B1, 2, 3);
      scene.chooses(1, entryOf(1, B1), 1, 2);
      scene.leads(3, B3, 2);
      scene.accepts(3, [entryOf(1, B3, { origin: B1 })]);
      scene.outputs(3, { openBallot: B3, chosenTo: 1, reads: [{ token: 1, bound: 1, validUntilMs: Infinity }] });
    },
    broken: (scene) => scene.outputs(3, { openBallot: B3, reads: [{ token: 2, bound: 0, validUntilMs: Infinity }] }),
    witness: /node 3 answers a read at slot 0, but no entry that it proposed in ballot 2\.3 is chosen up to there/,
  },
  {
    id: "H4",
    before: (scene) => {
      leased(scene, 1, B1, 2, 1000);
      scene.begins(2, { promised: B1, leaseMsMax: LEASE_MS }, 22);
      scene.clocks.set(2, 1299);
      scene.says(2, answerTo(B1, 1));
      const prepare = { kind: "prepare", ballot: B3, slotFrom: 1, chosenTo: 0 } as const;
      scene.promises(3, B3);
      scene.says(3, prepare);
      scene.arrives(3, 2, prepare);
      scene.promises(2, B3);
    },
    broken: (scene) => scene.says(2, scene.page(B3)),
    witness: /node 2 sends "promise" for ballot 2\.3, but its grant to ballot 1\.1 lasts another 1\.000 ms/,
  },
  {
    id: "H4",
    // A lease grant to a ballot has no effect once an entry is chosen in a higher ballot.
    before: (scene) => {
      leased(scene, 1, B1, 2, 1000);
      scene.clocks.set(2, 1100);
      scene.leads(3, B3, 1);
      scene.chooses(3, entryOf(1, B3), 1, 3);
      scene.holds(2, { kind: "accepted", entry: entryOf(1, B3) });
      scene.begins(2, { promised: B3, leaseMsMax: LEASE_MS, accepted: [entryOf(1, B3)] }, 22);
      scene.says(3, heartbeatOf(B3, 1));
      scene.arrives(3, 2, heartbeatOf(B3, 1));
      scene.says(2, answerTo(B3, 1, LEASE_MS));
    },
    broken: (scene) => {
      scene.promises(2, B4);
      scene.says(2, answerTo(B4, 1));
    },
    witness: /node 2 sends "heartbeat-answer" for ballot 3\.1, but its grant to ballot 2\.3 lasts another 300\.000 ms/,
  },
  {
    id: "H5",
    before: (scene) => {
      // The clock of node 2 runs faster than that of node 1, so its grant ends earlier in true
      // time.
      scene.rates.set(2, 1.25);
      leased(scene, 1, B1, 2, 1000);
      // Node 2 gets a new disk. The grant of the old disk still counts.
      scene.says(2, answerTo(B1, 1, LEASE_MS), [], 99);
      scene.outputs(1, { openBallot: B1, leaseUntilMs: 240 });
    },
    broken: (scene) => scene.outputs(1, { openBallot: B1, leaseUntilMs: 241 }),
    witness:
      /node 1 believes that it holds the lease in ballot 1\.1 for another 241\.000 ms of true time, but no quorum granted it for so long: the grant of node 2 lasts 240\.000 ms, node 3 granted none/,
  },
  {
    id: "H5",
    before: (scene) => {
      leased(scene, 1, B1, 2, 1000);
      scene.nowMs = 100;
      scene.clocks.set(2, 1100);
      scene.arrives(1, 2, heartbeatOf(B1, 2));
      // This later grant is still on its way to the leader.
      scene.says(2, answerTo(B1, 2, LEASE_MS));
      scene.arrives(2, 1, answerTo(B1, 1, LEASE_MS));
      scene.outputs(1, { openBallot: B1, leaseUntilMs: LEASE_MS });
    },
    broken: (scene) => scene.outputs(1, { openBallot: B1, leaseUntilMs: LEASE_MS + 1 }),
    witness: /no quorum granted it for so long: the grant of node 2 lasts 200\.000 ms/,
  },
  {
    id: "H6",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      scene.tell.readsAsked(1, 1, GROUP);
      scene.says(1, heartbeatOf(B1, 1));
      scene.tell.readsAsked(1, 2, GROUP);
      scene.arrives(2, 1, answerTo(B1, 1));
      // Node 2 gets a new disk. The answer of the old one still counts, and that of the new one does not.
      scene.says(1, heartbeatOf(B1, 2));
      scene.arrives(2, 1, answerTo(B1, 2), 99);
      scene.outputs(1, { reads: [{ token: 1, bound: 1, validUntilMs: Infinity }] });
    },
    broken: (scene) => scene.outputs(1, { reads: [{ token: 2, bound: 1, validUntilMs: Infinity }] }),
    witness:
      /node 1 answers a read at slot 1 in ballot 1\.1, but only node 2 confirmed its leadership after the read arrived/,
  },
  {
    id: "H6",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      scene.arrives(2, 1, { kind: "read-request", token: 1 });
      scene.arrives(2, 1, { kind: "read-request", token: 2 });
      scene.says(1, heartbeatOf(B1, 1));
      scene.arrives(2, 1, answerTo(B1, 1));
      // The node's own answer counts: it promises the higher ballot later in the same turn.
      scene.outputs(1, { openBallot: 0, leader: 0, promised: B2, records: [{ kind: "promised", ballot: B2 }] });
      scene.says(1, { kind: "read-bound", life: 2, token: 1, bound: 1 }, [2]);
      scene.outputs(1);
    },
    broken: (scene) => scene.says(1, { kind: "read-bound", life: 2, token: 2, bound: 1 }, [2]),
    witness:
      /node 1 answers a read at slot 1 in ballot 1\.1, but only node 2 confirmed its leadership after the read arrived/,
  },
  {
    id: "H7",
    before: (scene) => {
      chosenNoop(scene);
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      scene.applies(1, entryOf(1, B1), stateOf(0));
      scene.tell.readsAnswered(1, 1, Infinity, GROUP);
    },
    broken: (scene) => scene.tell.readsAnswered(1, 2, Infinity, GROUP),
    witness: /node 1 answers a read at slot 2, but has applied only the slots up to 1/,
  },
  {
    id: "H7",
    before: (scene) => {
      scene.clocks.set(1, 5000);
      scene.tell.readsAnswered(1, 0, 5000, GROUP);
      scene.clocks.set(1, 5002);
    },
    broken: (scene) => scene.tell.readsAnswered(1, 0, 5000, GROUP),
    witness: /node 1 answers a read under a lease that ended 2\.000 ms ago by its own clock/,
  },
  {
    id: "H7",
    before: (scene) => {
      chosenNoop(scene);
      const read = { token: 1, bound: 1, validUntilMs: 5000 };
      scene.outputs(1, { openBallot: B1, leader: 1, chosenTo: 1, chosen: [entryOf(1, B1)] });
      // The leader resigns in the turn in which it answers.
      scene.outputs(1, { openBallot: 0, leader: 0, reads: [read] });
    },
    broken: (scene) => scene.outputs(1, { reads: [{ token: 2, bound: 1, validUntilMs: 5000 }] }),
    witness: /node 1 answers a read at slot 1 under its lease, but no longer leads/,
  },
  {
    id: "I1",
    machines: ["lock"],
    before: withSessions,
    broken: (scene) => lockSteps(scene, locked(8, [{}, { session: 8, token: 6 }], [])),
    witness:
      /door is held at once by lock request 1 of session 7 \(exclusive, token 5\) and lock request 1 of session 8/,
  },
  {
    id: "I1",
    machines: ["lock"],
    before: (scene) => {
      withSessions(scene);
      const shared = { mode: "shared" };
      lockSteps(scene, locked(8, [shared, { ...shared, session: 8 }], []));
    },
    broken: (scene) => {
      const permits = { mode: "permits", permits: 2, token: 6 };
      lockSteps(scene, locked(8, [permits, { ...permits, session: 8 }], [], 3));
    },
    witness: /door is held at once by lock request 1 of session 7 \(permits, token 6\) and lock request 1 of session 8/,
  },
  {
    id: "I2",
    machines: ["kv"],
    before: (scene) => {
      withSessions(scene);
      kvStep(scene, fenced(6), { kind: "transaction", succeeded: true, results: [] }, 3, 1, 10, 9);
      kvStep(scene, fenced(5), { kind: "transaction", succeeded: false, results: [] }, 4, 2, 20, 10);
    },
    broken: (scene) => kvStep(scene, fenced(5), { kind: "transaction", succeeded: true, results: [] }, 5, 3, 30, 11),
    witness: /in slot 5, at node 1, a write under token 5 of lock door succeeds after one under token 6/,
  },
  {
    id: "I2",
    // Fencing must work even if clocks drift beyond the allowed bound.
    machines: ["kv"],
    before: (scene) => {
      for (const node of [1, 2, 3]) scene.drifting.add(node);
      withSessions(scene);
      kvStep(scene, fenced(6), { kind: "transaction", succeeded: true, results: [] }, 3, 1, 10, 9);
    },
    broken: (scene) => kvStep(scene, fenced(5), { kind: "transaction", succeeded: true, results: [] }, 4, 2, 20, 10),
    witness: /in slot 4, at node 1, a write under token 5 of lock door succeeds after one under token 6/,
  },
  {
    id: "I2",
    machines: ["lock"],
    before: (scene) => {
      withSessions(scene);
      lockSteps(scene, locked(8, [{ token: 6 }], []));
    },
    broken: (scene) => lockSteps(scene, locked(8, [{ token: 5 }], [])),
    witness:
      /after slot 4, at node 1, door is granted to lock request 1 of session 7 with token 5, but an earlier grant had token 6/,
  },
  {
    id: "I3",
    machines: ["lock"],
    before: withSessions,
    broken: (scene) => lockSteps(scene, locked(8, [{ session: 99 }], [])),
    witness: /door is granted to lock request 1 of session 99, whose session is over: nobody opened it/,
  },
  {
    id: "I7",
    machines: ["lock"],
    before: withSessions,
    broken: (scene) => lockSteps(scene, locked(8, [{}], [{ session: 99, state: "queued", token: 0 }])),
    witness: /door is awaited by lock request 1 of session 99, whose session is over/,
  },
  {
    id: "I8",
    machines: ["lock"],
    before: (scene) => {
      withSessions(scene);
      lockSteps(scene, locked(8, [{ endsAtMs: 500 }], []), locked(8, [{ endsAtMs: 900 }], []));
    },
    broken: (scene) => lockSteps(scene, locked(8, [{ endsAtMs: 700 }], [])),
    witness: /the grant of door with token 5 is held, and its end has moved from 900 to 700/,
  },
  {
    id: "I4",
    machines: ["lock"],
    before: (scene) => {
      withSessions(scene);
      const first = { session: 8, claim: 2, state: "queued", token: 0 };
      const second = { session: 7, claim: 3, state: "queued", token: 0 };
      lockSteps(scene, locked(8, [{}], [first, second]));
    },
    broken: (scene) => {
      const first = { session: 8, claim: 2, state: "queued", token: 0 };
      lockSteps(scene, locked(8, [{ claim: 3, token: 9 }], [first]));
    },
    witness:
      /after slot 4, at node 1, door is granted to lock request 3 of session 7, but lock request 2 of session 8 has waited longer/,
  },
  {
    id: "I5",
    machines: ["lock"],
    before: withSessions,
    broken: (scene) => lockSteps(scene, locked(8, [], [{ state: "queued", token: 0 }])),
    witness:
      /after slot 3, at node 1, lock door is available, but these still wait for it: lock request 1 of session 7/,
  },
  {
    id: "I6",
    before: (scene) => heldLock(scene, {}).checkConsistency(),
    broken: (scene) => heldLock(scene, { remainingMs: () => 0 }).checkConsistency(),
    witness: /door, which client 1025 acquired with token 5, is held, but has no time left/,
  },
  {
    id: "I6",
    before: (scene) => becomes(scene, "jeopardy", "held", "lost"),
    broken: (scene) => becomes(scene, "lost", "held"),
    witness: /door, which client 1025 acquired with token 5, became held after it was lost/,
  },
  {
    id: "J1",
    before: (scene) => {
      scene.tell.callInvoked(1025, 1, "call", "kv", null, NO_BYTES, GROUP);
      scene.tell.callAnswered(1025, 1, replyAt(9), GROUP);
      scene.tell.callInvoked(1026, 2, "call", "kv", null, NO_BYTES, GROUP);
    },
    broken: (scene) => scene.tell.callAnswered(1026, 2, replyAt(8), GROUP),
    witness:
      /call 2 of client 1026 was applied at revision 8, but a client had already received revision 9 before the call began/,
  },
  {
    id: "J2",
    before: withSessions,
    broken: (scene) => scene.checks.acknowledged(11, "put of key-1"),
    witness: /put of key-1 was acknowledged at revision 11, but the log has no request there/,
  },
  {
    id: "J3",
    before: (scene) => {
      withSessions(scene);
      put(scene);
    },
    broken: (scene) =>
      scene.checks.failed(
        new QuorateError("DEADLINE", "late", { outcome: "not-applied", request: { session: 7, number: 1 } }),
        "put of key-1",
      ),
    witness: /request 7:1 was applied at revision 9, but put of key-1 failed with DEADLINE, outcome not-applied/,
  },
  {
    id: "J3",
    before: (scene) => {
      withSessions(scene);
      // A later copy may take effect after a refusal, and so may one that was never answered.
      scene.tell.requestSent(1025, 7, 1, "kv", NO_BYTES, GROUP);
      scene.checks.refusals.copyRefused({ session: 7, number: 1 }, "no leader");
      put(scene);
      scene.tell.requestSent(1025, 7, 1, "kv", NO_BYTES, GROUP);
      scene.checks.refusals.copyRefused({ session: 7, number: 1 }, "no leader");
    },
    broken: (scene) => scene.checks.refusals.copyRefused({ session: 7, number: 1 }, "link lost"),
    witness: /request 7:1 was applied in slot 3, but all copies .* were refused as not applied: link lost/,
  },
  {
    id: "J4",
    machines: ["kv"],
    before: (scene) => {
      withSessions(scene);
      put(scene);
      put(scene, 4, 2, 20, 10);
    },
    broken: (scene) =>
      scene.checks.store.createWatchChecker("the watch", 8).checkEvent({ kind: "progress", revision: 10 }),
    witness: /the watch received revision 10, but missed the put of key-1 at revision 9/,
  },
  {
    id: "J8",
    machines: ["kv"],
    before: (scene) => {
      withSessions(scene);
      put(scene);
      scene.tell.calmed([1, 2, 3]);
      put(scene, 4, 2, 20, 10);
      const { store } = scene.checks;
      store.checkContinued(store.createWatchChecker("the watch", 9));
    },
    broken: ({ checks: { store } }) => store.checkContinued(store.createWatchChecker("the watch", 8)),
    witness: /the watch has not delivered the change of key-1 at revision 9, though nothing disturbs the cluster/,
  },
  {
    id: "J6",
    machines: ["kv"],
    before: (scene) => {
      withSessions(scene);
      kvStep(
        scene,
        { kind: "put", key: "key-1", value: Uint8Array.of(49), flags: 0, ttlMs: 500 },
        { kind: "put", previous: null },
        3,
        1,
        10,
        9,
      );
      put(scene, 4, 2, 600, 11);
      shown(scene, 9, [["key-1", Uint8Array.of(49), 9, 9, 1, 0, 510]]);
      shown(scene, 10, []);
    },
    broken: (scene) => shown(scene, 10, [["key-1", Uint8Array.of(49), 9, 9, 1, 0, 510]]),
    witness: /client 1025 queried \{"kind":"range","range":\{"kind":"prefix","from":"","end":""\},"after":"","limit":0/,
  },
  {
    id: "J4",
    machines: ["kv"],
    before: (scene) => {
      withSessions(scene);
      put(scene);
      put(scene, 4, 2, 20, 10);
      const watch = scene.checks.store.createWatchChecker("the watch of deletes", 8, { only: "deletes" });
      watch.checkEvent({ kind: "progress", revision: 10 });
      expiresDuringUpgrade(scene);
    },
    broken: (scene) => {
      const tuple = ["key-1", Uint8Array.of(2), 9, 10, 2, 0, 0] as const;
      const previous = new KvEntry(["key-1", Uint8Array.of(7), 9, 9, 1, 0, 0]);
      const changes = [{ kind: "put", key: "key-1", entry: new KvEntry(tuple), previous }] as const;
      scene.checks.store
        .createWatchChecker("the watch", 9, { previous: true })
        .checkEvent({ kind: "changes", revision: 10, changes });
    },
    witness: /the watch received a put of key-1 at revision 10, but the log has another put of key-1/,
  },
  {
    id: "J7",
    machines: ["lock"],
    before: (scene) => {
      withSessions(scene);
      lockSteps(scene, locked(9, [{}], []), locked(10, [], []));
      validated(scene, 8, false);
      validated(scene, 9, true);
      validated(scene, 10, false);
    },
    broken: (scene) => validated(scene, 10, true),
    witness:
      /client 1025 queried \{"kind":"validate","lock":"door","token":5\} and received \{"kind":"validate","held":true\} at revision 10, but \{"kind":"validate","held":false\} is correct/,
  },
  {
    id: "J7",
    machines: ["lock"],
    before: (scene) => {
      withSessions(scene);
      const observer = scene.checks.locks.createElectionChecker("the observer", "door");
      observer.reported(null);
    },
    broken: (scene) => {
      const leader = { session: 7, token: 5, value: new Uint8Array(0), valueRevision: 5, endsAtMs: 0 };
      scene.checks.locks.createElectionChecker("the observer", "door").reported(leader);
    },
    witness:
      /the observer was notified that session 7 leads with token 5 in door, but this was not true at any time since its last notification/,
  },
  {
    id: "J5",
    before: (scene) => {
      scene.tell.callInvoked(1025, 1, "call", "kv", null, NO_BYTES, GROUP);
      scene.tell.callAnswered(1025, 1, replyAt(7), GROUP);
      scene.tell.callInvoked(1026, 2, "read", "kv", "session", NO_BYTES, GROUP);
      scene.tell.callAnswered(1026, 2, replyAt(3), GROUP);
      scene.tell.watchDelivered(1025, 9, GROUP);
    },
    broken: (scene) => {
      scene.tell.callInvoked(1025, 3, "read", "kv", "session", NO_BYTES, GROUP);
      scene.tell.callAnswered(1025, 3, replyAt(8), GROUP);
    },
    witness: /call 3 of client 1025 is a session read and shows revision 8, but the client had seen revision 9 before/,
  },
  {
    id: "K1",
    before: (scene) => {
      scene.leads(1, B1, 2, 3);
      scene.tell.healed([1, 2]);
      scene.outputs(3, { leader: 3 });
      scene.nowMs = 4000;
      scene.outputs(2, { leader: 1 });
      scene.outputs(1, { openBallot: B1, leader: 1 });
      // The group is idle, and its leader produces no output.
      scene.nowMs = 24_000;
      scene.outputs(2, { leader: 1 });
      scene.outputs(1, { openBallot: 0, leader: 0 });
      scene.nowMs = 34_000;
      scene.outputs(1, { openBallot: 0, leader: 0 });
    },
    broken: (scene) => {
      scene.nowMs = 34_001 + LEASE_MS;
      scene.outputs(2);
    },
    witness:
      /the healed nodes have had no common leader for 10301 ms: node 1 has promised ballot 1\.1, does not lead, and knows no leader; node 2 has promised ballot 1\.1, does not lead, and considers node 1 the leader/,
  },
  {
    id: "K1",
    before: (scene) => {
      scene.leads(1, B1, 2, 3);
      scene.tell.healed([1, 2]);
      scene.outputs(2, { leader: 3 });
      scene.nowMs = 10_000;
      scene.outputs(1, { openBallot: B1, leader: 1 });
    },
    broken: (scene) => {
      scene.nowMs = 10_001 + LEASE_MS;
      scene.outputs(1);
    },
    witness:
      /the healed nodes have had no common leader for 10301 ms: node 1 has promised ballot 1\.1, leads in ballot 1\.1, and considers node 1 the leader; node 2 has promised ballot 1\.1, does not lead, and considers node 3 the leader/,
  },
  {
    id: "K2",
    before: (scene) => scene.tell.healed([1, 2, 3]),
    broken: (scene) => {
      for (let round = 1; round <= 10; round++) {
        const ballot = B1 + 1024 * round;
        scene.promises(1, ballot);
        scene.says(1, { kind: "prepare", ballot, slotFrom: 1, chosenTo: 0 });
      }
    },
    witness:
      /node 1 starts ballot number 10 in the 0 ms since healing, but at most 9 are expected: 2\.1, 3\.1, 4\.1, 5\.1, 6\.1, 7\.1, 8\.1, 9\.1, 10\.1, 11\.1/,
  },
  {
    id: "K2",
    before: (scene) => {
      scene.tell.healed([1, 2]);
      scene.promises(3, B3);
      scene.says(3, { kind: "prepare", ballot: B3, slotFrom: 1, chosenTo: 0 });
    },
    broken: (scene) => {
      scene.promises(3, B3 + 1024);
      scene.says(3, { kind: "prepare", ballot: B3 + 1024, slotFrom: 1, chosenTo: 0 });
    },
    witness: /node 3 has no working links to a quorum, but starts the ballots 2\.3 and 3\.3/,
  },
  {
    id: "K4",
    before: (scene) => {
      scene.tell.callInvoked(1025, 1, "call", "kv", null, NO_BYTES, GROUP);
      scene.tell.calmed([1, 2, 3]);
      scene.tell.callFailed(1025, 1, new QuorateError("DEADLINE", "it began before", { outcome: "unknown" }), GROUP);
      scene.tell.callInvoked(1025, 2, "call", "kv", null, NO_BYTES, GROUP);
    },
    broken: (scene) =>
      scene.tell.callFailed(1025, 2, new QuorateError("DEADLINE", "no answer", { outcome: "unknown" }), GROUP),
    witness: /a call of kv by client 1025 failed with DEADLINE, though nothing disturbs the cluster/,
  },
  {
    id: "K5",
    before: (scene) => {
      scene.tell.requestSent(1025, 6, 1, "kv", new Uint8Array(0), GROUP);
      scene.tell.calmed([1, 2, 3]);
      scene.checks.calm.expired(6);
      scene.tell.requestSent(1025, 7, 1, "kv", new Uint8Array(0), GROUP);
    },
    broken: (scene) => scene.checks.calm.expired(7),
    witness: /session 7 expired while client 1025 used it/,
  },
  {
    id: "K6",
    before: (scene) => {
      scene.leads(1, B1, 2, 3);
      scene.outputs(1, { openBallot: B1, leader: 1 });
      scene.tell.calmed([1, 2]);
      scene.tell.roleChanged(3, 3, B3, B3, GROUP);
    },
    broken: (scene) => scene.tell.roleChanged(1, 0, 0, B1, GROUP),
    witness: /node 1 stops leading, though nothing disturbs ballot 1\.1/,
  },
  {
    id: "K3",
    before: (scene) => scene.tell.healed([1, 2, 3]),
    broken: (scene) => checkResources(scene, { node: 2, walBytes: 10_000, snapshotBytes: 0, waitingCount: 0 }),
    witness: /node 2 retains 10000 bytes of log at the end, but at most 6144 are expected above its last checkpoint/,
  },
  {
    id: "W3",
    before: (scene) => {
      chosenNoop(scene);
      scene.tell.healed([1, 2, 3]);
      checkServedLog(scene, 2, 10_048);
      // Node 1 retains an entry below its snapshot for a peer, so its log may be longer.
      scene.ghost.node(1).everDurable.snapshotTo = 1;
      checkServedLog(scene, 1, 14_000);
    },
    broken: (scene) => checkServedLog(scene, 2, 10_049),
    witness: /node 2 retains 10049 bytes of log at the end, but at most 10048 are expected/,
  },
  {
    id: "W3",
    before: (scene) => {
      scene.tell.healed([1, 2, 3]);
      checkSharedLog(scene, 15_144);
    },
    broken: (scene) => checkSharedLog(scene, 15_145),
    witness: /node 2 retains 15145 bytes of log at the end, but at most 15144 are expected/,
  },
  {
    id: "K3",
    before: (scene) => {
      scene.tell.healed([1, 2, 3]);
      for (let position = 0; position < 2000; position++) givesPart(scene, position);
      checkResources(scene);
    },
    broken: (scene) => {
      for (let times = 0; times < 700; times++) givesPart(scene, 0);
      checkResources(scene);
    },
    witness:
      /the healed nodes sent 5400 messages, but at most 5200 are expected for 0\.0 s, 0 entries, 6 links and 2000 parts of snapshots/,
  },
  {
    id: "M1",
    before: (scene) => scene.leads(1, B1, 2),
    broken: (scene) => scene.begins(2, { promised: B1, accepted: [entryOf(1, B1)] }),
    witness: /node 2 recovers "noop of 1\.1" of ballot 1\.1 in slot 1, which it never wrote/,
  },
  {
    id: "M1",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.votes(2, entryOf(1, B1));
    },
    broken: (scene) => scene.begins(2, { promised: B1, faulty: [1] }),
    witness: /node 2 reports slot 1 as unreadable, but its disk has lost no synced data/,
  },
  {
    id: "M2",
    before: (scene) => {
      scene.leads(1, B1, 2);
      scene.votes(2, entryOf(1, B1));
    },
    broken: (scene) => scene.begins(2, { promised: B1 }),
    witness:
      /node 2 recovers nothing in slot 1 and does not report damage, but "noop of 1\.1" of ballot 1\.1 was synced/,
  },
  {
    id: "M2",
    before: (scene) => {
      votedForAgain(scene);
      scene.begins(2, { promised: B2, faulty: [1] });
      // Node 2 learned the entry from a node that holds it in the ballot in which it was chosen.
      scene.writes(2, { kind: "accepted", entry: entryOf(1, B1) });
      scene.begins(2, { promised: B2, accepted: [entryOf(1, B1)] });
    },
    broken: (scene) => scene.begins(2, { promised: B2 }),
    witness: /node 2 recovers nothing in slot 1/,
  },
  {
    id: "M2",
    before: votedForAgain,
    broken: (scene) => scene.begins(2, { promised: B2, accepted: [entryOf(1, B1)] }),
    witness:
      /node 2 recovers "noop of 1\.1" of ballot 1\.1 in slot 1 and does not report damage, but "noop of 1\.1" of ballot 1\.2 was synced/,
  },
  {
    id: "M2",
    before: (scene) => {
      for (const node of [1, 3]) scene.votes(node, entryOf(1, B1));
      for (const ballot of [B2, B3]) scene.votes(2, { ...entryOf(1, B1), ballot });
      scene.tell.diskDamaged(2);
      scene.begins(2, { promised: B3, faulty: [1] });
      // Node 2 learned the value again in the first ballot, and still has its own vote of the second.
      scene.writes(2, { kind: "accepted", entry: entryOf(1, B1) });
      scene.begins(2, { promised: B3, accepted: [{ ...entryOf(1, B1), ballot: B2 }] });
    },
    broken: (scene) => scene.begins(2, { promised: B3 }),
    witness: /node 2 recovers nothing in slot 1/,
  },
  {
    id: "M3",
    before: (scene) => {
      scene.tell.syncFailed(2, "wal/1.seg");
      scene.nowMs = 3;
    },
    broken: (scene) => scene.tell.writeIssued(2, "wal/1.seg", 512, 512),
    witness: /node 2 writes to wal\/1\.seg at byte 512, although a sync of its log failed at 0\.000 ms/,
  },
  {
    id: "M4",
    before: (scene) => {
      chosenNoop(scene);
      scene.ghost.node(2).disk.snapshotTo = 1;
    },
    broken: (scene) => scene.begins(2, { promised: B1, accepted: [entryOf(1, B1)] }),
    witness:
      /node 2 starts from a snapshot of slot 0, but its newest complete snapshot is of slot 1, and its log is trimmed up to slot 0/,
  },
  {
    id: "O1",
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(1, entryOf(1, B1), stateOf(0));
    },
    broken: (scene) => scene.applies(1, entryOf(2, B1, batchOf(900)), stateOf(0), false),
    witness: /node 1 skips slot 2, which is valid/,
  },
  {
    id: "O2",
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(2, entryOf(1, B1), stateOf(0));
      scene.applies(2, entryOf(2, B1, batchOf(900)), stateOf(0, { logTimeMs: 900 }));
      scene.nowMs = 1100;
      scene.chooses(1, entryOf(3, B1, batchOf(1200)), 1, 2);
    },
    broken: (scene) => scene.applies(2, entryOf(3, B1, batchOf(1200)), stateOf(0, { logTimeMs: 1200 })),
    witness: /log time advanced by 300 ms between slots 2 and 3, but true time by only 100\.000 ms \(stamped by 1\.1\)/,
  },
  {
    // No quorum holds the batch yet, but a later ballot may still find it.
    id: "O2",
    before: (scene) => {
      chosenBatch(scene);
      scene.applies(1, entryOf(1, B1), stateOf(0));
      scene.applies(1, entryOf(2, B1, batchOf(900)), stateOf(0, { logTimeMs: 900 }));
      scene.nowMs = 1100;
      scene.votes(1, entryOf(3, B1, batchOf(1000)));
    },
    broken: (scene) => scene.votes(1, entryOf(4, B1, batchOf(1200))),
    witness:
      /node 1 stamps slot 4 in ballot 1\.1 with a log time 300\.000 ms after its state, which is 100\.000 ms old/,
  },
  {
    id: "O3",
    before: (scene) => {
      scene.leads(1, B1, 2, 3);
      scene.outputs(1, { openBallot: B1, leader: 1 });
      scene.chooses(1, entryOf(1, B1, batchOf(500)), 1, 2);
      scene.applies(2, entryOf(1, B1, batchOf(500)), stateOf(0, { logTimeMs: 500 }));
      scene.nowMs = 2000;
      const heartbeat: PeerMessage = {
        kind: "node-heartbeat",
        clockMs: 2000,
        base: 0,
        version: 1,
        claims: [{ group: 1, ballot: B1, openedTo: 0, logOffsetMs: 500, membersSlot: 0 }],
        heardLife: 0,
        heardVersion: 0,
      };
      scene.says(1, heartbeat);
      scene.arrives(1, 2, heartbeat);
      scene.leads(2, B2, 3);
      scene.outputs(2, { openBallot: B2, leader: 2 });
    },
    broken: (scene) => scene.votes(2, entryOf(2, B2, batchOf(600))),
    witness: /node 2 begins ballot 1\.2 at log time 600\.000, but it had heard of log time 2500\.000 in ballot 1\.1/,
  },
];
