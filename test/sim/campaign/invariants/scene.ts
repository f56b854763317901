import type { RequestId } from "@quorate/base";
import type { FramePart, PeerMessage, StoredRecord } from "@quorate/log";
import {
  type BatchCommand,
  type Composite,
  encodeBatch,
  type MachineDefinition,
  type Reply,
  type Settlement,
  type Shape,
} from "@quorate/machine";
import {
  ballotOf,
  emptyDurableState,
  type DurableState,
  type DurableRecord,
  type Entry,
  type EntryKind,
  type MembershipEpoch,
  MAJORITY,
  type Members,
  NO_BYTES,
  type Output,
  type PromiseMessage,
  SLOT_MAX,
} from "@quorate/paxos";
import { type PositionRange, POSITIONS } from "@quorate/ranges";
import { tallyMachine } from "../../../../sim/src/campaign/clients/tally-machine.ts";
import { Coverage } from "../../../../sim/src/world/facts/coverage.ts";
import { FileReader } from "../../../../sim/src/world/state/disk-reader.ts";
import { Ghost } from "../../../../sim/src/campaign/ghost/ghost.ts";
import type { Report } from "../../../../sim/src/world/facts/catalogue.ts";
import { Checks } from "../../../../sim/src/campaign/invariants/checks.ts";
import { type Observer, combineObservers } from "../../../../sim/src/world/facts/observer.ts";

/** The ballots of the scenes, in ascending order. They belong to nodes 1, 2, 3 and 1. */
export const B1: number = ballotOf(1, 1);
export const B2: number = ballotOf(1, 2);
export const B3: number = ballotOf(2, 3);
export const B4: number = ballotOf(3, 1);

export const LEASE_MS = 300;

/** The only group of a scene. */
export const GROUP = 1;

/** The positions of the keys that this group owns. */
export const OWNED: PositionRange = { from: 0, end: POSITIONS / 2 };

export function membersOf(...nodes: number[]): Members {
  const voters = nodes.map((node) => ({ node, incarnation: node, zone: 0 }));
  return { voters, nonVoters: [], quorum: MAJORITY, leaseMs: LEASE_MS };
}

export function entryOf(slot: number, ballot: number, changes: Partial<Entry> = {}): Entry {
  return { slot, ballot, origin: ballot, anchored: false, kind: "noop" as EntryKind, bytes: NO_BYTES, ...changes };
}

export function batchOf(logTimeMs: number, commands: readonly BatchCommand[] = []): Partial<Entry> {
  return { kind: "batch", anchored: true, bytes: encodeBatch(logTimeMs, commands) };
}

export function commandOf(
  session: number,
  number: number,
  machine = "kv",
  command: Uint8Array = Uint8Array.of(1),
): BatchCommand {
  return { request: { session, number }, releasedTo: 0, machine, command };
}

export function replyAt(revision: number): Reply {
  return { bytes: NO_BYTES, revision, logTimeMs: 0 };
}

/**
 * Returns a stub of a state with this revision. Its digest and image are derived from the revision.
 */
export function stateOf(revision: number, changes: Partial<Composite> = {}): Composite {
  const state = {
    revision,
    logTimeMs: 0,
    digest: revision,
    limits: {},
    machines: [],
    versions: new Map(),
    dueMs: () => Infinity,
    image: () => imageOf(Uint8Array.of(revision)),
    ...changes,
  };
  return state as unknown as Composite;
}

export function imageOf(bytes: Uint8Array): ReturnType<Composite["image"]> {
  let left: Uint8Array | null = bytes;
  return {
    next: () => {
      const chunk = left;
      left = null;
      return chunk;
    },
    release: () => undefined,
  };
}

function partsOf(from: number, message: PeerMessage, incarnation: number = from): readonly FramePart[] {
  return [{ group: GROUP, sender: { node: from, incarnation, life: from, unit: 1, unitAtStart: 1 }, message }];
}

/**
 * Reports the events of three simulated nodes to the checkers, step by step. No engine runs, so a
 * test can report any violation.
 */
export class Scene {
  readonly found: string[] = [];
  readonly witnesses: string[] = [];
  readonly report: Report = (invariant, witness) => {
    this.found.push(invariant);
    this.witnesses.push(witness);
  };
  readonly coverage = new Coverage();
  readonly checks: Checks;
  readonly tell: Observer;
  readonly clocks = new Map<number, number>();
  readonly rates = new Map<number, number>();
  /** Nodes whose clocks drifted beyond the allowed bound. */
  readonly drifting = new Set<number>();
  nowMs = 0;
  readonly #formed: MembershipEpoch = { members: membersOf(1, 2, 3), slot: 0, floor: 0 };
  #seq = 0;

  constructor(machines: readonly string[] = []) {
    const clock = { nowMs: (): number => this.nowMs };
    const run = {
      seed: 1,
      nodes: 3,
      clients: 2,
      machinesOf: () => [],
      get nowMs() {
        return clock.nowMs();
      },
      clockMs: (node: number) => this.clocks.get(node) ?? this.nowMs,
      clockRate: (node: number) => this.rates.get(node) ?? 1,
      hasAlwaysKeptDriftBound: (node: number) => !this.drifting.has(node),
      sleepCount: () => 0,
      filePaths: () => [],
      durableContent: () => NO_BYTES,
      isReadable: () => true,
    };
    const ghost = new Ghost(run, GROUP, new FileReader("scene", run, GROUP));
    const keyed = [tallyMachine(1)] as unknown as readonly MachineDefinition<Shape>[];
    this.checks = new Checks(ghost, { own: machines, keyed, positions: OWNED }, this.report, this.coverage);
    this.tell = combineObservers(this.checks.observers);
    for (const node of [1, 2, 3]) this.begins(node);
  }

  get ghost(): Ghost {
    return this.checks.ghost;
  }

  durable(changes: Partial<DurableState> = {}): DurableState {
    return { ...emptyDurableState(this.#formed.members), unit: 1, ...changes };
  }

  begins(node: number, changes: Partial<DurableState> = {}, life = node, composite: Composite = stateOf(0)): void {
    this.tell.replicaBegan(node, { node, incarnation: node, zone: 0 }, life, this.durable(changes), composite, GROUP);
  }

  /** Reports one output of an engine. */
  outputs(node: number, changes: Partial<Output> = {}): void {
    const { chosenTo, membership, openBallot, leader, promised } = this.ghost.node(node);
    this.#seq += 1;
    const output = {
      sender: { node, incarnation: node, life: node, unit: 1, unitAtStart: 1 },
      sends: [],
      supply: [],
      records: [],
      seq: this.#seq,
      chosenTo,
      chosen: [],
      membership: membership ?? this.#formed,
      reads: [],
      leader,
      openBallot,
      leaseUntilMs: -Infinity,
      promised,
      events: [],
      ...changes,
    };
    this.tell.output(node, output as unknown as Output, this.clocks.get(node) ?? this.nowMs, GROUP);
  }

  /** Reports that an engine writes records, and that they are durable. */
  writes(node: number, ...records: readonly DurableRecord[]): void {
    const { promised } = this.ghost.node(node);
    const raised = records.map((record) => (record.kind === "promised" ? record.ballot : 0));
    this.outputs(node, { records, promised: Math.max(promised, ...raised) });
    for (const record of records) this.holds(node, record);
  }

  holds(node: number, record: StoredRecord): void {
    this.ghost.addDurableRecord(this.ghost.node(node), record);
  }

  promises(node: number, ballot: number): void {
    this.writes(node, { kind: "promised", ballot });
  }

  votes(node: number, entry: Entry): void {
    if (this.ghost.node(node).promised < entry.ballot) this.promises(node, entry.ballot);
    this.writes(node, { kind: "accepted", entry });
  }

  says(node: number, message: PeerMessage, to: readonly number[] = [], incarnation: number = node): void {
    this.tell.messageSent(node, { node, incarnation, life: node, unit: 1, unitAtStart: 1 }, to, message, GROUP);
  }

  /** Reports that a frame with one message was sent. */
  sends(from: number, to: number, message: PeerMessage): void {
    this.tell.frameSent(1, from, to, partsOf(from, message));
  }

  /** Reports that a frame with one message was delivered. */
  arrives(from: number, to: number, message: PeerMessage, incarnation: number = from): void {
    this.tell.frameDelivered(1, from, to, partsOf(from, message, incarnation));
  }

  /** Returns a promise message for a ballot, with the votes that it reports. */
  page(ballot: number, votes: readonly Entry[] = [], changes: Partial<PromiseMessage> = {}): PromiseMessage {
    return {
      kind: "promise",
      ballot,
      slotFrom: 1,
      slotTo: SLOT_MAX,
      chosenTo: 0,
      votes,
      faulty: [],
      ...changes,
    };
  }

  /** Makes `leader` prepare a ballot. The nodes in `others` promise it and report their votes. */
  leads(leader: number, ballot: number, ...others: readonly number[]): void {
    this.promises(leader, ballot);
    const prepare: PeerMessage = { kind: "prepare", ballot, slotFrom: 1, chosenTo: 0 };
    this.says(leader, prepare);
    for (const other of others) {
      this.arrives(leader, other, prepare);
      this.promises(other, ballot);
      const votes = [...this.ghost.node(other).disk.votes].map(([, { ballot: cast, value }]) => ({
        ...value,
        ballot: cast,
      }));
      const page = this.page(ballot, votes as unknown as readonly Entry[]);
      this.says(other, page);
      this.arrives(other, leader, page);
    }
  }

  accepts(leader: number, entries: readonly Entry[], startSlot = 1, ackTo = 0): void {
    const { ballot } = entries[0]!;
    this.says(leader, { kind: "accept", ballot, startSlot, entries, ackFrom: 1, ackTo });
  }

  /** Makes `leader` propose an entry, and `voters` vote for it. */
  chooses(leader: number, entry: Entry, ...voters: readonly number[]): void {
    this.accepts(leader, [entry]);
    for (const voter of voters) this.votes(voter, entry);
  }

  settles(node: number, request: RequestId, settlement: Partial<Settlement>, before: number): void {
    const whole: Settlement = { error: "", bytes: NO_BYTES, revision: 0, logTimeMs: 0, ...settlement };
    this.tell.settled(node, request, whole, before, GROUP);
  }

  applies(node: number, entry: Entry, composite: Composite, tookEffect = entry.kind !== "noop"): void {
    this.tell.applied(node, entry, tookEffect, composite, GROUP);
  }
}
