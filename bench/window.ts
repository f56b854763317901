import {
  createEngine,
  emptyDurableState,
  type Engine,
  type EngineConfig,
  ENGINE_DEFAULTS,
  MAJORITY,
  type Members,
  type Message,
  type Sender,
} from "@quorate/paxos";
import { DirectGroup } from "../test/paxos/direct-group.ts";

/**
 * Results for one window size, which is the maximum number of slots that are proposed and not yet
 * chosen.
 */
export interface WindowLine {
  readonly windowSlots: number;
  /**
   * Number of slots chosen per second of virtual time, for each round-trip time in milliseconds.
   * The leader proposes one slot per turn.
   */
  readonly slotsPerSecond: Readonly<Record<string, number>>;
  /**
   * The work of a new leader after the old leader failed with a full window: the slots and bytes
   * that it must propose again, and the processor time that it uses.
   */
  readonly recovery: { readonly slots: number; readonly bytes: number; readonly cpuMs: number };
}

const NODES = [1, 2, 3];
const SIZES = [1, 4, 16, 64, 256, 1_024];
const ROUND_TRIPS_MS = [1, 10, 50, 100];
/**
 * Length of one turn of the host, in milliseconds. All commands that arrive during a turn become
 * one batch, which gets one slot.
 */
const TURN_MS = 0.5;
/**
 * Duration of one disk sync, in milliseconds. Records that are made during a sync wait for the next
 * one.
 */
const SYNC_MS = 1;
const SECONDS = 2;

/**
 * Measures how the number of slots in flight affects throughput and recovery. Three engines run in
 * virtual time, with simulated links and disks. A sync takes 1 ms, and the leader proposes one
 * batch every 0.5 ms. Only the processor time of the recovery depends on the machine.
 */
export function windowLines(valueBytes: number): WindowLine[] {
  return SIZES.map((windowSlots) => ({
    windowSlots,
    slotsPerSecond: Object.fromEntries(
      ROUND_TRIPS_MS.map((roundTripMs) => [
        roundTripMs,
        new ThreeEngines(windowSlots, roundTripMs, valueBytes).rate(SECONDS),
      ]),
    ),
    recovery: measureRecovery(windowSlots, valueBytes),
  }));
}

interface Replica {
  readonly node: number;
  readonly engine: Engine;
  /** Sequence number of the newest records that wait for the next sync; 0 if no records wait. */
  unsyncedSeq: number;
  syncing: boolean;
  lastWriteUnit: number;
  openBallot: number;
}

class ThreeEngines {
  readonly replicas: readonly Replica[];
  readonly #oneWayMs: number;
  readonly #batch: Uint8Array;
  #nowMs = 0;
  /** Scheduled actions by virtual time in milliseconds, a multiple of `TURN_MS`. */
  readonly #scheduled = new Map<number, (() => void)[]>();
  chosenCount = 0;

  constructor(windowSlots: number, roundTripMs: number, valueBytes: number) {
    this.#oneWayMs = roundTripMs / 2;
    this.#batch = new Uint8Array(valueBytes);
    this.replicas = NODES.map((node) => ({
      node,
      engine: newEngine(node, windowSlots),
      unsyncedSeq: 0,
      syncing: false,
      lastWriteUnit: 0,
      openBallot: 0,
    }));
    for (const { engine } of this.replicas) engine.tick(0);
    this.#leader.engine.campaignNow();
    this.#handleOutput(this.#leader);
    while (this.#leader.openBallot === 0) this.#turn(false);
  }

  get #leader(): Replica {
    return this.replicas[0]!;
  }

  rate(seconds: number): number {
    for (let warmMs = 0; warmMs < 1_000; warmMs += TURN_MS) this.#turn(true);
    const before = this.chosenCount;
    for (let ms = 0; ms < seconds * 1_000; ms += TURN_MS) this.#turn(true);
    return Math.round((this.chosenCount - before) / seconds);
  }

  #turn(shouldPropose: boolean): void {
    this.#nowMs += TURN_MS;
    const due = this.#scheduled.get(this.#nowMs);
    this.#scheduled.delete(this.#nowMs);
    for (const action of due ?? []) action();
    for (const replica of this.replicas) {
      replica.engine.tick(this.#nowMs);
      if (shouldPropose && replica === this.#leader) replica.engine.propose(replica.openBallot, this.#batch);
      this.#handleOutput(replica);
    }
  }

  #runAfter(ms: number, action: () => void): void {
    const atMs = this.#nowMs + Math.max(TURN_MS, ms);
    this.#scheduled.getOrInsert(atMs, []).push(action);
  }

  #handleOutput(replica: Replica): void {
    const { engine } = replica;
    const out = engine.output();
    replica.openBallot = out.openBallot;
    for (const { to, message } of out.sends) for (const node of to) this.#send(out.sender, node, message);
    if (out.records.length > 0) {
      replica.unsyncedSeq = out.seq;
      this.#sync(replica);
    }
    if (out.chosen.length === 0) return;
    if (replica === this.#leader) this.chosenCount += out.chosen.length;
    engine.applied(out.chosenTo);
    this.#handleOutput(replica);
  }

  #send(from: Sender, to: number, message: Message): void {
    const replica = this.replicas[to - 1]!;
    this.#runAfter(this.#oneWayMs, () => replica.engine.receive(from, message));
  }

  #sync(replica: Replica): void {
    if (replica.syncing || replica.unsyncedSeq === 0) return;
    const seq = replica.unsyncedSeq;
    replica.syncing = true;
    replica.unsyncedSeq = 0;
    this.#runAfter(SYNC_MS, () => {
      replica.syncing = false;
      replica.engine.persisted(seq, ++replica.lastWriteUnit);
      this.#sync(replica);
    });
  }
}

/**
 * Measures a recovery. The leader's window is full, and both followers have accepted all of it, but
 * their answers have not reached the leader. Then the leader fails, and node 2 takes over.
 */
function measureRecovery(windowSlots: number, valueBytes: number): WindowLine["recovery"] {
  const group = new DirectGroup(configOf(windowSlots));
  const leader = group.elect(1);
  group.arrives = (from) => from === 1;
  const batch = new Uint8Array(valueBytes);
  while (leader.engine.propose(leader.openBallot, batch) === "taken") group.carryOut(leader);
  group.arrives = (from, to) => from !== 1 && to !== 1;
  let [slots, bytes] = [0, 0];
  group.onOutput = (_, { sends }) => {
    for (const { message } of sends) {
      if (message.kind !== "accept") continue;
      slots += message.entries.length;
      for (const entry of message.entries) bytes += entry.bytes.length;
    }
  };
  const started = process.cpuUsage();
  group.elect(2);
  const { user, system } = process.cpuUsage(started);
  return { slots, bytes, cpuMs: Math.round((user + system) / 100) / 10 };
}

/** The election timeout is longer than any round trip here, so no other node starts an election. */
const configOf = (windowSlots: number): Partial<EngineConfig> => ({
  electionTimeoutMs: 10_000,
  limits: { ...ENGINE_DEFAULTS.limits, windowSlots },
});

function newEngine(self: number, windowSlots: number): Engine {
  const voters = NODES.map((node) => ({ node, incarnation: node, zone: 0 }));
  const members: Members = { voters, nonVoters: [], quorum: MAJORITY, leaseMs: 0 };
  const config = { ...ENGINE_DEFAULTS, ...configOf(windowSlots), self, incarnation: self, life: 1, seed: 1 };
  return createEngine(config, emptyDurableState(members));
}
