/** The timers of Node, on the clock of a simulated process. Wrong arguments go to the real function, which refuses them. */
import { AsyncResource } from "node:async_hooks";
import { addAbortListener } from "node:events";
import timersPromises from "node:timers/promises";
import type { PlatformFunction } from "../../world/traps.ts";
import { outsideOfRun } from "./context.ts";
import { type EventLoop, Reference } from "./event-loop.ts";
import { realTimers } from "./real-process.ts";

/** Node runs a timer with a longer delay after one millisecond. */
export const DELAY_MS_MAX: number = 2 ** 31 - 1;
/** A turn of the event loop takes some time, or a loop that only yields would stop the clock. */
export const TURN_MS = 0.05;

const UINT32_MAX = 2 ** 32 - 1;
const realPromises = { ...timersPromises };
const realSignalTimeout = AbortSignal.timeout.bind(AbortSignal);

type Callback = (...values: unknown[]) => void;

interface WaitOptions {
  readonly signal?: AbortSignal;
  readonly ref?: boolean;
}

/** Libraries read the fields with an underscore, which Node's timers have. */
class Timeout extends Reference {
  _idleTimeout: number;
  readonly _repeat: number | null;
  _destroyed = false;
  readonly #loop: EventLoop;
  readonly #fire: () => void;
  readonly #register: (timer: Timeout) => number;
  #cancel: (() => void) | null = null;
  #id = 0;

  constructor(loop: EventLoop, ms: number, repeats: boolean, run: () => void, register: (timer: Timeout) => number) {
    super(loop);
    const resource = new AsyncResource("VirtualTimer");
    this._idleTimeout = ms;
    this._repeat = repeats ? ms : null;
    this.#loop = loop;
    this.#register = register;
    this.#fire = () => {
      this.#cancel = null;
      if (repeats) this.refresh();
      resource.runInAsyncScope(run);
      this._destroyed = this.#cancel === null;
    };
    this.refresh();
  }

  refresh(): this {
    if (this._idleTimeout < 0) return this;
    this.#cancel?.();
    this._destroyed = false;
    this.#cancel = this.#loop.after(Math.trunc(this._idleTimeout), this.#fire, this);
    return this;
  }

  close(): this {
    this.#cancel?.();
    this.#cancel = null;
    this._idleTimeout = -1;
    this._destroyed = true;
    return this;
  }

  [Symbol.toPrimitive](): number {
    return (this.#id ||= this.#register(this));
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

class Immediate extends Reference {
  readonly #cancel: () => void;

  constructor(loop: EventLoop, run: () => void) {
    super(loop);
    const resource = new AsyncResource("VirtualTimer");
    this.#cancel = loop.after(TURN_MS, () => resource.runInAsyncScope(run, this.unref()), this);
  }

  [Symbol.dispose](): void {
    this.#cancel();
    this.unref();
  }
}

/** Returns the timers by the names of their traps. */
export function virtualTimers(loop: EventLoop): Record<string, PlatformFunction> {
  const numbered: Timeout[] = [];
  const register = (timer: Timeout): number => numbered.push(timer);
  const start = (repeats: boolean, run: Callback, ms?: unknown, ...values: unknown[]): Timeout => {
    if (typeof run !== "function") realTimers.setTimeout(run);
    const timer: Timeout = new Timeout(loop, delayOf(ms), repeats, () => run.apply(timer, values), register);
    return timer;
  };
  const clear = (given: unknown): void => {
    const timer = typeof given === "number" || typeof given === "string" ? numbered[Number(given) - 1] : given;
    if (timer instanceof Timeout) timer.close();
    // A function that was stored before the simulator was loaded returns a real timer.
    else outsideOfRun(() => realTimers.clearTimeout(timer as NodeJS.Timeout));
  };
  const withCallbacks = {
    setTimeout: start.bind(null, false),
    setInterval: start.bind(null, true),
    setImmediate(run: Callback, ...values: unknown[]) {
      if (typeof run !== "function") realTimers.setImmediate(run);
      const immediate: Immediate = new Immediate(loop, () => run.apply(immediate, values));
      return immediate;
    },
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate(given: unknown) {
      if (given instanceof Immediate) given[Symbol.dispose]();
      else outsideOfRun(() => realTimers.clearImmediate(given as NodeJS.Immediate));
    },
  };
  return {
    ...withCallbacks,
    ...Object.fromEntries(Object.entries(withCallbacks).map(([name, each]) => [`timers.${name}`, each])),
    ...promisedTimers(withCallbacks),
    "AbortSignal.timeout"(ms: number) {
      if (!Number.isInteger(ms) || ms < 0 || ms > UINT32_MAX) return outsideOfRun(() => realSignalTimeout(ms));
      const controller = new AbortController();
      const abort = (): void =>
        controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
      start(false, abort, ms).unref();
      return controller.signal;
    },
  };
}

interface TimersWithCallbacks {
  setTimeout(run: Callback, ms?: number): Timeout;
  setInterval(run: Callback, ms?: number): Timeout;
  setImmediate(run: Callback): Immediate;
}

function promisedTimers(timers: TimersWithCallbacks): Record<string, PlatformFunction> {
  const setTimeout = (ms?: number, value?: unknown, options: WaitOptions = {}): Promise<unknown> =>
    areValid(ms, options)
      ? wait((done) => timers.setTimeout(done, ms), value, options)
      : outsideOfRun(() => realPromises.setTimeout(ms, value, options));
  const setImmediate = (value?: unknown, options: WaitOptions = {}): Promise<unknown> =>
    areValid(undefined, options)
      ? wait((done) => timers.setImmediate(done), value, options)
      : outsideOfRun(() => realPromises.setImmediate(value, options));
  return {
    "timers/promises.setTimeout": setTimeout,
    "timers/promises.setImmediate": setImmediate,
    "timers/promises.setInterval": (ms?: number, value?: unknown, options: WaitOptions = {}) =>
      areValid(ms, options)
        ? repeat((tick) => timers.setInterval(tick, ms), value, options)
        : outsideOfRun(() => realPromises.setInterval(ms, value, options)),
    "scheduler.wait": (ms?: number, options?: WaitOptions) => setTimeout(ms, undefined, options),
    "scheduler.yield": () => setImmediate(),
  };
}

function delayOf(given: unknown = 1): number {
  const ms = (given as number) * 1;
  if (ms > DELAY_MS_MAX)
    process.emitWarning(
      `${ms} does not fit into a 32-bit signed integer.\nTimeout duration was set to 1.`,
      "TimeoutOverflowWarning",
    );
  return ms >= 1 && ms <= DELAY_MS_MAX ? ms : 1;
}

function areValid(ms: unknown, options: WaitOptions | null): boolean {
  if (typeof options !== "object" || options === null || Array.isArray(options)) return false;
  const { signal, ref = true } = options;
  const hasValidSignal = signal === undefined || (typeof signal === "object" && signal !== null && "aborted" in signal);
  return (ms === undefined || typeof ms === "number") && hasValidSignal && typeof ref === "boolean";
}

function wait(
  start: (done: () => void) => Timeout | Immediate,
  value: unknown,
  options: WaitOptions,
): Promise<unknown> {
  const { signal, ref = true } = options;
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) return reject(createAbortError(signal));
    const timer = start(() => {
      listening?.[Symbol.dispose]();
      resolve(value);
    });
    const abort = (): void => {
      timer[Symbol.dispose]();
      reject(createAbortError(signal!));
    };
    const listening = signal && addAbortListener(signal, abort);
    if (!ref) timer.unref();
  });
}

/** The interval goes on while its consumer is busy, and the ticks that it has missed follow at once. */
async function* repeat(start: (tick: () => void) => Timeout, value: unknown, options: WaitOptions): AsyncGenerator {
  const { signal, ref = true } = options;
  let ticks = 0;
  let wake: (() => void) | undefined;
  const timer = start(() => {
    ticks += 1;
    wake?.();
  });
  const abort = (): void => {
    timer.close();
    wake?.();
  };
  const listening = signal && addAbortListener(signal, abort);
  if (!ref) timer.unref();
  try {
    while (signal?.aborted !== true) {
      if (ticks === 0) await new Promise<void>((resolve) => (wake = resolve));
      for (; ticks > 0; ticks--) yield value;
    }
    throw createAbortError(signal);
  } finally {
    timer.close();
    listening?.[Symbol.dispose]();
  }
}

function createAbortError({ reason }: AbortSignal): Error {
  const error = new Error("The operation was aborted", { cause: reason });
  return Object.assign(error, { name: "AbortError", code: "ABORT_ERR" });
}
