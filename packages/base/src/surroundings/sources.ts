/**
 * The one table of the platform's clocks and random sources. The guards of reducers and hand-written machines, the
 * globals of deployed rooms, and the simulator's traps are all made from it.
 */
import { createTemporalClock, TEMPORAL_CLOCKS } from "../derived-clocks.ts";
import { type EntryTime, guards } from "../guards.ts";
import { noteRandomness, readTime } from "../guarded-call.ts";
import type { Method } from "./replace-member.ts";
import { isRandomEncryption, isRandomSignature, lacksPrivateKey } from "./random-crypto.ts";

/** @param proceed - calls the platform's function with other arguments. Only `mark` and `measure` need it. */
type ShowTime = (time: EntryTime, values: readonly never[], proceed?: Proceed) => unknown;
type Proceed = (...values: unknown[]) => unknown;

interface SourceTraits {
  /** Only clocks have this. Returns what the function would return at `time`. */
  readonly show?: ShowTime;
  /** For a function that is random only with some arguments. */
  readonly isRandom?: (self: never, values: readonly never[]) => boolean;
  readonly isGetter?: true;
  /** Whether it fills the buffer in its first argument. */
  readonly fills?: true;
  /** Whether logs without the rule `fixesSurroundings` guard it too. Their steps must go on reaching the other sources. */
  readonly isInOldLogs?: true;
  /** Whether deployed rooms have it. */
  readonly isInRooms?: true;
  /** Whether the simulator traps it, and gives simulated processes a virtual or seeded one. */
  readonly isSimulated?: true;
}

export interface Source extends SourceTraits {
  /** The path of its object, from `globalThis` or from a module of Node. */
  readonly owner: string;
  readonly key: string;
  /** Such as `crypto.randomInt`. */
  readonly name: string;
}

type Pair = readonly [seconds: number, nanoseconds: number];

function listSources(): readonly Source[] {
  const everywhere = { isInOldLogs: true, isInRooms: true, isSimulated: true } as const;
  const outsideRooms = { isInOldLogs: true, isSimulated: true } as const;
  const showIdleLoop: ShowTime = ({ logTimeMs }) => ({ idle: logTimeMs, active: 0, utilization: 0 });
  const rows: readonly (readonly [owner: string, keys: readonly string[], traits: SourceTraits])[] = [
    ["Date", ["now"], { ...everywhere, show: ({ dateMs }) => dateMs }],
    ...TEMPORAL_CLOCKS.map((key) => {
      const show: ShowTime = (time, [zone]) => createTemporalClock(key, () => time.dateMs)(zone);
      return ["Temporal.Now", [key], { ...everywhere, show }] as const;
    }),
    ["performance", ["now"], { ...everywhere, show: ({ logTimeMs }) => logTimeMs }],
    ["performance", ["timeOrigin"], { isGetter: true, isInRooms: true, show: showOrigin }],
    ["performance", ["toJSON"], { show: (time) => ({ timeOrigin: showOrigin(time) }) }],
    ["performance", ["mark"], { isSimulated: true, show: showMark }],
    ["performance", ["measure"], { show: showMeasure }],
    ["performance", ["eventLoopUtilization"], { show: showIdleLoop }],
    ["node:perf_hooks", ["eventLoopUtilization"], { show: showIdleLoop }],
    // `bigint` comes first, because the replacement of `hrtime` inherits it.
    ["process.hrtime", ["bigint"], { ...outsideRooms, show: (time) => BigInt(microsOf(time)) * 1_000n }],
    ["process", ["hrtime"], { ...outsideRooms, show: showHrtime }],
    ["process", ["uptime"], { ...outsideRooms, show: ({ logTimeMs }) => logTimeMs / 1_000 }],
    ["process", ["cpuUsage", "threadCpuUsage"], { show: () => ({ user: 0, system: 0 }) }],
    ["node:os", ["uptime"], { isSimulated: true, show: ({ logTimeMs }) => logTimeMs / 1_000 }],

    ["Math", ["random"], everywhere],
    // `getRandomValues` of node:crypto calls this one.
    ["crypto", ["getRandomValues"], { ...everywhere, fills: true }],
    ["crypto", ["randomUUID"], everywhere],
    ["node:crypto", ["randomBytes", "randomFill", "randomInt", "randomUUID", "randomUUIDv7"], outsideRooms],
    ["node:crypto", ["randomFillSync"], { ...outsideRooms, fills: true }],
    ["node:crypto", ["pseudoRandomBytes", "prng", "rng"], { isSimulated: true }],
    ["node:crypto", ["generateKeySync", "generateKeyPairSync", "generatePrimeSync"], { isInOldLogs: true }],
    ["node:crypto", ["encapsulate"], {}],
    ["node:crypto", ["createDiffieHellman"], { isRandom: (_self, [prime]) => typeof prime === "number" }],
    ["node:crypto", ["publicEncrypt"], { isRandom: (_self, [key]) => isRandomEncryption(key) }],
    ["node:crypto", ["sign"], { isRandom: (_self, [, , key]) => isRandomSignature(key) }],
    ["node:crypto.Sign.prototype", ["sign"], { isRandom: (_self, [key]) => isRandomSignature(key) }],
    ["node:crypto.ECDH.prototype", ["generateKeys"], {}],
    ["node:crypto.DiffieHellman.prototype", ["generateKeys"], { isRandom: lacksPrivateKey }],
    ["node:crypto.DiffieHellmanGroup.prototype", ["generateKeys"], { isRandom: lacksPrivateKey }],
  ];
  return rows.flatMap(([owner, keys, traits]) =>
    keys.map((key) => ({ ...traits, owner, key, name: `${owner.replace(/^node:|\.prototype$/gu, "")}.${key}` })),
  );
}

export const SOURCES: readonly Source[] = /* @__PURE__ */ listSources();

/** Returns the object that has the source; undefined if this platform lacks it. */
export function findOwner({ owner }: Source): object | undefined {
  const { process } = globalThis as { readonly process?: { getBuiltinModule?(name: string): unknown } };
  const [first, ...rest] = owner.split(".") as [string, ...string[]];
  let found: unknown = first.startsWith("node:") ? process?.getBuiltinModule?.(first) : Reflect.get(globalThis, first);
  for (const key of rest) found = (found as Readonly<Record<string, unknown>> | undefined)?.[key];
  return found as object | undefined;
}

/** Whether a guarded call is running, and its log guards `source`. */
export function isGuarded(source: Source): boolean {
  return guards.time !== null && (guards.time.isUniform === true || source.isInOldLogs === true);
}

/** Does what a source does while it `isGuarded`. `original` is the platform's function, or the simulator's. */
export function callGuarded(source: Source, original: Method, self: unknown, values: readonly unknown[]): unknown {
  const { name, show, isRandom } = source;
  const proceed = (...given: unknown[]): unknown => Reflect.apply(original, self, given);
  if (show !== undefined) return show(readTime(), values as never[], proceed);
  if (isRandom?.(self as never, values as never[]) ?? true) noteRandomness(`${name}()`);
  return proceed(...values);
}

function microsOf({ logTimeMs }: EntryTime): number {
  return Math.floor(logTimeMs * 1_000);
}

function showOrigin({ dateMs, logTimeMs }: EntryTime): number {
  return dateMs - logTimeMs;
}

function showHrtime(time: EntryTime, [[seconds, nanoseconds] = [0, 0]]: readonly Pair[]): Pair {
  const micros = microsOf(time) - seconds * 1e6 - Math.floor(nanoseconds / 1_000);
  const whole = Math.floor(micros / 1e6);
  return [whole, (micros - whole * 1e6) * 1_000];
}

function showMark({ logTimeMs }: EntryTime, [name, options]: readonly unknown[], mark?: Proceed): unknown {
  const given = options as { readonly startTime?: number } | undefined;
  return mark!(name, { ...given, startTime: given?.startTime ?? logTimeMs });
}

/** A measure without an end lasts until now. */
function showMeasure({ logTimeMs }: EntryTime, [name, start, end]: readonly unknown[], measure?: Proceed): unknown {
  if (end !== undefined) return measure!(name, start, end);
  const options: Readonly<Record<string, unknown>> = typeof start === "object" ? { ...start } : { start };
  const hasEnd = options["end"] !== undefined || (options["start"] !== undefined && options["duration"] !== undefined);
  return measure!(name, hasEnd ? options : { ...options, end: logTimeMs });
}
