/** A method may run more than once, so it gets no I/O (deploy rule 22). This is against mistakes, and no sandbox. */
import { format } from "node:util";
import { ambient } from "@quorate/app";
import { findOwner, type Method, replaceClockOfIntl, SOURCES } from "@quorate/base";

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
  const { structuredClone: clone } = globalThis;
  const plain = (value: unknown): unknown => (shared.snapshotOf === undefined ? value : shared.snapshotOf(value));
  const print = (...values: unknown[]): void => world.log(format(...values.map(plain)));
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
  const sources = replaceSources(now, chance);
  const replacements = {
    ...Object.fromEntries(Object.entries(FORBIDDEN).map(([name, instead]) => [name, forbid(name, instead)])),
    Date: dateOf(now),
    ...sources,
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

/** Replaces the sources that rooms have. Returns `performance` and `crypto`, which have no other members. */
function replaceSources(
  now: () => number,
  chance: (name: string, draw: Method) => Method,
): Readonly<Record<string, object>> {
  const [realNow, realPerformance, realRandom] = [Date.now, performance, Math.random];
  // Node loads its `crypto` at the first use.
  const cryptoProperty = Object.getOwnPropertyDescriptor(globalThis, "crypto")!;
  const realCrypto = (): Record<string, Method> =>
    (cryptoProperty.get?.call(globalThis) ?? cryptoProperty.value) as Record<string, Method>;
  // A stored bundle must go on loading, even if its `state` reads Temporal or Intl.
  const derivedNow = (): number => (ambient().guardsAllClocks === true ? now() : realNow());
  replaceClockOfIntl(derivedNow);
  const readElapsedMs = chance("the clock", () => realPerformance.now());
  const created: Record<string, object> = { performance: {}, crypto: {} };
  for (const source of SOURCES.filter(({ isInRooms }) => isInRooms)) {
    const { owner, key, show, isGetter } = source;
    const time = {
      get dateMs(): number {
        return owner === "Date" ? now() : derivedNow();
      },
      get logTimeMs(): number {
        return readElapsedMs() as number;
      },
    };
    let value: Method;
    if (show !== undefined) value = (...values) => show(time, values as never[]);
    else if (owner === "Math") value = chance("Math.random()", realRandom);
    else value = chance("random numbers", (...values) => realCrypto()[key]!(...values));
    const target = created[owner] ?? findOwner(source);
    if (target === undefined) continue;
    if (isGetter === true) Object.defineProperty(target, key, { get: value });
    else Reflect.set(target, key, value);
  }
  return created;
}

function dateOf(now: () => number): DateConstructor {
  const date: DateConstructor = new Proxy(Date, {
    apply: (Real) => String(new Real(now())),
    construct: (Real, input, kind) =>
      Reflect.construct(Real, input.length === 0 ? [now()] : input, kind === date ? Real : kind) as Date,
  });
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
