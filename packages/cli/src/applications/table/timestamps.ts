/** Reads dates and SQL timestamps. No result depends on the time zone or the language of this machine. */
import { DateTime, FixedOffsetZone, IANAZone, type TokenParser, type Zone } from "luxon";

/** Whether 01/03/2024 begins with the day or with the month. */
export type DateOrder = "dmy" | "mdy";
export type TimeZone = Zone;

export const DATE_FORMS = "a date such as 2030-01-20, or with a time and its zone, such as 2030-01-20T08:30:00Z";

const DAY_AND_TIME = /^(.{8,18}?)(?:[T ](\d\d?:\d\d)(?:(:\d\d)(?:\.(\d+))?)?(?: ?(Z|UTC|[+-][\d:]+))?)?$/u;
const ISO_DAY = /^(?:\d{4}|[+-]\d{6})-\d\d-\d\d$/u;
/** Spares most texts the trial of each format. */
const HAS_YEAR = /^\d{4}[/-]|[ ./-]\d{4}$/u;
/** PostgreSQL writes seconds for the local mean times of old dates, which Luxon does not read. */
const OFFSET = /^([+-])([01]\d|2[0-3])(?::?([0-5]\d)(?::([0-5]\d))?)?$/u;

const IN_UTC = { zone: FixedOffsetZone.utcInstance, locale: "en-US" } as const;
const CLEAR_DAYS = ["yyyy/M/d", "yyyy-M-d", "d MMM yyyy", "d MMMM yyyy", "d-MMM-yyyy", "MMM d, yyyy", "MMMM d, yyyy"];
const ORDERED_DAYS = { dmy: ["d/M/yyyy", "d.M.yyyy", "d-M-yyyy"], mdy: ["M/d/yyyy", "M.d.yyyy", "M-d-yyyy"] };
const parsers = new Map<string, TokenParser>();

export interface Timestamp {
  /** The wall-clock time, read as if it were UTC. */
  readonly wall: DateTime;
  /** Null for a time without a zone. A day alone is its midnight in UTC. */
  readonly instant: Date | null;
  /** Whether it has a fraction of a millisecond, which `wall` and `instant` lack. */
  readonly isTruncated: boolean;
  /** Whether its day is written as in ISO 8601. */
  readonly isIso: boolean;
}

/** Without `order`, a day such as 01/03/2024 gives null, like any text that is not a date. */
export function parseTimestamp(text: string, order?: DateOrder): Timestamp | null {
  const [, day = "", time, seconds = ":00", fraction = "0", zone] = DAY_AND_TIME.exec(text) ?? [];
  const isIso = ISO_DAY.test(day);
  const isoDay = isIso ? day : toIsoDay(day, order);
  const offsetMs = parseOffsetMs(zone ?? "Z");
  if (isoDay === null || offsetMs === null) return null;
  const isoTime = `${(time ?? "00:00").padStart(5, "0")}${seconds}.${fraction.slice(0, 3)}`;
  const wall = DateTime.fromISO(`${isoDay}T${isoTime}`, IN_UTC);
  const instant = new Date(wall.toMillis() - offsetMs);
  if (Number.isNaN(instant.getTime())) return null;
  const lacksZone = time !== undefined && zone === undefined;
  return { wall, instant: lacksZone ? null : instant, isTruncated: /[1-9]/u.test(fraction.slice(3)), isIso };
}

/** Returns null unless the text names one instant, which a `Date` holds exactly. */
export function parseDate(text: string): Date | null {
  const time = parseTimestamp(text);
  return time === null || time.isTruncated ? null : time.instant;
}

/** Whether a text is a date only once `--date-order` is given. */
export function needsOrder(text: string): boolean {
  return parseTimestamp(text) === null && (parseTimestamp(text, "dmy") ?? parseTimestamp(text, "mdy")) !== null;
}

/** Returns null unless the name is UTC, an offset or an IANA zone. */
export function timeZoneOf(name: string): TimeZone | null {
  const fixedMs = parseOffsetMs(name.toUpperCase());
  if (fixedMs !== null) return FixedOffsetZone.instance(fixedMs / 60_000);
  // Intl would take BST for Bangladesh.
  return name.includes("/") && IANAZone.isValidZone(name) ? IANAZone.create(name) : null;
}

/** Returns the instant at which the clocks of a zone show a time, or what they do to it where their offset changes. */
export function instantIn(zone: TimeZone, wall: DateTime): Date | "skip" | "repeat" {
  const local = wall.setZone(zone, { keepLocalTime: true });
  // Luxon silently moves a skipped time forward.
  if (!local.setZone(wall.zone, { keepLocalTime: true }).equals(wall)) return "skip";
  return local.getPossibleOffsets().length > 1 ? "repeat" : local.toJSDate();
}

function toIsoDay(day: string, order: DateOrder | undefined): string | null {
  if (!HAS_YEAR.test(day)) return null;
  for (const format of order === undefined ? CLEAR_DAYS : [...ORDERED_DAYS[order], ...CLEAR_DAYS]) {
    const parsed = DateTime.fromFormatParser(
      day,
      parsers.getOrInsertComputed(format, () => DateTime.buildFormatParser(format, IN_UTC)),
      IN_UTC,
    );
    if (parsed.isValid) return parsed.toISODate();
  }
  return null;
}

function parseOffsetMs(text: string): number | null {
  if (text === "Z" || text === "UTC") return 0;
  const [, sign, hours, minutes = "0", seconds = "0"] = OFFSET.exec(text) ?? [];
  if (sign === undefined) return null;
  const offsetMs = 1_000 * (3_600 * Number(hours) + 60 * Number(minutes) + Number(seconds));
  return sign === "-" ? -offsetMs : offsetMs;
}
