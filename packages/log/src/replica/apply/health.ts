import type { QuorateError } from "@quorate/base";
import type { CallFailure } from "@quorate/machine";
import { must } from "@quorate/paxos";
import type { Details } from "../../transport/fault-messages.ts";
import type { Difference } from "./halt-errors.ts";

/** Narrows down where a state differs. See `DifferenceSearch`. */
export interface Search {
  readonly difference: Difference;
  readonly isComplete: boolean;
  readonly dueMs: number;
  turn(nowMs: number): void;
  receive(details: Details, nowMs: number): void;
}

export type HealthState =
  | { readonly kind: "well" }
  /** A call of the next entry has failed. It is retried or skipped (rule 28). */
  | { readonly kind: "failed"; readonly failure: CallFailure }
  /** The state differs from that of the peers (rule 29). With `mayGoOn`, it is only paused (stop rule 7). */
  | { readonly kind: "diverged"; readonly search: Search; readonly mayGoOn: boolean }
  /** Rows that are not in memory cannot be read (rule 58). */
  | { readonly kind: "damaged"; readonly error: QuorateError }
  /** A read that could not wait has lacked descriptors or memory. The files are as good as before (rule 57). */
  | { readonly kind: "starved"; readonly error: QuorateError };

type Kind = HealthState["kind"];

const WELL: HealthState = { kind: "well" };

/**
 * What may follow each kind. A broken replica keeps its first reason: it runs no more steps, and the snapshot that
 * repairs one reason repairs the other too. It forgets a failed call, as a restart does. Its rulings are on disk.
 */
const TRANSITIONS: Readonly<Record<Kind, readonly Kind[]>> = {
  well: ["well", "failed", "diverged", "damaged", "starved"],
  failed: ["well", "failed", "diverged", "damaged", "starved"],
  diverged: ["well"],
  damaged: ["well"],
  // Its rebuild may find damage.
  starved: ["well", "damaged"],
};

/** Whether the state of a replica can be used. Other parts report events, and only this class draws the conclusion. */
export class Health {
  state: HealthState = WELL;
  /** Whether the state contains a part of the next entry. Any kind may be torn, because a read can fail within a step. */
  isTorn = false;
  /** Whether only another state helps. The replica then applies nothing, and gives no peer a snapshot. */
  isBroken = false;
  failure: CallFailure | null = null;

  /** Whether a read of rows has failed. The state was right until then. */
  get lacksRows(): boolean {
    return this.state.kind === "damaged" || this.state.kind === "starved";
  }

  /** Whether the state is that after the last applied entry, so that it may be read and saved. */
  get isIntact(): boolean {
    return !this.isTorn && !this.isBroken;
  }

  /** A step has stopped at a call, or with null at a row that it cannot read. */
  stepStopped(failure: CallFailure | null): void {
    this.isTorn = true;
    if (failure !== null && !this.isBroken) this.#enter({ kind: "failed", failure });
  }

  /** The entry itself may have shown that the state is broken. */
  entryApplied(): void {
    this.isTorn = false;
    if (this.state.kind === "failed") this.#enter(WELL);
  }

  diverged(search: Search, mayGoOn: boolean = false): void {
    this.#enter({ kind: "diverged", search, mayGoOn });
  }

  /** A paused replica goes on with the state that it has. */
  goOn(): void {
    must(this.state.kind === "diverged" && this.state.mayGoOn && !this.isTorn, "only a paused replica goes on");
    this.#enter(WELL);
  }

  damaged(error: QuorateError): void {
    this.#enter({ kind: "damaged", error });
  }

  starved(error: QuorateError): void {
    this.#enter({ kind: "starved", error });
  }

  /** The same snapshot and log give the same state, so this ends neither a failure nor a divergence. */
  rebuilt(): void {
    this.isTorn = false;
    if (this.lacksRows) this.#enter(WELL);
  }

  snapshotInstalled(): void {
    this.isTorn = false;
    this.#enter(WELL);
  }

  #enter(next: HealthState): void {
    const { kind } = this.state;
    must(TRANSITIONS[kind].includes(next.kind), `a replica that is ${kind} does not become ${next.kind}`);
    this.state = next;
    this.isBroken = next.kind === "diverged" || this.lacksRows;
    this.failure = next.kind === "failed" ? next.failure : null;
  }
}
