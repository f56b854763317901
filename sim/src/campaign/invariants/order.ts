import type { SnapshotHead } from "@quorate/log";
import { type Composite, peekBatchLogTimeMs } from "@quorate/machine";
import {
  type DurableState,
  type DurableRecord,
  type Entry,
  FIRST_ORDER_STATE,
  type Member,
  showBallot,
  type OrderState,
  orderStateAfter,
} from "@quorate/paxos";
import type { GhostBallot } from "../ghost/ghost-ballot.ts";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { showValue, type Value } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/**
 * Tolerance in milliseconds when log time is compared with true time. Log time is rounded down to
 * whole milliseconds. Also, a leader may write a batch slightly later than it reads the clock for
 * its log time.
 */
const ROUNDING_MS = 1.5;
/** Maximum drift of a clock, as a fraction of true time. */
const DRIFT_MAX = 0.02;

/**
 * Checks two invariants:
 * - An entry takes effect only if the entries below it are the ones that its proposer expected
 *   there. Otherwise it is void and changes nothing (O1).
 * - Log time never runs faster than true time (O2).
 */
export class OrderChecker extends Checker {
  #orderState: OrderState = FIRST_ORDER_STATE;
  #orderStateTo = 0;
  /**
   * For each slot, whether its entry takes effect (rule 9). This is computed from the chosen
   * entries alone.
   */
  readonly #isValid: boolean[] = [];
  /**
   * The true time at which each batch was first written. The keys are `BALLOT SLOT`, with the
   * ballot in which the batch was first proposed.
   */
  readonly #writtenMs = new Map<string, number>();
  readonly #states = new Map<number, { readonly revision: number; readonly digest: number }>();
  /** For each node: the last slot that it has applied, and the log time after this slot. */
  readonly #appliedLogTimes = new Map<number, { slot: number; logTimeMs: number }>();
  /**
   * For each slot: the true time at which the newest batch was first written. The newest batch is
   * the last one that took effect in this slot or in a lower one. Undefined if no such time is
   * known.
   */
  readonly #lastWrittenMs: (number | undefined)[] = [];
  #lastBatch: { readonly slot: number; readonly writtenMs: number; readonly logTimeMs: number } | null = null;

  override recordProduced(node: GhostNode, record: DurableRecord, value: Value | null): void {
    if (record.kind !== "accepted" || value!.kind !== "batch" || value!.origin !== record.entry.ballot) return;
    if (node.openBallot !== value!.origin) return;
    const key = `${value!.origin} ${value!.slot}`;
    if (this.#writtenMs.has(key)) return;
    this.#writtenMs.set(key, this.ghost.trueMs);
    this.#checkBatchStamp(node, record.entry);
  }

  /**
   * Checks the log time of a new batch (O2): since the last batch that its leader applied, log time
   * must not have advanced faster than true time. Batches that are not chosen in this ballot are
   * checked too, because a later leader may propose them again.
   */
  #checkBatchStamp(node: GhostNode, { slot, origin, bytes }: Entry): void {
    const lastApplied = this.#appliedLogTimes.get(node.id);
    const writtenMs = lastApplied === undefined ? undefined : this.#lastWrittenMs[lastApplied.slot];
    if (writtenMs === undefined || !this.ghost.areAllWithinDrift()) return;
    const passedMs = this.ghost.trueMs - writtenMs;
    const logTimePassedMs = peekBatchLogTimeMs(bytes) - lastApplied!.logTimeMs;
    if (logTimePassedMs <= passedMs * (1 + DRIFT_MAX) + ROUNDING_MS) return;
    const comparison = `${logTimePassedMs.toFixed(3)} ms after its state, which is ${passedMs.toFixed(3)} ms old`;
    this.report(
      "O2",
      `node ${node.id} stamps slot ${slot} in ballot ${showBallot(origin)} with a log time ${comparison}`,
    );
  }

  /**
   * Checks O1: a leader may mark an entry as anchored only if all lower slots were already chosen
   * when it proposed the entry.
   */
  override proposed(
    node: GhostNode,
    ghostBallot: GhostBallot,
    _entry: Entry,
    value: Value,
    before: Value | null,
  ): void {
    if (before !== null || !value.anchored || value.origin !== ghostBallot.ballot || value.kind === "members") return;
    const { log } = this.ghost;
    if (value.slot - 1 <= log.chosenTo) return;
    const chosen = `only the slots up to ${log.chosenTo} are chosen`;
    this.report("O1", `node ${node.id} marks ${showValue(value)} in slot ${value.slot} as anchored, but ${chosen}`);
  }

  /** Processes the entries that were chosen since the last call. */
  #advance(): void {
    const { log } = this.ghost;
    while (this.#orderStateTo < log.chosenTo) {
      const slot = this.#orderStateTo + 1;
      const value = log.chosen(slot)!;
      const after = orderStateAfter(this.#orderState, value);
      this.#isValid[slot] = after.tookEffect;
      if (after.tookEffect && !value.anchored) this.#checkPredecessor(slot, value);
      this.#orderState = after;
      this.#orderStateTo = slot;
    }
  }

  /**
   * Checks O1 for an entry that is not anchored. When the leader proposed such an entry, it did not
   * know yet that all lower slots were chosen. So the entry may take effect only if the slot below
   * has the entry that the same leader had proposed there.
   */
  #checkPredecessor(slot: number, value: Value): void {
    const below = this.ghost.log.chosen(slot - 1);
    const proposed = this.ghost.findBallot(value.origin)?.proposals.get(slot - 1);
    if (proposed === undefined || proposed === below) return;
    const chosen = `${below === null ? "nothing" : showValue(below)} is chosen in the slot below, where ballot ${showBallot(value.origin)} had proposed ${showValue(proposed)}`;
    this.report("O1", `${showValue(value)} takes effect in slot ${slot}, but ${chosen}`);
  }

  override replicaBegan(id: number, _self: Member, _life: number, durable: DurableState, composite: Composite): void {
    this.#states.set(id, stateOf(composite));
    this.#appliedLogTimes.set(id, { slot: durable.base, logTimeMs: composite.logTimeMs });
  }

  override replicaArrived({ id }: GhostNode): void {
    this.#states.delete(id);
  }

  override snapshotInstalled(id: number, { slot }: SnapshotHead, composite: Composite): void {
    this.#states.set(id, stateOf(composite));
    this.#appliedLogTimes.set(id, { slot, logTimeMs: composite.logTimeMs });
    if (this.ghost.node(id).openBallot !== 0) this.coverage.hit("snapshot installed into an open leader");
  }

  override applied(id: number, entry: Entry, tookEffect: boolean, composite: Composite): void {
    this.#advance();
    const { slot } = entry;
    const isValid = this.#isValid[slot] ?? false;
    if (entry.kind === "batch" && tookEffect !== isValid && slot <= this.#orderStateTo) {
      const how = tookEffect ? "applies" : "skips";
      this.report("O1", `node ${id} ${how} slot ${slot}, which ${isValid ? "is valid" : "is void"}`);
    }
    const before = this.#states.get(id);
    const isChanged =
      before !== undefined && (before.revision !== composite.revision || before.digest !== composite.digest);
    if (!tookEffect && isChanged) {
      this.report(
        "O1",
        `node ${id} went from revision ${before.revision} to ${composite.revision} in slot ${slot}, which is void and must change nothing`,
      );
    }
    if (isChanged || before === undefined) this.#states.set(id, stateOf(composite));
    if (tookEffect && entry.kind === "batch") this.#checkLogTimeRate(entry, composite.logTimeMs);
    this.#lastWrittenMs[slot] ??= this.#lastBatch?.writtenMs;
    this.#appliedLogTimes.set(id, { slot, logTimeMs: composite.logTimeMs });
  }

  /**
   * Checks that log time advanced no faster than true time since the last batch (O2). Each slot is
   * checked once, when the first node applies it, and only while all clocks are within the drift
   * bound.
   */
  #checkLogTimeRate(entry: Entry, logTimeMs: number): void {
    const { slot, origin } = entry;
    if (this.#lastBatch !== null && slot <= this.#lastBatch.slot) return;
    const writtenMs = this.#writtenMs.get(`${origin} ${slot}`);
    if (writtenMs === undefined) return;
    if (this.#lastBatch !== null && this.ghost.areAllWithinDrift()) {
      const passedMs = writtenMs - this.#lastBatch.writtenMs;
      const logTimePassedMs = logTimeMs - this.#lastBatch.logTimeMs;
      if (logTimePassedMs > passedMs * (1 + DRIFT_MAX) + ROUNDING_MS) {
        const between = `log time advanced by ${logTimePassedMs} ms between slots ${this.#lastBatch.slot} and ${slot}`;
        const comparison = `but true time by only ${passedMs.toFixed(3)} ms`;
        this.report("O2", `${between}, ${comparison} (stamped by ${showBallot(origin)})`);
      }
    }
    this.#lastBatch = { slot, writtenMs, logTimeMs };
  }
}

function stateOf({ revision, digest }: Composite): { readonly revision: number; readonly digest: number } {
  return { revision, digest };
}
