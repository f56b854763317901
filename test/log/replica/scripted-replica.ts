/** A real replica on node 1, with a real store, an engine whose outputs the test dictates, and a host that records calls. */
import { encodeCbor } from "@quorate/base";
import { LOG_LIMITS } from "@quorate/log";
import { compose, encodeBatch } from "@quorate/machine";
import { emptyDurableState, FIRST_ORDER_STATE } from "@quorate/paxos";
import { CallbackQueue } from "../../../packages/log/src/replica/context/callback-queue.ts";
import { CheckpointQueue } from "../../../packages/log/src/replica/context/checkpoint-queue.ts";
import { ReadScheduler } from "../../../packages/log/src/host/read-scheduler.ts";
import { AuditBudget } from "../../../packages/log/src/replica/context/audit-budget.ts";
import { GroupReplica } from "../../../packages/log/src/replica/group-replica.ts";
import { PeerDirectory } from "../../../packages/log/src/replica/context/peer-directory.ts";
import { begun } from "../../machine/begun.ts";
import { words } from "../memory-cluster.ts";
import { Folder } from "../store/folder.ts";
import { announcementOf, Calls, entryOf, membersOf, nothing, OWN_BALLOT, senderOf, FULL, NONE } from "./fakes.ts";

/** The ballot in which node 1 leads. */
export const OPEN_BALLOT = OWN_BALLOT + 1_024;
export const QUERY = encodeCbor(null);

/** An empty batch that node 1 has proposed in an earlier ballot, so that it may run it at once. */
export function batchAt(slot: number, fields = {}) {
  return entryOf(slot, { origin: OWN_BALLOT, bytes: encodeBatch(0, []), ...fields });
}

export function startReplica({
  members = membersOf([1, 2, 3]),
  limits = {},
  composite = begun(compose([words])),
  folder = new Folder(),
  node = 1,
  startSlot = 0,
} = {}) {
  const calls = new Calls();
  const durable = { ...emptyDurableState(members), chosenTo: startSlot };
  const world = {
    nowMs: 0,
    hasWriteBacklog: false,
    isDiskFull: false,
    part: [null, null],
    proposed: [],
    proposeResult: "taken",
    sent: [],
    logError: null,
    vouched: null,
  };
  /** What every output repeats, until one changes it. */
  const standing = {
    leader: 0,
    openBallot: 0,
    promised: 0,
    chosenTo: 0,
    membership: durable.memberships[0],
    damage: { faulty: 0, repaired: 2, abstains: true },
  };
  const outputs: object[] = [];
  const recorded = ["tick", "receive", "read", "applied", "stepDown", "avoidLeading", "checkpointed", "installed"];
  const engine = {
    ...Object.fromEntries(recorded.map((name) => [name, calls.of(name)])),
    dueMs: Infinity,
    standby: null,
    voterLag: 4,
    knownMembers: { isDurable: true },
    advance: () => true,
    transferTo: (node) => (calls.of("transfer")(node), null),
    propose: (_ballot, batch) => (world.proposed.push(batch), world.proposeResult),
    get hasOutput() {
      return outputs.length > 0;
    },
    output: () => {
      calls.of("output")();
      const output = {
        sends: [],
        records: [],
        chosen: [],
        supply: [],
        reads: [],
        events: [],
        ...standing,
        ...outputs.shift(),
      };
      for (const name of Object.keys(standing)) standing[name] = output[name];
      return output;
    },
  };
  const bytesPerTurn = { ...LOG_LIMITS, ...limits }.answerBytesPerTurn;
  const readTurns = new ReadScheduler({ nowMs: () => world.nowMs }, bytesPerTurn, calls.of("wake"));
  const context = {
    ...Object.fromEntries(
      ["wake", "wakeForSlot", "joinWave", "onRemoved", "onMarkRequested", "report"].map((name) => [
        name,
        calls.of(name),
      ]),
    ),
    group: 1,
    node,
    incarnation: 7,
    clock: { nowMs: () => world.nowMs, wallMs: () => world.nowMs, after: () => nothing },
    limits: { ...LOG_LIMITS, ...limits },
    callbacks: new CallbackQueue(nothing),
    log: {
      slotFirst: 1,
      append: nothing,
      vouchFor: (from, to) => void (world.vouched = [from, to]),
      findChosenAbove: (slot) => slot,
      entries: (slot, _to, _bytesMax, done) => done(world.logError, [batchAt(slot)]),
    },
    retention: {
      dueMs: Infinity,
      turn: calls.of("upkeep"),
      keepAbove: calls.of("keep"),
      snapshotOffered: nothing,
      noteApplied: nothing,
      restarts: nothing,
      trim: calls.of("trim"),
      snapshotInstalled: calls.of("trim"),
    },
    store: folder.createStore(),
    snapshotSender: { offer: calls.of("offer"), readPart: (_group, _slot, _position, done) => done(...world.part) },
    snapshotReceiver: { isReceiving: () => false, abort: (_group, done) => done() },
    pressure: () => ({}),
    memoryShortage: () => NONE,
    checkpointQueue: new CheckpointQueue(nothing),
    auditBudget: new AuditBudget(),
    readTurns,
    rulings: { latest: () => NO_RULINGS, durable: () => NO_RULINGS, set: nothing, error: null },
    skippedSteps: [],
    messageEntriesMax: 10,
    send: (_from, _to, message) => world.sent.push(message),
    sender: () => senderOf(1),
    isStopping: () => false,
    queuedBytes: () => 0,
    diskShortage: () => (world.isDiskFull ? FULL : NONE),
    isLogNearlyFull: () => false,
    hasWriteBacklog: () => world.hasWriteBacklog,
    directory: new PeerDirectory(1),
    heardNodes: { version: 0, stalledMs: 0, all: () => [] },
    idleTimes: new Map(),
    isLeaseValid: () => false,
    nextReadToken: () => 1,
    mainMembers: () => members,
    upgradesAutomatically: true,
    observer: null,
  };
  context.directory.setOwnAnnouncement(announcementOf({ machines: composite.machines }));
  const replica = new GroupReplica(context as never, engine as never, durable, {
    composite,
    slot: 0,
    orderState: FIRST_ORDER_STATE,
  });
  const run = (isForSlot: boolean, next: object[]): void => {
    outputs.push(...next);
    replica.turn(world.nowMs, isForSlot);
    readTurns.endTurn();
    context.callbacks.flush();
  };
  const turn = (...next: object[]): void => run(false, next);
  const answers: string[] = [];
  const done = (error): void => void answers.push(error === null ? "done" : `${error.code} ${error.outcome}`);
  return {
    replica,
    engine,
    context,
    composite,
    world,
    calls,
    outputs,
    turn,
    turnForSlot: (...next: object[]): void => run(true, next),
    folder,
    /** Lets the disk end all its work, and the replica learn of it. */
    settle: (): void => (folder.turns.run(), turn()),
    lead: (): void => turn({ leader: 1, openBallot: OPEN_BALLOT }),
    submit: (number: number, bytes = 1): void =>
      replica.submit({ session: 1, number }, 0, "words", new Uint8Array(bytes), done),
    /** A callback whose outcome `takeAnswers` returns. */
    done,
    takeAnswers: (): string[] => (context.callbacks.flush(), answers.splice(0)),
    takeSent: (kind: string) => world.sent.splice(0).filter((message) => message.kind === kind),
    /** Halts the replica, because its peers report other results for slot 1. */
    diverge: (): void => {
      // Other results alone halt a replica only if no machine of the application can be to blame.
      composite.stops.isInForce = false;
      for (const node of [2, 3])
        replica.receiveDigest(senderOf(node), { kind: "digest", slot: 1, digest: -1, revision: 0 });
      turn({ chosen: [batchAt(1)] });
    },
  };
}

const NO_RULINGS = [];
