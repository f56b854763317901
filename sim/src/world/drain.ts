/**
 * Node's `process.nextTick`. If a promise callback calls it, `then` runs after all pending promise
 * callbacks, before the event loop continues.
 */
type NextTick = (then: () => void) => void;

/**
 * Number of microtasks to wait for on platforms without `nextTick`. It exceeds the longest chain of
 * promises that one settled promise triggers in the clients.
 */
const MICROTASK_COUNT = 48;

/** The part of `node:v8` that reports what happens to promises. */
interface V8 {
  readonly promiseHooks?: { createHook(hooks: { init(): void; settled(): void }): () => void };
}

const globals = globalThis as unknown as {
  readonly process?: { readonly nextTick?: NextTick; getBuiltinModule?(name: "node:v8"): V8 | undefined };
};
const nextTick = globals.process?.nextTick;

/**
 * Runs all callbacks of settled promises, and those that they trigger, without returning to the
 * platform's event loop.
 */
export const drain: () => Promise<void> =
  nextTick === undefined ? waitMicrotasks : () => new Promise((resolve) => nextTick(resolve));

async function waitMicrotasks(): Promise<void> {
  const settled = Promise.resolve();
  for (let hop = 0; hop < MICROTASK_COUNT; hop++) await settled;
}

/**
 * Notices whether a step has created or settled a promise. Its callbacks must then run before the next
 * step, while their process still lives. Most steps touch no promise, and need no {@link drain}.
 */
export class PromiseWatch {
  readonly stop: () => void;
  #hasSeen = false;
  /** Whether the platform reports promises. If not, every step counts as if it had touched one. */
  readonly #isReported: boolean;

  constructor() {
    const see = (): void => {
      this.#hasSeen = true;
    };
    const hooks = globals.process?.getBuiltinModule?.("node:v8")?.promiseHooks;
    this.stop = hooks?.createHook({ init: see, settled: see }) ?? ((): void => undefined);
    void Promise.resolve();
    this.#isReported = this.#hasSeen;
  }

  get mayHaveCallbacks(): boolean {
    return this.#hasSeen || !this.#isReported;
  }

  /** Must be called after each {@link drain}. */
  reset(): void {
    this.#hasSeen = false;
  }
}
