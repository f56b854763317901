import { type CallFailure, describeCall } from "@quorate/machine";
import { type DurableState, type Entry, type Member, type Members, nodeOf } from "@quorate/paxos";
import { type Progress, type Ruling, RULING_STATES, type Step } from "../../transport/fault-messages.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/** Before an operator's order takes effect, peers get this long to say that they have run the call. */
const FORCE_WAIT_MS = 2_000;
const NO_CALLS: readonly number[] = [];

/** The last report of a member; undefined if it has sent none. */
export type ProgressOf = (member: Member) => Progress | undefined;

/**
 * Decides which calls of state machines are skipped (rule 28). A replica that cannot complete a call
 * renounces it, if it is sure that it never has completed it. A call that all members have renounced
 * is skipped.
 */
export class SkipAgreement {
  readonly #context: ReplicaContext;
  readonly #start: Pick<DurableState, "promised" | "promisedLost">;
  /** The highest slot that the disk knew when this replica started. */
  readonly startSlot: number;
  /** Earlier processes had renounced this call and not skipped it, so they have completed no later one. */
  readonly #barrier: Step;
  /** The furthest call at which this process has failed. It has got past all earlier ones. */
  #failed: Step = { slot: 0, index: 0 };
  /** The operator's orders for slots that this replica has not reached yet. */
  #orders: readonly Step[];
  /** A checkpoint covers the slots up to this one, so their rulings are no longer needed. */
  #forgetTo: number;

  constructor(context: ReplicaContext, durable: DurableState) {
    const { promised, promisedLost, chosenTo, accepted, faulty } = durable;
    this.#context = context;
    this.#start = { promised, promisedLost };
    this.startSlot = Math.max(chosenTo, accepted.at(-1)?.slot ?? 0, faulty.at(-1) ?? 0);
    this.#orders = context.skippedSteps.filter(({ slot, index }) => slot > durable.base && index > 0);
    this.#forgetTo = durable.base;
    this.#barrier = this.#rulings()
      .filter(({ slot, state }) => slot > durable.base && state === "renounced")
      .reduce<Step>((first, each) => (isBefore(each, first) ? each : first), { slot: Infinity, index: 0 });
  }

  checkpointed(slot: number): void {
    this.#forgetTo = slot;
  }

  get durableRulings(): readonly Ruling[] {
    return this.#context.rulings.durable(this.#context.group);
  }

  #rulings(): readonly Ruling[] {
    return this.#context.rulings.latest(this.#context.group);
  }

  /** Returns the indexes of the calls that must be skipped in `slot`. */
  skippedIn(slot: number): readonly number[] {
    const rulings = this.durableRulings;
    if (rulings.length === 0) return NO_CALLS;
    return rulings.filter((ruling) => ruling.slot === slot && ruling.state === "skipped").map(({ index }) => index);
  }

  /** Returns a call of `entry` that this replica may neither run nor skip yet. */
  findUndecided({ slot, origin }: Entry): Ruling | undefined {
    if (this.#orders.length > 0) {
      const due = this.#orders.filter((order) => order.slot === slot);
      this.#rule(due.map((order) => ({ ...order, origin, state: "forced", what: "the step that an operator named" })));
      // Otherwise a step that fails for many keys would need one restart for each of them.
      const following = this.#rulings().filter(
        (each) => each.slot === slot && due.some((order) => isBefore(order, each)),
      );
      this.#rule(following.map((ruling) => ({ ...ruling, state: "forced" })));
      this.#orders = this.#orders.filter((order) => order.slot > slot);
    }
    if (this.#rulings().length === 0) return undefined;
    const skipped = new Set(this.skippedIn(slot));
    return this.#rulings().find((ruling) => ruling.slot === slot && !skipped.has(ruling.index));
  }

  /** See `Progress.failedIndex`. */
  failedIndexIn(slot: number): number {
    return this.#failed.slot === slot ? this.#failed.index : 0;
  }

  /**
   * Notes that a call of `entry` has failed here, and renounces it if that is allowed.
   *
   * @param isTracked - whether earlier processes applied this entry only as rule 28 allows.
   */
  noteFailure({ slot, origin }: Entry, failure: CallFailure, isTracked: boolean): void {
    const rulings = [failure, ...failure.later].map(({ call }): Ruling => ({
      slot,
      index: call.index,
      origin,
      state: "renounced",
      what: describeCall(call),
    }));
    if (isBefore(rulings[0]!, this.#failed)) return;
    this.#failed = rulings[0]!;
    if (isTracked) this.#rule(rulings.filter((ruling) => !this.#mayHaveRunEarlier(ruling)));
  }

  /** Notes that the calls of `slot` before `index` have run, so this replica must never renounce them. */
  noteInterruption(slot: number, index: number): void {
    if (!isBefore({ slot, index }, this.#failed)) this.#failed = { slot, index };
  }

  /**
   * Takes over the rulings of a peer for calls that this replica has not got past. Call it only if
   * this replica cannot go on: otherwise it should try these calls itself.
   *
   * @param needsSnapshot - whether it can run no call before a peer has given it another state.
   */
  hear({ rulings }: Progress, appliedTo: number, isTracked: boolean, needsSnapshot: boolean = false): void {
    const ahead = rulings.filter((ruling) => ruling.slot > appliedTo && !isBefore(ruling, this.#failed));
    const skipped = ahead.filter(({ state }) => state === "skipped");
    this.#rule(skipped);
    // After a skip, this replica may be able to go on, and to try the later calls.
    const mayGoOn = skipped.some(({ slot }) => slot === appliedTo + 1) && this.isSkipping(appliedTo + 1);
    if (!isTracked || (mayGoOn && !needsSnapshot)) return;
    this.#rule(ahead.filter((ruling) => ruling.state === "renounced" && !this.#mayHaveRunEarlier(ruling)));
  }

  /**
   * Skips the calls in `slot` that enough replicas have renounced.
   *
   * @param members - the members in force at `slot`.
   * @param waitedMs - for how long this replica has been asking its peers.
   */
  decide(slot: number, members: Members, progressOf: ProgressOf, waitedMs: number): void {
    const agreed = this.durableRulings.filter((ruling) => {
      if (ruling.slot !== slot || ruling.state === "skipped") return false;
      const missing = this.findMissing(ruling, members, progressOf);
      return (
        missing.length === 0 ||
        (ruling.state === "forced" && waitedMs >= FORCE_WAIT_MS && mayForce(ruling, members, missing, progressOf))
      );
    });
    this.#rule(agreed.map((ruling) => ({ ...ruling, state: "skipped" })));
  }

  /** Returns the members that have not renounced `step`, as far as this replica knows. */
  findMissing(step: Step, { voters, nonVoters }: Members, progressOf: ProgressOf): readonly Member[] {
    const { node, incarnation } = this.#context;
    return [...voters, ...nonVoters].filter((member) => {
      const isSelf = member.node === node && member.incarnation === incarnation;
      const rulings = isSelf ? this.durableRulings : progressOf(member)?.rulings;
      return rulings === undefined || !byStep(rulings).has(keyOf(step));
    });
  }

  /** Whether every call at which this replica is stuck in `slot` is skipped, once that is durable. */
  isSkipping(slot: number): boolean {
    const rulings = this.#rulings().filter((ruling) => ruling.slot === slot);
    const hasOwnFailure = this.#failed.slot === slot && !rulings.some((ruling) => isSame(ruling, this.#failed));
    return !hasOwnFailure && rulings.every(({ state }) => state === "skipped");
  }

  /**
   * Whether an earlier process of this node may have been the first to complete a call. It ran only
   * the entries on its disk and those that it had proposed, or entries that a peer had run before.
   */
  #mayHaveRunEarlier(ruling: Ruling): boolean {
    const { slot, origin } = ruling;
    const { promised, promisedLost } = this.#start;
    if (promisedLost) return true;
    if (isBefore(this.#barrier, ruling)) return false;
    return slot <= this.startSlot || (nodeOf(origin) === this.#context.node && origin <= promised);
  }

  /** Stores each ruling, unless this replica has the same or a later one for that call. */
  #rule(rulings: readonly Ruling[]): void {
    const known = byStep(this.#rulings());
    const news = rulings.flatMap((ruling) => {
      const old = known.get(keyOf(ruling));
      const isNew = old === undefined || RULING_STATES.indexOf(old.state) < RULING_STATES.indexOf(ruling.state);
      return isNew ? [{ ...ruling, what: old?.what ?? ruling.what }] : [];
    });
    if (news.length === 0) return;
    const kept = this.#rulings().filter(({ slot }) => slot > this.#forgetTo);
    this.#context.rulings.set(this.#context.group, [...byStep([...kept, ...news]).values()]);
  }
}

/** One slot can have thousands of rulings: one for each key of a machine. */
const indexes = new WeakMap<readonly Ruling[], ReadonlyMap<string, Ruling>>();

function byStep(rulings: readonly Ruling[]): ReadonlyMap<string, Ruling> {
  if (!indexes.has(rulings)) indexes.set(rulings, new Map(rulings.map((ruling) => [keyOf(ruling), ruling])));
  return indexes.get(rulings)!;
}

function keyOf({ slot, index }: Step): string {
  return `${slot}:${index}`;
}

/** An operator's order needs a majority of the voters, and no peer that has got past the call. */
function mayForce(step: Step, { voters }: Members, missing: readonly Member[], progressOf: ProgressOf): boolean {
  const hasPassed = (member: Member): boolean => {
    const progress = progressOf(member);
    return progress !== undefined && isBefore(step, { slot: progress.appliedTo + 1, index: progress.failedIndex });
  };
  return 2 * voters.filter((voter) => missing.includes(voter)).length < voters.length && !missing.some(hasPassed);
}

function isBefore(one: Step, other: Step): boolean {
  return one.slot < other.slot || (one.slot === other.slot && one.index < other.index);
}

function isSame(one: Step, other: Step): boolean {
  return one.slot === other.slot && one.index === other.index;
}
