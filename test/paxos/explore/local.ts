import {
  emptyDurableState,
  type Ballot,
  ballotOf,
  createEngine,
  type DurableState,
  type DurableRecord,
  type Engine,
  type Entry,
  InvariantError,
  type Members,
  type Message,
  nextBallot,
  nodeOf,
  type Output,
  type Sender,
} from "@quorate/paxos";
import { recovered, withoutPromise } from "../disk.ts";
import { configOf, incarnationOf, majorityOf, member } from "../nodes.ts";
import { notOnDisk, wrongVote } from "./at-the-boundary.ts";
import { synced, type Unsynced } from "./disk.ts";
import type { Violation } from "./explorer.ts";
import { type News, NO_NEWS, valueOf } from "./facts.ts";
import {
  type Awaited,
  awaitedBy,
  brokenPromise,
  expireRequest,
  type FirstLife,
  NO_BALLOTS,
  NOTHING_AWAITED,
  readsBegunBy,
  withRealRound,
  wrongReuse,
} from "./loss.ts";
import type { Scope } from "./scope.ts";

/**
 * The local state of one node: its engine, its disk, and the state that its host keeps.
 *
 * The explorer does not use the lab of the other tests, because it continues from millions of states
 * in all directions: a state must never change, and equal ones must have equal keys.
 */
export interface Local {
  readonly node: number;
  /** 2 once the node has lost its promise, else 1. */
  readonly life: number;
  /** Stays empty unless this is the node that loses its promise. */
  readonly firstLife: FirstLife;
  readonly awaited: Awaited;
  /** Never receives an input itself: each input goes to a copy. */
  readonly engine: Engine;
  readonly durable: DurableState;
  /**
   * Groups of records that are not durable yet. While the disk is stalled, only the oldest group is
   * kept: a crash may leave the first records of it.
   */
  readonly unsynced: readonly Unsynced[];
  /** Whether the disk is stalled until the node crashes. */
  readonly still: boolean;
  /** The promised ballot according to all records so far, durable or not. */
  readonly promised: Ballot;
  readonly openBallot: Ballot;
  /** The `startSlot` of the ballot that the node follows. */
  readonly startSlot: number;
  /** The ballot in which the node campaigns or leads; 0 if there is none. */
  readonly campaigned: Ballot;
  /** Whether the node leads in `campaigned`. A leader needs no more promises. */
  readonly leads: boolean;
  readonly chosenTo: number;
  /**
   * The entries that the node has learned as chosen since it started. It sends them to nodes that
   * lack them.
   */
  readonly chosen: readonly Entry[];
  readonly violation: Violation | null;
}

/** A message in flight to one node. */
export interface Addressed {
  readonly from: number;
  /** The sender's life. */
  readonly life: number;
  readonly to: number;
  readonly message: Message;
}

/**
 * The effect of an input on a node: its new state, the messages it sends, and what the omniscient
 * observer learns.
 */
export interface Outcome {
  readonly local: Local;
  readonly says: readonly Addressed[];
  readonly news: News;
}

interface Taken extends Outcome {
  /** The highest slot for which an entry was recorded in this step. */
  readonly votedTo: number;
}

/**
 * An input of a node. `crash`: loses the records that are not durable, except for this many of the
 * oldest group. `stand still`: stalls the disk until the crash. `lose`: restarts without the promise.
 */
export type Input =
  | "campaign"
  | "propose"
  | "change"
  | "lose"
  | "sync"
  | "stand still"
  | { readonly crash: number }
  | { readonly receive: Addressed };

const NOTHING_LEARNED: ReadonlySet<Entry> = new Set();

/** Returns the first state of a node in a new group. */
export function firstLocal(node: number, scope: Scope): Outcome {
  return outcomeOf(started(node, 1, emptyDurableState(firstMembers(scope))), scope, NOTHING_LEARNED);
}

function firstMembers({ nodes, change }: Scope): Members {
  const all = Array.from({ length: nodes }, (_, index) => index + 1);
  const { from, to } = change ?? { from: all, to: all };
  const nonVoters = to.filter((node) => !from.includes(node)).map((node) => member(node));
  return { ...majorityOf(...from), nonVoters };
}

/**
 * Returns the effect of `input` on `local`, or `null` if that input is impossible or outside the
 * scope.
 *
 * @param spare - a copy of the node's engine, which this call may change.
 */
export function outcome(local: Local, input: Input, scope: Scope, spare?: Engine): Outcome | null {
  if (local.violation !== null) return null;
  if (input === "sync") return local.unsynced.length === 0 ? null : sync(local, scope);
  if (input === "stand still") {
    const { unsynced } = local;
    return unsynced.length === 0
      ? null
      : { local: { ...local, still: true, unsynced: [unsynced[0]!] }, says: [], news: NO_NEWS };
  }
  if (typeof input === "object" && "crash" in input) return crash(local, input.crash, scope);
  if (input === "lose") return mayLose(local, scope) ? lose(local, scope) : null;
  if (input === "propose" && (local.openBallot === 0 || scope.hasBatches === false)) return null;
  if (input === "change" && (local.openBallot === 0 || scope.change === undefined)) return null;
  if (typeof input === "object" && !mayReceive(local, input.receive.message, scope)) return null;
  const engine = spare ?? local.engine.copy();
  let { startSlot } = local;
  let learned = NOTHING_LEARNED;
  try {
    if (input === "campaign") {
      engine.campaignNow();
    } else if (input === "propose") {
      if (engine.propose(local.openBallot, Uint8Array.of(local.node)) !== "taken") return null;
    } else if (input === "change") {
      if (!requestChange(engine, scope)) return null;
    } else {
      const { message } = input.receive;
      if (message.kind === "learn") learned = new Set(message.entries);
      if ((message.kind === "accept" || message.kind === "heartbeat") && message.ballot >= local.promised) {
        if (local.durable.promisedLost) expireRequest(engine);
        else startSlot = message.startSlot;
      }
      engine.receive(senderOf(input.receive), withRealRound(engine, message));
      if (readsBegunBy(engine) > (scope.loss?.reads ?? 0)) return null;
    }
  } catch (error) {
    return brokenBy(local, error);
  }
  const after = outcomeOf({ ...local, engine, startSlot }, scope, learned);
  if (input === "campaign") {
    const { promised } = after.local;
    return promised > ballotMax(scope) || promised === local.promised ? null : after;
  }
  if (input === "propose" || input === "change") {
    if (after.votedTo > scope.slots) return null;
  }
  return after;
}

function mayReceive(local: Local, message: Message, scope: Scope): boolean {
  if (scope.loss?.isCutOff === true && mayLose(local, scope)) return false;
  // A leader confirms one read at a time.
  return message.kind !== "read-request" || local.awaited.confirming === 0;
}

/**
 * Asks an engine to change the voters, although the new ones have not caught up. Returns false if it
 * refuses.
 */
function requestChange(engine: Engine, { change }: Scope): boolean {
  const { leadership } = engine as unknown as { readonly leadership: { memberChange: { areReady(): boolean } } | null };
  if (leadership === null || change === undefined) return false;
  leadership.memberChange.areReady = () => true;
  return engine.changeMembers(majorityOf(...change.to), { force: true }) === null;
}

/** Returns a key that is equal for nodes whose disks are equal and that will behave alike. */
export function keyOf(local: Local): string {
  const { node, engine, durable, unsynced, still, promised, openBallot, startSlot, campaigned, leads, violation } =
    local;
  if (violation !== null) return `${node} ${JSON.stringify(violation)}`;
  const held = durable.accepted.map(entryKey);
  const waiting = unsynced.map(({ records, learned }) => records.map((record) => recordKey(record, learned)));
  return `${node} ${engine.fingerprint({ ticks: false, syncs: !still })} ${JSON.stringify([
    still,
    local.life,
    Object.values(local.firstLife),
    durable.promisedLost,
    durable.promised,
    durable.chosenTo,
    held,
    waiting,
    promised,
    openBallot,
    startSlot,
    campaigned,
    leads,
    local.chosen.map(entryKey),
  ])}`;
}

/** Returns the highest ballot in which a node may campaign. */
function ballotMax({ ballots, nodes }: Scope): Ballot {
  return ballotOf(1 + Math.floor((ballots - 1) / nodes), 1 + ((ballots - 1) % nodes));
}

function started(node: number, life: number, durable: DurableState): Local {
  const engine = createEngine(configOf(node, life, { heartbeatMs: 0, electionTimeoutMs: 1e9 }), durable);
  engine.tick(0);
  return {
    node,
    life,
    firstLife: NO_BALLOTS,
    awaited: NOTHING_AWAITED,
    engine,
    durable,
    unsynced: [],
    still: false,
    promised: durable.promised,
    openBallot: 0,
    startSlot: 0,
    campaigned: 0,
    leads: false,
    chosenTo: 0,
    chosen: [],
    violation: null,
  };
}

function crash(local: Local, kept: number, scope: Scope): Outcome | null {
  const [oldest] = local.unsynced;
  if (kept > 0 && (oldest === undefined || kept >= oldest.records.length)) return null;
  let { durable } = local;
  let news = NO_NEWS;
  if (kept > 0) {
    const some = { ...oldest!, records: oldest!.records.slice(0, kept) };
    durable = synced(durable, some);
    news = { ...NO_NEWS, votes: votesIn(some) };
  }
  const after = outcomeOf(started(local.node, local.life, durable), scope, NOTHING_LEARNED);
  return { ...after, news: { ...after.news, votes: news.votes } };
}

/** Whether the node may still lose its promise. */
export function mayLose({ node, life }: Local, { loss }: Scope): boolean {
  return node === loss?.node && life === 1;
}

function lose({ node, durable, firstLife }: Local, scope: Scope): Outcome {
  return outcomeOf({ ...started(node, 2, recovered(withoutPromise(durable))), firstLife }, scope, NOTHING_LEARNED);
}

function sync(local: Local, scope: Scope): Outcome {
  const [oldest, ...unsynced] = local.unsynced;
  const durable = synced(local.durable, oldest!);
  if (durable.promised < local.durable.promised) {
    const violation = { invariant: "A1", why: "the durable promise goes back" };
    return { local: { ...local, violation }, says: [], news: NO_NEWS };
  }
  let { firstLife } = local;
  if (mayLose(local, scope) && nodeOf(durable.promised) !== local.node)
    firstLife = { ...firstLife, owed: durable.promised };
  const violation =
    local.durable.promisedLost && !durable.promisedLost ? brokenPromise(firstLife, durable.promised) : null;
  const engine = local.engine.copy();
  try {
    engine.persisted(oldest!.seq, 0);
  } catch (error) {
    return brokenBy(local, error);
  }
  const after = outcomeOf({ ...local, engine, durable, unsynced, firstLife, violation }, scope, NOTHING_LEARNED);
  return { ...after, news: { ...after.news, votes: votesIn(oldest!) } };
}

/** Returns the votes among records. Entries that were learned as chosen are not votes. */
function votesIn({ learned, records }: Unsynced): News["votes"] {
  const entries = records.flatMap((record) => (record.kind === "accepted" ? [record.entry] : []));
  const cast = entries.filter((entry) => !learned.has(entry));
  return cast.map((entry) => ({ slot: entry.slot, ballot: entry.ballot, value: valueOf(entry) }));
}

/**
 * Carries out the engine's output until there is none left. Chosen entries are applied immediately.
 */
function outcomeOf(local: Local, scope: Scope, learned: ReadonlySet<Entry>): Taken {
  const { engine, node, life } = local;
  let { promised, violation, campaigned, firstLife } = local;
  const unsynced = [...local.unsynced];
  const chosen = [...local.chosen];
  const says: Addressed[] = [];
  let votedTo = 0;
  const known: { slot: number; value: string }[] = [];
  const asked: { slot: number; ballot: Ballot; value: string }[] = [];
  const say = (to: number, message: Message): void => {
    if (isBeyond(message, scope.slots)) return;
    says.push({ from: node, life, to, message: withoutCounters(message) });
    const round = message.kind === "heartbeat" ? awaitedBy(engine).confirming : 0;
    if (round !== 0) says.push({ from: node, life, to, message: { ...message, round } as Message });
  };
  let out: Output;
  try {
    for (;;) {
      out = engine.output();
      for (const event of out.events) {
        if (event.kind === "resigned") campaigned = 0;
        // This node campaigns: it raises its promise to its own ballot.
        if (event.kind === "ballot-raised" && nodeOf(event.ballot) === node) campaigned = event.ballot;
      }
      for (const record of out.records) {
        if (record.kind === "promised") promised = record.ballot;
        if (record.kind === "accepted") votedTo = Math.max(votedTo, record.entry.slot);
        if (record.kind === "accepted" && !learned.has(record.entry)) violation ??= wrongVote(promised, record.entry);
      }
      if (out.records.length > 0) {
        unsynced.push({ seq: out.seq, records: [...out.records], learned });
      }
      for (const { to, message } of out.sends) {
        if (isBeyond(message, scope.slots) || message.kind === "resign") continue;
        if (message.kind === "pre-vote" && !local.durable.promisedLost) continue;
        if (message.kind === "prepare" && mayLose(local, scope)) firstLife = { ...firstLife, prepared: message.ballot };
        if (message.kind === "prepare" && life > 1) violation ??= wrongReuse(firstLife, message.ballot);
        violation ??= notOnDisk(local, message);
        if (message.kind === "accept")
          for (const entry of message.entries)
            asked.push({ slot: entry.slot, ballot: message.ballot, value: valueOf(entry) });
        for (const receiver of to) say(receiver, message);
      }
      chosen.push(...out.chosen);
      for (const { to, slotFrom } of out.supply) {
        const entries = chosen.filter((entry) => entry.slot >= slotFrom);
        // There is at most one change, and it is still in force.
        const floors = entries.some(({ kind }) => kind === "members") ? [out.membership.floor] : [];
        if (entries.length > 0) say(to, { kind: "learn", entries, floors, chosenTo: out.chosenTo });
      }
      for (const entry of out.chosen) known.push({ slot: entry.slot, value: valueOf(entry) });
      if (out.chosen.length === 0) break;
      engine.applied(out.chosenTo);
    }
  } catch (error) {
    return brokenBy(local, error);
  }
  const { openBallot, leader, chosenTo } = out;
  const leads = leader === node;
  if (local.still) unsynced.length = 1;
  if (leads && mayLose(local, scope)) firstLife = { ...firstLife, led: campaigned };
  const awaited = awaitedBy(engine);
  const after = {
    ...local,
    firstLife,
    awaited,
    promised,
    openBallot,
    campaigned,
    leads,
    chosenTo,
    chosen,
    unsynced,
    violation,
  };
  return { local: after, says, news: { votes: [], known, asked }, votedTo };
}

function senderOf({ from: node, life }: Addressed): Sender {
  return { node, incarnation: incarnationOf(node), life, unit: 0, unitAtStart: 0 };
}

/** Turns a failed assertion of the engine into a violation. Rethrows other errors. */
function brokenBy(local: Local, error: unknown): Taken {
  if (!(error instanceof InvariantError)) throw error;
  const violation = { invariant: "engine", why: `node ${local.node}: ${error.message}` };
  return { local: { ...local, violation }, says: [], news: NO_NEWS, votedTo: 0 };
}

/**
 * Removes details on which the receiver's behaviour does not depend, so that fewer messages differ.
 * Rounds are only counters (but see `withRealRound`). A poll asks only for the promised ballot. From a reject,
 * the receiver only derives its own next ballot. So `promised` is replaced with the highest ballot that gives the same next one.
 */
function withoutCounters(message: Message): Message {
  if (message.kind === "reject")
    return { ...message, promised: nextBallot(message.promised, nodeOf(message.ballot)) - 1 };
  if (message.kind === "pre-vote") return { ...message, chosenTo: 0 };
  if (message.kind === "pre-vote-answer") return { ...message, granted: false, chosenTo: 0 };
  return message.kind === "heartbeat" ? { ...message, round: 0 } : message;
}

function isBeyond(message: Message, slots: number): boolean {
  return (message.kind === "accept" || message.kind === "learn") && message.entries.some((entry) => entry.slot > slots);
}

function entryKey(entry: Entry): unknown {
  return [entry.slot, entry.ballot, valueOf(entry)];
}

function recordKey(record: DurableRecord, learned: ReadonlySet<Entry>): unknown {
  return record.kind === "accepted" ? [learned.has(record.entry), entryKey(record.entry)] : record;
}
