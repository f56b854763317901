import { QuorateError } from "@quorate/base";
import type { Composite } from "@quorate/machine";
import type { CommandHistory } from "./apply/command-history.ts";
import type { ReplicaContext } from "./context/replica-context.ts";
import type { ReplicaParts } from "./replica-parts.ts";
import { roleOf } from "./replica-status.ts";
import { findStateHolder } from "./stops/disputed-state.ts";

/** Gives code in the same process the state of a replica, whenever that is the state after a whole entry. */
export class AppliedState {
  readonly #context: ReplicaContext;
  readonly #parts: ReplicaParts;
  readonly #listeners = new Set<() => void>();
  #failure: QuorateError | null = null;

  constructor(context: ReplicaContext, parts: ReplicaParts) {
    this.#context = context;
    this.#parts = parts;
  }

  get hasListeners(): boolean {
    return this.#listeners.size > 0;
  }

  /** Only the main group has one. */
  get history(): CommandHistory | null {
    return this.#parts.applier.history;
  }

  /** See `findStateHolder`. */
  findHolder(): number {
    return findStateHolder(this.#context, this.#parts);
  }

  /**
   * Returns the state, or why it must not be read. Do not keep it: a snapshot or a rebuild replaces it.
   *
   * @param shownMachine - the machine whose state the application will see (stop rule 10).
   */
  find(shownMachine: string = ""): Composite | QuorateError {
    const { repair, health, rounds, applier } = this.#parts;
    const stop = this.#failure ?? repair.halt;
    if (stop !== null) return stop;
    if (rounds.isApplying) return this.#unreadable("is applying a command. Read it outside of reducers and callbacks");
    if (!health.isIntact) return this.#unreadable("is repairing its state. Try again, or ask another node");
    if (roleOf(this.#context, this.#parts) === "removed")
      return this.#unreadable("is not a member of its cluster. Add it, or ask another node");
    return this.#parts.replayCheck.beforeRead(shownMachine) ?? applier.composite;
  }

  /** Calls `listener` after the next turn, and after each one that may have changed the state or the result of `find`. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    this.notify();
    // The replica asks its leader to report each chosen slot at once.
    this.#context.wake();
    return () => void this.#listeners.delete(listener);
  }

  notify(): void {
    if (this.hasListeners) this.#context.callbacks.add(this.#callListeners, null, undefined);
  }

  end(failure: QuorateError): void {
    this.#failure = failure;
    this.notify();
  }

  readonly #callListeners = (): void => {
    // Without the copy, a listener that adds another one could keep this loop running.
    for (const listener of [...this.#listeners]) if (this.#listeners.has(listener)) listener();
  };

  #unreadable(why: string): QuorateError {
    const { node } = this.#context;
    const message = `the local state cannot be read, because node ${node} ${why}`;
    return new QuorateError("TOO_STALE", message, { outcome: "not-applied", detail: { node } });
  }
}
