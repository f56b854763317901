/**
 * Makes the clocks and random sources of the platform safe within a function of a machine, which runs on every replica.
 *
 * - A clock shows the time of the log's entry. It cannot fail instead: a logger reads it, perhaps on one replica only.
 * - A random source works, but the call fails once the function has ended. So a `catch` cannot hide the failure, and no
 *   library is interrupted halfway. Seeded numbers would be predictable, and a library could keep them for later.
 *   Only in a hand-written machine does it throw at once.
 * - The time zone is UTC and the locale is en-US, if the log has the rule `fixesSurroundings`.
 *
 * This file replaces `Date` and `structuredClone` for the time of a call or a batch, so it also works on top of fake timers. Libraries
 * store the other functions, so the server and the simulator wrap those for good (`surroundings/sources.ts`).
 */
import { type EntryTime, guards, noteMistake } from "./guards.ts";
import { ignoreRejectionsIn } from "./value/stray-promises.ts";
import { withoutViews } from "./value/views.ts";

/** The clocks stand still, so a loop that waits for one would never end. */
const CLOCK_READS_MAX = 1_000_000;
const MISTAKE = /* @__PURE__ */ Symbol.for("quorate.mistake");

const platform = globalThis as unknown as {
  Date: DateConstructor;
  structuredClone: ((value: unknown, options?: unknown) => unknown) | undefined;
};

/** The `Date` that the last call has found. */
let plainDate: unknown = null;
/** Its replacement; null if the platform is frozen. */
let guardedDate: DateConstructor | null = null;
let plainClone: typeof platform.structuredClone;

/**
 * Returns the result of `run`, which calls the user's function `name`.
 *
 * @throws TypeError if a guard has noted a mistake, whatever the function has returned or thrown.
 */
export function guardCall<T>(name: string, time: EntryTime, run: () => T): T {
  if (guards.time !== null) return run();
  if (guards.platform === "plain") return shareReplacements(() => guardCall(name, time, run));
  if (guards.platform === "shared") replacePlatform();
  guards.mistake = "";
  guards.clockReadsMax = guards.clockReads + CLOCK_READS_MAX;
  const { isUniform } = guards;
  let returned: T | undefined;
  try {
    guards.time = time;
    guards.isUniform = time.isUniform;
    returned = run();
  } catch (error) {
    if (guards.mistake === "") throw error;
  } finally {
    guards.time = null;
    guards.isUniform = isUniform;
  }
  if (guards.mistake === "") return returned as T;
  ignoreRejectionsIn(returned);
  throw mistakeOfReducer(`"${name}" ${guards.mistake}`);
}

/** Calls `run` in the zone and locale of the steps, but with the real clocks and random sources. */
export function runUniformly<T>(run: () => T): T {
  if (guards.isUniform === true) return run();
  if (guards.platform === "plain") return shareReplacements(() => runUniformly(run));
  if (guards.platform === "shared") replacePlatform();
  try {
    guards.isUniform = true;
    return run();
  } finally {
    guards.isUniform = false;
  }
}

/** Lets all guarded calls within `run` share one replacement of the globals, which costs more than a small command. */
export function shareReplacements<T>(run: () => T): T {
  if (guards.platform !== "plain") return run();
  const { Date: date, structuredClone: clone } = platform;
  const { constructor } = date.prototype;
  guards.platform = "shared";
  try {
    return run();
  } finally {
    // The stack may be exhausted, so this calls nothing.
    guards.platform = "plain";
    if (platform.structuredClone !== clone) platform.structuredClone = clone;
    if (platform.Date !== date) {
      platform.Date = date;
      date.prototype.constructor = constructor;
    }
  }
}

function replacePlatform(): void {
  const { Date: date, structuredClone: clone } = platform;
  if (date !== plainDate) {
    guardedDate = Object.isFrozen(date.prototype) ? null : guardDate(date);
    plainDate = date;
  }
  plainClone = clone;
  if (clone !== undefined) platform.structuredClone = cloneWithoutViews;
  // Libraries recognize a date by the identity of its constructor.
  if (guardedDate !== null) platform.Date = date.prototype.constructor = guardedDate;
  guards.platform = "replaced";
}

/**
 * Replaces `Date` for good, so that a module cannot store or extend the unguarded one. Only for a process that has not
 * loaded the application yet: its libraries may recognize a date by the identity of the constructor.
 */
export function keepDateGuarded(): void {
  const date = platform.Date;
  if (date === guardedDate || Object.isFrozen(date.prototype)) return;
  plainDate = guardedDate = platform.Date = date.prototype.constructor = guardDate(date, true);
}

/** Returns an error that tests report, although a reducer may throw at will. */
export function mistakeOfReducer(message: string): TypeError {
  return Object.defineProperty(new TypeError(message), MISTAKE, { value: true });
}

export function isMistakeOfReducer(error: unknown): error is TypeError {
  return error instanceof TypeError && MISTAKE in error;
}

/** Fails the present guarded call, if there is one, once its function has ended. */
export function noteRandomness(source: string): void {
  noteMistake(
    `used ${source}, which gives each replica another value. Draw the value in the client and pass it in the command, or make an id from at.revision.`,
  );
  if (guards.time?.changesInPlace === true) throw new TypeError(guards.mistake);
}

/** Returns what the clocks show in the present guarded call. */
export function readTime(): EntryTime {
  if (++guards.clockReads <= guards.clockReadsMax) return guards.time!;
  noteMistake(
    `read the clock more than ${CLOCK_READS_MAX} times. The clock stands still within a step, so read it once, and use a timer to wait.`,
  );
  throw new TypeError(guards.mistake);
}

/**
 * A module that is loaded within a call may keep this constructor, so it also works outside of calls.
 *
 * @param isLasting - leaves `now` to its wrapper, so that a library can wrap it once more.
 */
function guardDate(plain: DateConstructor, isLasting: boolean = false): DateConstructor {
  const now = (): number => (guards.time === null ? plain.now() : readTime().dateMs);
  const guarded: DateConstructor = new Proxy(plain, {
    get: (target, key) => (key === "now" && !isLasting ? now : (Reflect.get(target, key) as unknown)),
    apply: () => String(new plain(now())),
    construct(target, values, kind) {
      const given = values.length === 0 ? [now()] : values;
      const inUtc = guards.isUniform === true ? guards.toUtcArguments?.(given) : undefined;
      return Reflect.construct(target, inUtc ?? given, kind === guarded ? target : kind) as object;
    },
  });
  return guarded;
}

/** The platform cannot clone a proxy. */
function cloneWithoutViews(value: unknown, options?: unknown): unknown {
  const clone = plainClone!;
  return clone(withoutViews(value), options);
}
