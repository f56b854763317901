/** Formats for people. Their texts may change with a library, so keep them out of `--json` and of a state machine's results. */
import { filesize } from "filesize";
import humanizeDuration from "humanize-duration";
import textTable from "text-table";

const humanize = humanizeDuration.humanizer({
  units: ["d", "h", "m", "s"],
  largest: 2,
  maxDecimalPoints: 1,
  delimiter: " ",
  language: "short",
  languages: { short: { d: () => "d", h: () => "h", m: () => "min", s: () => "s" } },
});

/** Returns a size such as `12.3 MiB`. A limit may be Infinity, at which `filesize` throws. */
export function showBytes(bytes: number): string {
  return Number.isFinite(bytes) ? filesize(bytes, { standard: "iec", round: 1 }) : `${bytes} B`;
}

/** Returns a duration in at most two units, such as `2.5 s` or `1 h 30 min`. A negative one counts as 0. */
export function showDuration(ms: number): string {
  return humanize(Math.max(0, ms));
}

/** Returns the rows as lines with aligned columns. `align` has `l` or `r` for each column, and is `l` by default. */
export function showTable(rows: readonly (readonly (string | number)[])[], align: readonly ("l" | "r")[] = []): string {
  return textTable(
    rows.map((row) => [...row]),
    { align: [...align] },
  );
}
