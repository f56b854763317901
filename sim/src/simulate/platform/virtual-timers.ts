/** The timers of Node, on the clock of a simulated process. */
import { AsyncResource } from "node:async_hooks";
import { limitCall } from "@quorate/client";
import type { PlatformFunction } from "../../world/traps.ts";
import { type EventLoop, Reference } from "./event-loop.ts";

/** Node runs a timer with a longer delay after one millisecond. */
export const DELAY_MS_MAX: number = 2 ** 31 - 1;
/** A turn of the event loop takes some time, or a loop that only yields would stop the clock. */
export const TURN_MS = 0.05;

type Callback = (...values: unknown[]) => void;

interface WaitOptions {
  readonly signal?: AbortSignal;
  readonly ref?: boolean;
}

class VirtualTimer extends Reference {
  readonly #start: () => () => void;
  readonly #register: (timer: VirtualTimer) => number;
  #cancel: () => void;
  #id = 0;
  #isClosed = false;

  constructor(loop: EventLoop, ms: number, run: () => void, register: (timer: VirtualTimer) => number) {
    super(loop);
    this.#start = () => loop.after(ms, run, this);
    this.#register = register;
    this.#cancel = this.#start();
  }

  refresh(): this {
    this.#cancel();
    if (!this.#isClosed) this.#cancel = this.#start();
    return this;
  }

  close(): this {
    this.#isClosed = true;
    return this.refresh();
  }

  [Symbol.toPrimitive](): number {
    return (this.#id ||= this.#register(this));
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Returns the timers by the names of their traps. */
export function virtualTimers(loop: EventLoop): Record<string, PlatformFunction> {
  const numbered: VirtualTimer[] = [];
  const start = (ms: number, run: () => void): VirtualTimer => {
    const resource = new AsyncResource("VirtualTimer");
    return new VirtualTimer(
      loop,
      ms,
      () => resource.runInAsyncScope(run),
      (timer) => numbered.push(timer),
    );
  };
  const clear = (given: unknown): void => {
    const timer = typeof given === "object" ? (given as Partial<VirtualTimer> | null) : numbered[Number(given) - 1];
    timer?.close?.();
  };
  const withCallbacks = {
    setTimeout: (run: Callback, ms?: number, ...values: unknown[]) => start(delayOf(ms), () => run(...values)),
    setImmediate: (run: Callback, ...values: unknown[]) => start(TURN_MS, () => run(...values)),
    setInterval(run: Callback, ms?: number, ...values: unknown[]) {
      const timer = start(delayOf(ms), () => {
        timer.refresh();
        run(...values);
      });
      return timer;
    },
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
  };
  return {
    ...withCallbacks,
    ...Object.fromEntries(Object.entries(withCallbacks).map(([name, each]) => [`timers.${name}`, each])),
    "timers/promises.setTimeout": (ms?: number, value?: unknown, options?: WaitOptions) =>
      wait(loop, delayOf(ms), value, options),
    "timers/promises.setImmediate": (value?: unknown, options?: WaitOptions) => wait(loop, TURN_MS, value, options),
    async *"timers/promises.setInterval"(ms?: number, value?: unknown, options?: WaitOptions) {
      for (;;) yield await wait(loop, delayOf(ms), value, options);
    },
    "scheduler.wait": (ms?: number, options?: WaitOptions) => wait(loop, delayOf(ms), undefined, options),
    "scheduler.yield": () => wait(loop, TURN_MS, undefined),
    "AbortSignal.timeout"(ms: number) {
      const controller = new AbortController();
      start(ms, () =>
        controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError")),
      ).unref();
      return controller.signal;
    },
  };
}

function delayOf(ms: number = 1): number {
  return ms >= 1 && ms <= DELAY_MS_MAX ? Number(ms) : 1;
}

function wait(loop: EventLoop, ms: number, value: unknown, { signal, ref = true }: WaitOptions = {}): Promise<unknown> {
  const reference = ref ? new Reference(loop) : new Reference(loop).unref();
  return new Promise((resolve, reject) => {
    limitCall({ after: (delayMs, run) => loop.after(delayMs, run, reference) }, ms, signal, (code) => {
      if (code === "DEADLINE") return resolve(value);
      const error = new Error("The operation was aborted", { cause: signal?.reason });
      reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
    });
  });
}
