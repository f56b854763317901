/**
 * Wraps the clocks and random sources of Node for good, so that a reducer cannot make replicas differ through them (see
 * `guardCall`). Outside of a reducer, each wrapper only calls the function that it has replaced.
 */
import nodeCrypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { findGuardedClock, guards, noteRandomness, replaceClockOfIntl, TEMPORAL_CLOCKS } from "@quorate/base";

type Source = (this: unknown, ...values: unknown[]) => unknown;

/** Each wrapper has this property of its own. */
const WRAPPED = Symbol.for("quorate.wrapped");
interface Wrapped {
  readonly original: Source;
  readonly guards: object;
}

const RANDOM_FUNCTIONS = [
  "randomBytes",
  "randomFill",
  "randomFillSync",
  "randomInt",
  "randomUUID",
  "randomUUIDv7",
  "generateKeySync",
  "generateKeyPairSync",
  "generatePrimeSync",
];
/** The sizes of the buffers in which libraries such as nanoid and uuid keep random bytes for later calls. */
const POOL_BYTES_MIN = 128;
const POOL_BYTES_MAX = 128 << 10;
const FILLS = ["crypto.getRandomValues", "crypto.randomFillSync"];

let hasGuardedIntl = false;

/** Call it before the modules of the application are loaded, and again if a test may have replaced a wrapper. */
export function guardSources(): void {
  const temporalNow = (globalThis as { Temporal?: { Now: object } }).Temporal?.Now;
  const wrapped = [
    wrap(Date, "Date", "now"),
    wrap(performance, "performance", "now"),
    wrap(process.hrtime, "process.hrtime", "bigint"),
    wrap(process, "process", "hrtime"),
    wrap(process, "process", "uptime"),
    wrap(Math, "Math", "random"),
    // `getRandomValues` of node:crypto calls this one.
    wrap(globalThis.crypto, "crypto", "getRandomValues"),
    wrap(globalThis.crypto, "crypto", "randomUUID"),
    ...RANDOM_FUNCTIONS.map((key) => wrap(nodeCrypto, "crypto", key)),
    ...TEMPORAL_CLOCKS.map((key) => wrap(temporalNow, "Temporal.Now", key)),
  ];
  if (wrapped.includes(true)) syncBuiltinESMExports();
  if (!hasGuardedIntl) replaceClockOfIntl(() => (guards.time === null ? undefined : Date.now()));
  hasGuardedIntl = true;
}

/** Returns whether it has replaced the function. */
function wrap(object: object | undefined, objectName: string, key: string): boolean {
  let owner = object ?? null;
  while (owner !== null && !Object.hasOwn(owner, key)) owner = Object.getPrototypeOf(owner) as object | null;
  const found: unknown = owner === null ? undefined : Object.getOwnPropertyDescriptor(owner, key)!.value;
  if (typeof found !== "function") return false;
  const earlier = Object.getOwnPropertyDescriptor(found, WRAPPED)?.value as Wrapped | undefined;
  if (earlier?.guards === guards) return false;
  // Jest gives each test file new globals, but the same node:crypto. A chain of wrappers would keep them all in memory.
  const original = earlier?.original ?? (found as Source);
  const name = `${objectName}.${key}`;
  const clock = findGuardedClock(name) as Source | undefined;
  const wrapper = clock === undefined ? guardRandom(original, name) : guardClock(original, clock);
  // It inherits the members of a mock, and `hrtime.bigint`.
  Object.defineProperties(Object.setPrototypeOf(wrapper, original), {
    name: { value: original.name },
    length: { value: original.length },
    [WRAPPED]: { value: { original, guards } satisfies Wrapped },
  });
  return Reflect.defineProperty(owner!, key, { value: wrapper });
}

function guardClock(original: Source, standIn: Source): Source {
  return function (...values) {
    return Reflect.apply(guards.time === null ? original : standIn, this, values);
  };
}

function guardRandom(original: Source, name: string): Source {
  const fills = FILLS.includes(name);
  return function (...values) {
    if (guards.time !== null) noteRandomness(`${name}()`);
    if (fills) watchPool(values[0]);
    return Reflect.apply(original, this, values);
  };
}

/**
 * A library with a pool seldom calls a random source, and at other moments on each replica. But for each value, it reads
 * the length of its pool, to see whether enough is left.
 */
function watchPool(buffer: unknown): void {
  if (!ArrayBuffer.isView(buffer) || Object.hasOwn(buffer, "length")) return;
  if (buffer.byteLength >= POOL_BYTES_MIN && buffer.byteLength <= POOL_BYTES_MAX)
    Reflect.defineProperty(buffer, "length", { get: readPoolLength, configurable: true });
}

function readPoolLength(this: object): unknown {
  noteRandomness("random bytes that a library such as nanoid or uuid had in stock");
  return Reflect.get(Object.getPrototypeOf(this) as object, "length", this);
}
