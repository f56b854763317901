import { argument, brandClass, errorAfterWorkBegan, QuorateError, type Signature } from "@quorate/base";

const { anything, callback, options } = argument;
const FENCE_ARGUMENTS: Signature = { options: options({ highestToken: anything, persist: callback }) };
const FENCE_RUN_ARGUMENTS: Signature = { token: anything, write: callback };

/** Options of `Fence`. */
export interface FenceOptions {
  /**
   * The highest fencing token admitted so far, as `persist` stored it. The default is 0, which
   * means none.
   */
  readonly highestToken?: number;
  /**
   * Stores a new highest token durably. Runs before the first write under this token. Without this
   * function, a restart of the resource loses the highest token, and an old holder may be admitted
   * again.
   */
  readonly persist?: (token: number) => Promise<void>;
}

/**
 * Protects a resource from clients that have lost their lock. It refuses each write whose fencing
 * token is lower than the highest one seen so far. Use one fence for each lock, and pass every
 * write through it, and also every read on which a write depends. Otherwise an old holder can still
 * write between the new holder's read and write, and its update is lost.
 *
 * With a fence, a holder that lost its lock without noticing cannot overwrite the work of the next
 * holder, even if its writes arrive late. Without a fence, the resource is safe only if the clocks
 * are right and all writes arrive in time. See M. Kleppmann, "How to do distributed locking"
 * (2016), "Making the lock safe with fencing".
 */
export class Fence {
  #highest: number;
  #persisted: number;
  readonly #persist: (token: number) => Promise<void>;
  #lastWrite: Promise<unknown> = Promise.resolve();

  /** @throws QuorateError `BAD_OPTION` if the token is not an integer of 0 or more. */
  constructor(options: FenceOptions = {}) {
    argument.checkArguments("Fence", FENCE_ARGUMENTS, arguments);
    const { highestToken = 0, persist = () => Promise.resolve() } = options;
    if (!Number.isSafeInteger(highestToken) || highestToken < 0) throw badTokenError(highestToken);
    this.#highest = highestToken;
    this.#persisted = highestToken;
    this.#persist = persist;
  }

  /** The highest fencing token seen. 0 means none. */
  get highestToken(): number {
    return this.#highest;
  }

  /**
   * Runs a write or a read unless a higher token was seen. They run one at a time, so none under a
   * lower token is still running when one under a higher token starts.
   *
   * @throws QuorateError `FENCED` if a higher token was seen. Errors of `persist` and `write` are
   *   passed on. If `persist` fails, `write` does not run. Once `write` has begun, the outcome is
   *   never `not-applied`.
   */
  async run<T>(token: number, write: () => T | Promise<T>): Promise<T> {
    argument.checkArguments("fence.run", FENCE_RUN_ARGUMENTS, arguments);
    if (!Number.isSafeInteger(token) || token < 1) throw badTokenError(token);
    // Raise the highest token now, even if this write must wait for earlier ones. Writes with lower
    // tokens that are still waiting are then refused.
    this.#highest = Math.max(this.#highest, token);
    const result = this.#lastWrite.then(() => this.#admit(token, write));
    this.#lastWrite = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  }

  async #admit<T>(token: number, write: () => T | Promise<T>): Promise<T> {
    this.#refuseLower(token);
    if (token > this.#persisted) {
      await this.#persist(token);
      this.#persisted = token;
      this.#refuseLower(token);
    }
    try {
      return await write();
    } catch (error) {
      throw errorAfterWorkBegan(error);
    }
  }

  #refuseLower(token: number): void {
    if (token >= this.#highest) return;
    throw new QuorateError(
      "FENCED",
      `A write under fencing token ${token} was refused: ${this.#highest} was seen. Somebody else holds the lock now; stop.`,
      { outcome: "not-applied", detail: { token, highestToken: this.#highest } },
    );
  }

  static {
    brandClass(this, "Fence");
  }
}

function badTokenError(token: number): QuorateError {
  return new QuorateError("BAD_OPTION", `A fencing token is an integer of 1 or more, not ${token}.`, {
    outcome: "not-applied",
    detail: {
      token,
    },
  });
}
