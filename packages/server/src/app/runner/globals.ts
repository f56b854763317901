/** A method may run more than once, so it gets no I/O (deploy rule 22). This is against mistakes, and no sandbox. */
import { format } from "node:util";
import { ambient } from "@quorate/app";
import { createTemporalClock, replaceClockOfIntl, TEMPORAL_CLOCKS } from "@quorate/base";

/** What the globals need from the runner. */
export interface World {
  dateMs(): number;
  /** Called for each use of the clock or of random numbers. */
  noteChance(): void;
  log(text: string): void;
  warn(text: string): void;
  /** Whether the application's own code, and no library, has called the function that asks. */
  isOwnCaller(stack: string): boolean;
}

const [TIMER, JOB] = ["use c.setTimer", "add a job for such work"];
const FORBIDDEN = {
  setTimeout: TIMER,
  setInterval: TIMER,
  setImmediate: TIMER,
  queueMicrotask: TIMER,
  fetch: JOB,
  WebSocket: JOB,
};

export function replaceGlobals(world: World): void {
  const shared = ambient();
  shared.warn = (text) => world.warn(text);
  const chance =
    <Input extends unknown[], Result>(name: string, draw: (...input: Input) => Result) =>
    (...input: Input): Result => {
      if (shared.isRepeatable)
        throw new TypeError(
          `"state", cached functions and migrations cannot use ${name}, because they may run again at any time. Set the value in a method`,
        );
      world.noteChance();
      return draw(...input);
    };
  const { structuredClone: clone, performance: realPerformance } = globalThis;
  // Node loads its `crypto` at the first use.
  const cryptoProperty = Object.getOwnPropertyDescriptor(globalThis, "crypto")!;
  const realCrypto = (): typeof crypto =>
    (cryptoProperty.get?.call(globalThis) ?? cryptoProperty.value) as typeof crypto;
  const plain = (value: unknown): unknown => (shared.snapshotOf === undefined ? value : shared.snapshotOf(value));
  const print = (...values: unknown[]): void => world.log(format(...values.map(plain)));
  Math.random = chance("Math.random()", Math.random);
  for (const name of ["log", "info", "debug", "warn", "error", "trace"] as const) console[name] = print;
  console.dir = console.table = (value: unknown): void => print("%O", value);
  for (const name of ["freeze", "seal"] as const) {
    const lock = Object[name] as (object: object) => object;
    Object[name] = ((object: object) => {
      shared.call?.beforeFreeze(object);
      return lock(object);
    }) as never;
  }
  const now = chance("the clock", () => world.dateMs());
  // A stored bundle must go on loading, even if its `state` reads one of these.
  const realNow = Date.now;
  replaceDerivedClocks(() => (shared.guardsAllClocks === true ? now() : realNow()));
  const replacements = {
    ...Object.fromEntries(Object.entries(FORBIDDEN).map(([name, instead]) => [name, forbid(name, instead)])),
    Date: dateOf(now),
    performance: { now: chance("the clock", () => realPerformance.now()) },
    crypto: {
      randomUUID: chance("random numbers", () => realCrypto().randomUUID()),
      getRandomValues: chance("random numbers", (array: Uint8Array<ArrayBuffer>) =>
        realCrypto().getRandomValues(array),
      ),
    },
    // No proxy can be cloned, and the parts of a state are drafts.
    structuredClone: (value: unknown) => clone(plain(value)),
    process: processOf(world),
  };
  for (const [name, value] of Object.entries(replacements))
    Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
}

function forbid(name: string, instead: string): () => never {
  return function () {
    throw new TypeError(`a room cannot use ${name}: ${instead}`);
  };
}

function replaceDerivedClocks(now: () => number): void {
  const { Temporal } = globalThis as { Temporal?: { Now: Record<string, unknown> } };
  if (Temporal !== undefined) for (const name of TEMPORAL_CLOCKS) Temporal.Now[name] = createTemporalClock(name, now);
  replaceClockOfIntl(now);
}

function dateOf(now: () => number): DateConstructor {
  const date: DateConstructor = new Proxy(Date, {
    apply: (Real) => String(new Real(now())),
    construct: (Real, input, kind) =>
      Reflect.construct(Real, input.length === 0 ? [now()] : input, kind === date ? Real : kind) as Date,
  });
  Date.now = now;
  Date.prototype.constructor = date;
  return date;
}

/** Libraries may look for a setting. If the application does, it would get another value than its clients, in silence. */
function processOf(world: World): object {
  const env = new Proxy<Record<string | symbol, string>>(
    { NODE_ENV: "production", TZ: "UTC" },
    {
      get(known, name) {
        if (name in known || !world.isOwnCaller(String(new Error().stack))) return known[name];
        throw new TypeError(
          `a room cannot use process.env.${String(name)}: its runner has no settings. Use a constant`,
        );
      },
    },
  );
  const { version, versions, platform } = process;
  const exit = forbid("process.exit", "throw an error, or call refuse");
  return { env, version, versions, platform, exit, abort: exit, nextTick: forbid("process.nextTick", TIMER) };
}
