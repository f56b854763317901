import type { Composite } from "@quorate/machine";
import type { LogLimits } from "../limits.ts";
import type { Reading } from "../store/reading.ts";
import type { ReplicaContext } from "./context/replica-context.ts";
import type { ReplicaParts } from "./replica-parts.ts";

/** Lets other parts of a node look at the applied state of a leader between its turns, without copying or encoding it. */
export class Inspector {
  readonly #context: ReplicaContext;
  readonly #parts: ReplicaParts;
  readonly #isServing: () => boolean;
  readonly #onReady: () => void;
  #reading: Reading | null = null;

  /** @param onReady - called once the blocks that `attempt` has missed are there. */
  constructor(context: ReplicaContext, parts: ReplicaParts, isServing: () => boolean, onReady: () => void) {
    this.#context = context;
    this.#parts = parts;
    this.#isServing = isServing;
    this.#onReady = onReady;
  }

  /** Null unless the replica takes commands. */
  get composite(): Composite | null {
    return this.#parts.batcher.openBallot !== 0 && this.#isServing() ? this.#parts.applier.composite : null;
  }

  /** No batch that this leader proposes from now on has an earlier log time. */
  get logTimeMs(): number {
    return this.#parts.batcher.stampMs(this.#context.clock.nowMs());
  }

  get limits(): LogLimits {
    return this.#context.limits;
  }

  /** No member refuses a command of this size. */
  get commandBytesMax(): number {
    return this.#context.directory.commandBytesLowest;
  }

  /** Runs `work`, which may read rows, and must catch `ROWS_MISSING`. Does nothing while blocks are on their way. */
  attempt(work: () => void): void {
    const { store, callbacks } = this.#context;
    if (!store.isCold) return work();
    const reading = (this.#reading ??= store.createReading(() => callbacks.add(this.#onReady, null, undefined)));
    if (reading.isWaiting) return;
    store.attempt(reading, work);
    if (!reading.isWaiting) this.#reading = null;
  }
}
