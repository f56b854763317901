import type { SnapshotHead } from "@quorate/log";
import { assertStateInvariants, type Composite, StateInvariantError } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import type { Report } from "../../world/facts/catalogue.ts";
import { IgnoringObserver } from "../../world/facts/observer.ts";

/** A check visits the whole state, and a wrong counter or index stays wrong. A prime number does not favour one replica. */
const BATCHES_PER_CHECK_MIN = 13;
/** The state grows with the run. So the distance between two checks grows too, to this share of all batches so far. */
const DISTANCE_SHARE = 1 / 25;

/** Checks D10: the invariants that the store, the keyspaces and the sessions state about themselves. */
export class StateChecks extends IgnoringObserver {
  readonly #report: Report;
  #batchCount = 0;
  #nextCheckAt = BATCHES_PER_CHECK_MIN;

  constructor(report: Report) {
    super();
    this.#report = report;
  }

  override applied(node: number, { kind, slot }: Entry, tookEffect: boolean, state: Composite, group: number): void {
    if (!tookEffect || kind !== "batch" || ++this.#batchCount < this.#nextCheckAt) return;
    this.#nextCheckAt += Math.max(BATCHES_PER_CHECK_MIN, Math.floor(DISTANCE_SHARE * this.#batchCount));
    this.#check(node, group, slot, state);
  }

  override snapshotInstalled(node: number, { slot }: SnapshotHead, state: Composite, group: number): void {
    this.#check(node, group, slot, state);
  }

  #check(node: number, group: number, slot: number, state: Composite): void {
    try {
      assertStateInvariants(state);
    } catch (error) {
      if (!(error instanceof StateInvariantError)) throw error;
      this.#report("D10", `node ${node}, after slot ${slot} of group ${group}: ${error.message}`);
    }
  }
}
