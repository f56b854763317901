/** Reads from the arguments of a call which faults can matter to its caller. */
import type { Calendar } from "@quorate/sdk";
import type { WatchedCall } from "./watched-calls.ts";

type Fields = Readonly<Record<string, unknown>>;

/** A date in milliseconds, as in a lease that the user's code keeps in a value. */
const DATE = /\b1\d{12}\b/gu;

/** Returns the times to live, the lock delays, and the times until the dates that the call names. */
export function findLifetimesMs(call: WatchedCall, wallMs: number): number[] {
  const named = listFields(call).map(({ ttlMs, delayMs }) => Number(ttlMs ?? delayMs));
  return [...named, ...Array.from(call.text.matchAll(DATE), ([date]) => Math.ceil(Number(date) - wallMs))];
}

/** Returns when the keys of the call expire, and when its jobs are due. */
export function findDueDatesMs(call: WatchedCall, readDateMs: () => number): number[] {
  return listFields(call).flatMap(({ ttlMs, dueDateMs }) => {
    if (typeof dueDateMs === "number") return [dueDateMs];
    return typeof ttlMs === "number" && ttlMs > 0 ? [readDateMs() + ttlMs] : [];
  });
}

export function findTtlsMs(call: WatchedCall): number[] {
  return listFields(call).flatMap(({ ttlMs }) => (typeof ttlMs === "number" && ttlMs > 0 ? [ttlMs] : []));
}

export function findCalendar({ shape, values: [, options] }: WatchedCall): Calendar | null {
  if (shape !== "schedule" || !isPlain(options)) return null;
  const { cron, timeZone } = options;
  return typeof cron === "string" && typeof timeZone === "string" ? { cron, timeZone } : null;
}

/** The key of a room's call is an option of `at`, of which only the text is left. */
export function hasIdempotencyKey(call: WatchedCall): boolean {
  return call.text.includes("idempotencyKey") || listFields(call).some((fields) => "idempotencyKey" in fields);
}

/** Returns the id of the call's room, or its key. */
export function findKey({ text, values: [first] }: WatchedCall): string | undefined {
  return /\.at\(([^,)]*)/u.exec(text)?.[1] ?? (typeof first === "string" ? first : undefined);
}

export function readsStale(call: WatchedCall): boolean {
  return listFields(call).some(({ level }) => level === "stale");
}

export function mayBindKeyToSession(call: WatchedCall): boolean {
  return listFields(call).some(({ ephemeral, kind, flags }) => ephemeral === true || (kind === "put" && flags !== 0));
}

export function hasTimeLimit(call: WatchedCall): boolean {
  return !listFields(call).some(({ timeoutMs }) => timeoutMs === 0 || timeoutMs === Infinity);
}

export function namesPastRevision(call: WatchedCall): boolean {
  // The argument of a room's method may have such fields too.
  if (!call.shape.startsWith("kv.") && !watchesKeys(call)) return false;
  return listFields(call).some(
    ({ atRevision, fromRevision, cursor }) => (atRevision ?? fromRevision ?? cursor) !== undefined,
  );
}

export function watchesKeys({ shape }: WatchedCall): boolean {
  return /^(?:kv|keyspace|tenants\.at)\.watch$/u.test(shape);
}

export function needsHistory(call: WatchedCall): boolean {
  return watchesKeys(call) || namesPastRevision(call) || (call.shape === "kv.follow" && !call.site.isIndirect);
}

/** Returns the options of a call, and the commands of its operations. */
function listFields({ values }: WatchedCall): Fields[] {
  return values.filter(isPlain).map((value) => (isPlain(value["command"]) ? value["command"] : value));
}

/** The prototype may belong to another realm, as under jest. */
function isPlain(value: unknown): value is Fields {
  return Object.prototype.toString.call(value) === "[object Object]";
}
