/** The globals that deployed code sees in a runner (deploy rule 22), with seeded random numbers. */
import { ambient, requireDate } from "@quorate/app";
import { findOwner, SOURCES } from "@quorate/base";
import { toOwnRealm } from "./own-realm.ts";
import { seededCrypto } from "./seeded-crypto.ts";

type Target = Record<string, unknown>;

const globals = globalThis as unknown as Target;
const ROOM_SOURCES = SOURCES.filter((source) => source.isInRooms === true && findOwner(source) !== undefined);
const RealDate = globals["Date"] as DateConstructor;
const clone = globals["structuredClone"] as (value: unknown) => unknown;

/** Runs `work` with these globals. `random` returns numbers from 0 to less than 1. */
export function withRoomGlobals<T>(dateMs: number | null, random: () => number, work: () => T): T {
  const now = chance("the clock", () => requireDate(dateMs));
  const draw = chance("random numbers", random);
  const date: DateConstructor = new Proxy(RealDate, {
    apply: () => String(new RealDate(now())),
    construct: (_, input, kind) =>
      Reflect.construct(RealDate, input.length === 0 ? [now()] : input, kind === date ? RealDate : kind) as Date,
    get: (_, name) => (name === "now" ? now : (Reflect.get(RealDate, name) as unknown)),
  });
  const draws: Target = { ...seededCrypto(draw), random: chance("Math.random()", random) };
  const time = {
    get dateMs(): number {
      return now();
    },
    get logTimeMs(): number {
      return now();
    },
  };
  const undos = ROOM_SOURCES.map((source) => {
    const { key, show, isGetter } = source;
    const value = show === undefined ? draws[key] : (...values: never[]) => show(time, values);
    return replace(findOwner(source)!, key, isGetter === true ? { get: value as () => unknown } : { value });
  });
  const before = { Date: globals["Date"], structuredClone: globals["structuredClone"] };
  globals["Date"] = date;
  globals["structuredClone"] = (value: unknown) => toOwnRealm(clone(ambient().snapshotOf?.(value) ?? value));
  try {
    return work();
  } finally {
    Object.assign(globals, before);
    for (const undo of undos) undo();
  }
}

/** Returns the function that undoes it. */
function replace(target: object, key: string, descriptor: PropertyDescriptor): () => void {
  const before = Object.getOwnPropertyDescriptor(target, key);
  Object.defineProperty(target, key, { ...descriptor, configurable: true });
  return () => {
    if (before === undefined) Reflect.deleteProperty(target, key);
    else Object.defineProperty(target, key, before);
  };
}

function chance(name: string, draw: () => number): () => number {
  return () => {
    if (!ambient().isRepeatable) return draw();
    throw new TypeError(
      `"state", cached functions and migrations cannot use ${name}, because they may run again at any time. Set the value in a method`,
    );
  };
}
