/** Reads ISO 8601 dates and SQL timestamps. No result depends on the time zone of this machine. */

const TIMESTAMP =
  /^(\d{4}|[+-]\d{6})(-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(?:\.(\d+))?)?(?: ?(Z|UTC|[+-][\d:]+))?)?$/u;
/** PostgreSQL writes seconds for the local mean times of old dates. */
const OFFSET = /^([+-])([01]\d|2[0-3])(?::?([0-5]\d)(?::([0-5]\d))?)?$/u;
const DAY_MS = 86_400_000;

export const DATE_FORMS = "a date such as 2030-01-20, or with a time and its zone, such as 2030-01-20T08:30:00Z";

export interface Timestamp {
  /** The wall-clock time, read as if it were UTC. */
  readonly wallMs: number;
  /** Null for a time without a zone. A day alone is its midnight in UTC. */
  readonly offsetMs: number | null;
  /** Whether it has a fraction of a millisecond, which `wallMs` lacks. */
  readonly isTruncated: boolean;
}

/** Returns the offset from UTC at an instant, in milliseconds. */
export type TimeZone = (epochMs: number) => number;

export function parseTimestamp(text: string): Timestamp | null {
  const [, year, day, time, seconds = ":00", fraction = "", zone] = TIMESTAMP.exec(text) ?? [];
  if (year === undefined) return null;
  const wallMs = Date.parse(`${year}${day}T${time ?? "00:00"}${seconds}.${fraction.padEnd(3, "0").slice(0, 3)}Z`);
  const offsetMs = parseOffsetMs(zone ?? "Z");
  if (offsetMs === null || Number.isNaN(new Date(wallMs - offsetMs).getTime())) return null;
  // JavaScript takes February 30 for a day in March.
  if (!new Date(`${year}${day}T00:00Z`).toJSON()?.includes(`${day}T`)) return null;
  const lacksZone = time !== undefined && zone === undefined;
  return { wallMs, offsetMs: lacksZone ? null : offsetMs, isTruncated: /[1-9]/u.test(fraction.slice(3)) };
}

/** Returns null unless the text names one instant, which a `Date` holds exactly. */
export function parseDate(text: string): Date | null {
  const time = parseTimestamp(text);
  if (time === null || time.offsetMs === null || time.isTruncated) return null;
  return new Date(time.wallMs - time.offsetMs);
}

/** @throws RangeError unless the name is UTC, an offset or an IANA zone. */
export function timeZoneOf(name: string): TimeZone {
  const fixedMs = parseOffsetMs(name.toUpperCase());
  if (fixedMs !== null) return () => fixedMs;
  // Intl would take BST for Bangladesh.
  if (!name.includes("/")) throw new RangeError(`the time zone ${name} is ambiguous`);
  const format = new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
  return (epochMs) => parseOffsetMs(format.format(epochMs).split("GMT")[1] || "Z")!;
}

/** Returns the instants at which the clocks of a zone show a time: none or two where daylight saving time changes. */
export function instantsOf(wallMs: number, zone: TimeZone): readonly number[] {
  const offsets = new Set([zone(wallMs - DAY_MS), zone(wallMs + DAY_MS)]);
  return [...offsets].map((offsetMs) => wallMs - offsetMs).filter((epochMs) => epochMs + zone(epochMs) === wallMs);
}

function parseOffsetMs(text: string): number | null {
  if (text === "Z" || text === "UTC") return 0;
  const [, sign, hours, minutes = "0", seconds = "0"] = OFFSET.exec(text) ?? [];
  if (sign === undefined) return null;
  const offsetMs = 1_000 * (3_600 * Number(hours) + 60 * Number(minutes) + Number(seconds));
  return sign === "-" ? -offsetMs : offsetMs;
}
