/** Formats for people. Their texts may change with a library, so keep them out of `--json` and of a state machine's results. */
import { filesize } from "filesize";

/** Created at the first use, because its locale data costs about 30 ms. */
let durationFormat: Intl.DurationFormat | undefined;

/** Returns a size such as `12.3 MiB`. A limit may be Infinity, at which `filesize` throws. */
export function showBytes(bytes: number): string {
  return Number.isFinite(bytes) ? filesize(bytes, { standard: "iec", round: 1 }) : `${bytes} B`;
}

/** Returns a duration in at most two units, such as `2.5 s` or `1 h 30 min`. A negative one counts as 0. */
export function showDuration(ms: number): string {
  if (ms > Number.MAX_SAFE_INTEGER) return `${ms} ms`;
  const tenths = ms > 0 ? Math.floor(ms / 100) : 0;
  if (tenths === 0) return "0 s";
  durationFormat ??= new Intl.DurationFormat("en", {
    style: "narrow",
    minutes: "short",
    minutesDisplay: "auto",
    milliseconds: "numeric",
  });
  const text = durationFormat.format({
    days: Math.floor(tenths / 864_000),
    hours: Math.floor(tenths / 36_000) % 24,
    minutes: Math.floor(tenths / 600) % 60,
    seconds: Math.floor(tenths / 10) % 60,
    milliseconds: (tenths % 10) * 100,
  });
  // The narrow style has no space before a unit, as in `1h`.
  const amountsAndUnits = text.match(/[\d,.]+|[a-z]+/gu)!;
  return amountsAndUnits.slice(0, 4).join(" ");
}
