/**
 * The log of one group in the small world: an array that all replicas share, in place of Paxos and the disks.
 *
 * 1. While a majority of the replicas runs, the log elects one of them.
 * 2. The leader's proposals are chosen in their order, each after a short delay.
 * 3. Each replica hears of leaders and chosen entries in order, but with a delay of its own.
 * 4. When a leadership ends, a prefix of its undecided proposals is chosen, and the rest is lost.
 *
 * Invariants, which the real log has too:
 * - A proposal is chosen only if all earlier ones of its ballot are.
 * - A read index covers every entry that was chosen before the read arrived.
 * - Log time never goes back, and stands still without a leader.
 */
import { ballotOf, type Entry, nodeOf, counterOf } from "@quorate/paxos";
import { hashText, keyedFraction, Purpose } from "../../../sim/src/world/facts/keyed-random.ts";
import type { VirtualWorld } from "../../cluster/virtual-cluster.ts";

/** The longest delays without a fault. */
const DELAY_MS_MAX = { choice: 2, follower: 3, read: 1, election: 40 };
const FIRST_ELECTION_MS = 1;

/** What a replica knows of the log. */
export interface LogView {
  /** Of the leader; 0 if there is none. */
  readonly ballot: number;
  readonly chosenTo: number;
}

/** A replica, as the log sees it. */
export interface Listener {
  hear(view: LogView): void;
}

export interface Succession {
  /** The share of the undecided proposals that is chosen, from 0 to 1. */
  readonly keptShare: number;
  /** Leads next, if it runs. */
  readonly successor?: number;
  /** How long the group has no leader. */
  readonly gapMs?: number;
}

export class SharedLog {
  readonly group: number;
  readonly entries: Entry[] = [];
  readonly #world: VirtualWorld;
  readonly #voterCount: number;
  /** The replicas that run, by node, each with the time at which its last message arrives. */
  readonly #members = new Map<number, { readonly listener: Listener; arrivalMs: number }>();
  #undecided: Uint8Array[] = [];
  #ballot = 0;
  #ballotCounter = 0;
  #isElecting = false;
  /** No proposal is chosen before this time. */
  #busyUntilMs = 0;
  /** Log time was `reachedMs` at the world's time `sinceMs`, which is null while it stands still. */
  #clock: { readonly reachedMs: number; readonly sinceMs: number | null };

  constructor(world: VirtualWorld, group: number, voterCount: number, logTimeMs: number) {
    this.#world = world;
    this.group = group;
    this.#voterCount = voterCount;
    this.#clock = { reachedMs: logTimeMs, sinceMs: null };
  }

  /** 0 if there is none. */
  get leader(): number {
    return nodeOf(this.#ballot);
  }

  has(node: number): boolean {
    return this.#members.has(node);
  }

  // ── for the replicas ──

  join(node: number, listener: Listener): void {
    this.#members.set(node, { listener, arrivalMs: 0 });
    this.#tell(node);
    this.#electSoon({});
  }

  leave(node: number): void {
    if (!this.#members.delete(node)) return;
    if (node === this.leader || !this.#hasQuorum) this.depose({ keptShare: this.#draw("kept", this.#ballotCounter) });
  }

  /** Returns the log time at which the leader of `ballot` begins, which is at least `earliestMs`. */
  open(ballot: number, earliestMs: number): number {
    const reachedMs = Math.max(earliestMs, this.#clock.reachedMs);
    if (ballot === this.#ballot) this.#clock = { reachedMs, sinceMs: this.#world.nowMs };
    return reachedMs;
  }

  /** The proposal of a leader that has not heard of its end yet is lost. */
  propose(ballot: number, batch: Uint8Array): void {
    if (ballot !== this.#ballot) return;
    const slot = this.entries.length + this.#undecided.push(batch);
    const chosenMs = this.#world.nowMs + this.#delayMs("choice", slot);
    this.#busyUntilMs = Math.max(this.#busyUntilMs, chosenMs);
    this.#world.time.at(this.#busyUntilMs, () => {
      if (ballot !== this.#ballot) return;
      this.#choose(this.#undecided.shift()!, ballot);
      this.#tellAll();
    });
  }

  /** Calls `done` with the slot that a linearizable read must wait for; -1 if no leader confirms it. */
  findReadIndex(node: number, token: number, done: (bound: number) => void): void {
    const bound = this.#ballot === 0 ? -1 : this.entries.length;
    this.#send(node, this.#delayMs("read", node, token), () => done(bound));
  }

  /** Ends the leadership in an orderly way: the leader answers all that it has proposed. */
  transferTo(successor: number): void {
    for (const batch of this.#undecided.splice(0)) this.#choose(batch, this.#ballot);
    this.depose({ keptShare: 1, successor, gapMs: 1 });
  }

  // ── for the faults ──

  /** Proposals from now on stay undecided for this long. */
  hold(ms: number): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#world.nowMs + ms);
  }

  /** A replica hears nothing new for this long. */
  lag(node: number, ms: number): void {
    const member = this.#members.get(node);
    if (member !== undefined) member.arrivalMs = Math.max(member.arrivalMs, this.#world.nowMs + ms);
  }

  /** The leader hears of its end before it hears what became of its proposals, so their outcome is unknown. */
  depose({ keptShare, ...election }: Succession): void {
    const ballot = this.#ballot;
    if (ballot === 0) return;
    const { reachedMs, sinceMs } = this.#clock;
    this.#clock = { reachedMs: reachedMs + (sinceMs === null ? 0 : this.#world.nowMs - sinceMs), sinceMs: null };
    this.#ballot = 0;
    this.#busyUntilMs = 0;
    this.#tellAll();
    const undecided = this.#undecided.splice(0);
    for (const batch of undecided.slice(0, Math.round(keptShare * undecided.length))) this.#choose(batch, ballot);
    this.#electSoon(election);
  }

  // ── private ──

  get #hasQuorum(): boolean {
    return 2 * this.#members.size > this.#voterCount;
  }

  #electSoon({ successor = 0, gapMs }: Omit<Succession, "keptShare">): void {
    if (this.#ballot !== 0 || this.#isElecting) return;
    this.#isElecting = true;
    const usualMs = this.#ballotCounter === 0 ? FIRST_ELECTION_MS : this.#delayMs("election", this.#ballotCounter);
    this.#world.time.after(gapMs ?? usualMs, () => {
      this.#isElecting = false;
      if (!this.#hasQuorum) return;
      const nodes = [...this.#members.keys()];
      const drawn = nodes[Math.floor(this.#draw("leader", this.#ballotCounter) * nodes.length)]!;
      this.#ballot = ballotOf(++this.#ballotCounter, this.has(successor) ? successor : drawn);
      this.#tellAll();
    });
  }

  #choose(bytes: Uint8Array, ballot: number): void {
    this.entries.push({ slot: this.entries.length + 1, ballot, origin: ballot, anchored: true, kind: "batch", bytes });
  }

  #tellAll(): void {
    for (const node of this.#members.keys()) this.#tell(node);
  }

  #tell(node: number): void {
    const view = { ballot: this.#ballot, chosenTo: this.entries.length };
    const delayMs = node === this.leader ? 0 : this.#delayMs("follower", node, view.chosenTo + counterOf(view.ballot));
    this.#send(node, delayMs, (listener) => listener.hear(view));
  }

  /** Keeps the order of the messages to one replica, and drops them once it has left. */
  #send(node: number, delayMs: number, arrive: (listener: Listener) => void): void {
    const member = this.#members.get(node);
    if (member === undefined) return;
    member.arrivalMs = Math.max(member.arrivalMs, this.#world.nowMs + delayMs);
    this.#world.time.at(member.arrivalMs, () => {
      if (this.#members.get(node) === member) arrive(member.listener);
    });
  }

  #delayMs(purpose: keyof typeof DELAY_MS_MAX, first: number, second = 0): number {
    return DELAY_MS_MAX[purpose] * (0.1 + 0.9 * this.#draw(purpose, first, second));
  }

  #draw(purpose: string, first: number, second = 0): number {
    return keyedFraction(this.#world.seed, Purpose.program, hashText(purpose) + this.group, first, second);
  }
}
