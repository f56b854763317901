/**
 * The state of one replica.
 *
 * | state | the replica | next |
 * | --- | --- | --- |
 * | `checking` | checks the position of its store, and registers it | `following` |
 * | `following` | gives the entries of the log to its store | `loading`, `awaiting-seed`, `awaiting-snapshot` |
 * | `awaiting-seed` | stands before the marker of a seed | `loading`; `following` if the seed is cancelled |
 * | `awaiting-snapshot` | stands before a command that its engine may misread | `loading`; `following` if nobody has its result |
 * | `loading` | looks for a snapshot, and replaces its store by it | `following` |
 * | `outvoted` | stands still until a snapshot can replace its wrong store. Every running state but `checking` leads here. | `loading` |
 * | `halted`, `closed` | has ended, through an error or `close`. Every other state leads here. | |
 *
 * Whether the replica answers is a separate fact, which `Standing` keeps.
 *
 * Invariants, whose violation halts the replica before its store is called:
 * - `apply` begins only while `following`.
 * - `load` begins only while `loading`, after a new check of the position that it overwrites.
 */
import { hasCode } from "@quorate/base";

type RunningState = "checking" | "following" | "awaiting-seed" | "awaiting-snapshot" | "outvoted" | "loading";

const TRANSITIONS: Readonly<Record<RunningState, readonly RunningState[]>> = {
  checking: ["following"],
  following: ["loading", "awaiting-seed", "awaiting-snapshot", "outvoted"],
  "awaiting-snapshot": ["loading", "following", "outvoted"],
  "awaiting-seed": ["loading", "following", "outvoted"],
  outvoted: ["loading"],
  loading: ["following", "outvoted"],
};

/** The feeder turns the error into the halt of its replica. */
export function must(holds: boolean, sentence: string): asserts holds {
  if (!holds)
    throw new Error(`Quorate has broken its invariant that ${sentence}. Report this bug, and start the replica again`);
}

export class ReplicaState {
  readonly #ended: AbortSignal;
  #running: RunningState = "checking";
  /** Since the last transition. */
  #checkedPosition: string | null = null;

  constructor(ended: AbortSignal) {
    this.#ended = ended;
  }

  get current(): RunningState | "halted" | "closed" {
    if (!this.#ended.aborted) return this.#running;
    return hasCode(this.#ended.reason, "CLOSED") ? "closed" : "halted";
  }

  /** Whether the store stands at an entry of the log, so that its digest or its snapshot may be taken. */
  get isOnLog(): boolean {
    return this.current === "following" || this.current === "awaiting-seed" || this.current === "awaiting-snapshot";
  }

  /** Throws the reason of the end, if the replica has ended. */
  enter(next: RunningState): void {
    this.#ended.throwIfAborted();
    must(TRANSITIONS[this.#running].includes(next), `a replica cannot go from ${this.#running} to ${next}`);
    this.#running = next;
    this.#checkedPosition = null;
  }

  noteChecked(position: string): void {
    this.#checkedPosition = position;
  }

  assertMayApply(): void {
    must(this.current === "following", "a store applies only while its replica follows the log");
  }

  assertMayOverwrite(position: string): void {
    must(this.current === "loading", "a store loads only while its replica is loading");
    must(this.#checkedPosition === position, "a store loads only after the check of its position");
  }
}
