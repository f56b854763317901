/** The clocks of the platform that read the date without asking `Date.now`. Guards and simulations give them their own date. */

interface ZonedTime {
  toPlainDate(): unknown;
  toPlainTime(): unknown;
  toPlainDateTime(): unknown;
}

interface Instant {
  toZonedDateTimeISO(zone: unknown): ZonedTime;
}

type Format = (date?: unknown) => unknown;

const platform = globalThis as unknown as {
  Temporal: { Instant: { fromEpochMilliseconds(ms: number): Instant }; Now: { timeZoneId(): string } };
};

/** The functions of `Temporal.Now` that read the clock. */
export const TEMPORAL_CLOCKS = [
  "instant",
  "zonedDateTimeISO",
  "plainDateISO",
  "plainTimeISO",
  "plainDateTimeISO",
] as const;

export type TemporalClock = (typeof TEMPORAL_CLOCKS)[number];

/** Returns a replacement for that function of `Temporal.Now`, which shows the date of `readDateMs`. */
export function createTemporalClock(name: TemporalClock, readDateMs: () => number): (zone?: unknown) => unknown {
  return (zone) => {
    const { Instant, Now } = platform.Temporal;
    const instant = Instant.fromEpochMilliseconds(Math.floor(readDateMs()));
    if (name === "instant") return instant;
    const zoned = instant.toZonedDateTimeISO(zone === undefined ? Now.timeZoneId() : zone);
    if (name === "plainDateISO") return zoned.toPlainDate();
    if (name === "plainTimeISO") return zoned.toPlainTime();
    return name === "plainDateTimeISO" ? zoned.toPlainDateTime() : zoned;
  };
}

/**
 * Changes for good what an `Intl.DateTimeFormat` formats if it gets no date.
 *
 * @param findDateMs - returns undefined for a caller that keeps the previous clock.
 */
export function replaceClockOfIntl(findDateMs: () => number | undefined): void {
  const { prototype } = Intl.DateTimeFormat;
  const { get: findFormat } = Object.getOwnPropertyDescriptor(prototype, "format")!;
  const toParts = Reflect.get(prototype, "formatToParts") as Format;
  const orNow = (date: unknown): unknown => (date === undefined ? findDateMs() : date);
  // Each read of `format` must return the same function.
  const formats = new WeakMap<Format, Format>();
  Reflect.defineProperty(prototype, "format", {
    get(this: unknown): Format {
      const format = findFormat!.call(this) as Format;
      return formats.getOrInsertComputed(format, () => (date) => format(orNow(date)));
    },
  });
  Reflect.defineProperty(prototype, "formatToParts", {
    value: function formatToParts(this: unknown, date?: unknown): unknown {
      return toParts.call(this, orNow(date));
    },
  });
}
