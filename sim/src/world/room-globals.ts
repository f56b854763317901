/** The globals that deployed code sees in a runner (deploy rule 22), with seeded random numbers. */
import { ambient, requireDate } from "@quorate/app";
import { createTemporalClock, TEMPORAL_CLOCKS } from "@quorate/base";
import { toOwnRealm } from "./own-realm.ts";
import { seededCrypto } from "./seeded-crypto.ts";

type Target = Record<string, unknown>;

const globals = globalThis as unknown as Target & Record<"crypto" | "performance", Target>;
const temporalNow = (globals["Temporal"] as { readonly Now: Target } | undefined)?.Now;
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
  const { getRandomValues, randomUUID } = seededCrypto(draw);
  const replacements: readonly (readonly [target: Target, name: string, value: unknown])[] = [
    [globals, "Date", date],
    [globals, "structuredClone", (value: unknown) => toOwnRealm(clone(ambient().snapshotOf?.(value) ?? value))],
    [Math as unknown as Target, "random", chance("Math.random()", random)],
    [globals.performance, "now", now],
    [globals.crypto, "getRandomValues", getRandomValues],
    [globals.crypto, "randomUUID", randomUUID],
    ...(temporalNow === undefined
      ? []
      : TEMPORAL_CLOCKS.map((name) => [temporalNow, name, createTemporalClock(name, now)] as const)),
  ];
  const before = replacements.map(([target, name]) => target[name]);
  for (const [target, name, value] of replacements) target[name] = value;
  try {
    return work();
  } finally {
    for (const [index, [target, name]] of replacements.entries()) target[name] = before[index];
  }
}

function chance(name: string, draw: () => number): () => number {
  return () => {
    if (!ambient().isRepeatable) return draw();
    throw new TypeError(
      `"state", cached functions and migrations cannot use ${name}, because they may run again at any time. Set the value in a method`,
    );
  };
}
