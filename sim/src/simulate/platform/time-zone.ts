/**
 * Gives a life the time zone of its variable `TZ`.
 *
 * V8 has one zone for the whole process. So each function that uses local time changes the real zone, and restores it
 * before it returns. That takes tens of microseconds, so the functions are patched only in a run that has another zone.
 */
import { isMainThread } from "node:worker_threads";
import { type Context, findProcess, refuse, type RunScope, type VirtualPlatform } from "./context.ts";
import { applyPatches, shadow } from "./patches.ts";
import { realProcess } from "./real-process.ts";

const LOCAL_METHODS = /^(?:[gs]et(?!UTC|Time$)|to(?:Date|Time|Locale\w*)?String$)/u;

const realVariables = realProcess.env;
/** Undefined is the zone of the machine. A life without an entry has that of the test. */
const zones = new WeakMap<VirtualPlatform, string | undefined>();
const patchedRuns = new WeakSet<RunScope>();

export function setTimeZone({ run, process: life }: Context, zone: string | undefined): void {
  if (zone === realVariables["TZ"] || run.isOver) return void zones.delete(life!);
  if (!isMainThread)
    refuse(
      `changes TZ to ${zone ?? "the default"}`,
      "A worker thread cannot change its time zone: start the tests with that TZ, or let the test runner use processes",
    );
  zones.set(life!, zone);
  if (!patchedRuns.has(run)) run.cleanups.add(patchLocalTime());
  patchedRuns.add(run);
}

/** Runs `work`, which must be synchronous, in the time zone of the calling life. */
export function inOwnZone<T>(work: () => T): T {
  const life = findProcess();
  return life === undefined || !zones.has(life) ? work() : inZone(zones.get(life), work);
}

/** Runs `work`, which must be synchronous, in a time zone. A worker thread stays in that of its process. */
export function inZone<T>(zone: string | undefined, work: () => T): T {
  const real = realVariables["TZ"];
  if (zone === real) return work();
  setRealZone(zone);
  try {
    return work();
  } finally {
    setRealZone(real);
  }
}

function setRealZone(zone: string | undefined): void {
  if (zone === undefined) delete realVariables["TZ"];
  else realVariables["TZ"] = zone;
}

/** Returns the function that undoes it. The trap of the `Date` constructor calls {@link inOwnZone} itself. */
function patchLocalTime(): () => void {
  const { Temporal } = globalThis as { Temporal?: { Now: object; Instant: { prototype: object } } };
  const methods = Object.getOwnPropertyNames(Date.prototype).filter((name) => LOCAL_METHODS.test(name));
  const functions = [
    { target: Date.prototype, names: methods },
    { target: Date, names: ["parse"] },
    { target: Temporal?.Now, names: ["timeZoneId"] },
    { target: Temporal?.Instant.prototype, names: ["toLocaleString"] },
  ];
  const undo = applyPatches(functions.map((each) => ({ ...each, handle: ({ proceed }) => inOwnZone(proceed) })));
  const { DateTimeFormat } = Intl;
  // A formatter keeps the zone that it was created in.
  const creator = new Proxy(DateTimeFormat, {
    apply: (...call) => inOwnZone(() => Reflect.apply(...call) as unknown),
    construct: (...call) => inOwnZone(() => Reflect.construct(...call) as object),
  });
  shadow(Intl, "DateTimeFormat", creator);
  return () => {
    undo();
    shadow(Intl, "DateTimeFormat", DateTimeFormat);
  };
}
