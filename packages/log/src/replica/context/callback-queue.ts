import type { QuorateError } from "@quorate/base";
import type { Done } from "../../disk/disk.ts";

/**
 * Collects callbacks and runs them at the end of the host's turn. All `done` callbacks of a replica
 * go through this queue. So none runs inside the call that caused it, and all replies of a turn are
 * sent together.
 */
export class CallbackQueue {
  readonly #wake: () => void;
  /**
   * The callbacks and their arguments. Three parallel arrays cost less than one object for each
   * callback.
   */
  #callbacks: Done<unknown>[] = [];
  #errors: (QuorateError | null)[] = [];
  #values: unknown[] = [];
  /** Whether `flush` follows without another turn. */
  isInTurn = false;

  /** @param wake - makes sure that the host runs another turn soon. */
  constructor(wake: () => void) {
    this.#wake = wake;
  }

  add<T>(done: Done<T>, error: QuorateError | null, value: T): void {
    if (this.#callbacks.length === 0 && !this.isInTurn) this.#wake();
    this.#callbacks.push(done as Done<unknown>);
    this.#errors.push(error);
    this.#values.push(value);
  }

  /** Queues `done` with an error. */
  refuse<T>(done: Done<T>, error: QuorateError): void {
    this.add(done, error, undefined as T);
  }

  /**
   * Runs the queued callbacks. If one of them queues another callback, that one runs in the next
   * turn.
   */
  flush(): void {
    this.isInTurn = false;
    if (this.#callbacks.length === 0) return;
    const callbacks = this.#callbacks;
    const errors = this.#errors;
    const values = this.#values;
    this.#callbacks = [];
    this.#errors = [];
    this.#values = [];
    for (let index = 0; index < callbacks.length; index++) callbacks[index]!(errors[index]!, values[index]);
    if (this.#callbacks.length > 0) this.#wake();
  }
}
