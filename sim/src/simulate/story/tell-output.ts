/** Selects the few lines of the processes' output that a report shows. */
import type { PrintedLine, PrintedLines } from "../platform/printed-lines.ts";
import { findMention } from "./clues.ts";
import type { StoryEvent } from "./story.ts";
import { fromBothEnds, takeTurns } from "./tell-briefly.ts";

const SHOWN_LINES = 16;
const STACK_FRAME = /^\s+at /u;

/**
 * Returns the section of a report. The processes take turns, and so do their lines with an id of the violation, their
 * last errors, their last lines, and those before their faults.
 */
export function tellOutput(output: PrintedLines, events: readonly StoryEvent[], ids: readonly string[]): string[] {
  const ranked = [...output.listByProcess()].map(([name, lines]) => {
    const faults = events.filter(({ kind, who }) => kind === "fault" && who === name);
    return rank(withoutNoise(lines), faults, ids);
  });
  const shown = takeTurns(ranked)
    .slice(0, SHOWN_LINES)
    .sort((one, other) => one.number - other.number);
  if (shown.length === 0) return [];
  return [
    `Output of the processes${shown.length === output.count ? "" : ` (${shown.length} of ${output.count} lines)`}:`,
    ...shown.map(({ atMs, who, text }) => `  ${(atMs / 1000).toFixed(3)} s: ${who} | ${text}`),
  ];
}

/** Keeps only the first frame of a stack, and the last of equal lines. */
function withoutNoise(lines: readonly PrintedLine[]): PrintedLine[] {
  const lastByText = new Map(lines.map((line) => [line.text, line]));
  return lines.filter((line, index) => {
    const isDeepFrame = STACK_FRAME.test(line.text) && STACK_FRAME.test(lines[index - 1]?.text ?? "");
    return line.text !== "" && !isDeepFrame && lastByText.get(line.text) === line;
  });
}

/** Returns the lines of one process, the best first. */
function rank(lines: readonly PrintedLine[], faults: readonly StoryEvent[], ids: readonly string[]): PrintedLine[] {
  return takeTurns([
    takeTurns(ids.map((id) => fromBothEnds(lines.filter(({ text }) => findMention(text, id) >= 0)))),
    lines.filter(({ fd }) => fd === 2).toReversed(),
    lines.toReversed(),
    faults.toReversed().flatMap((fault) => lines.findLast(({ atMs }) => atMs <= fault.atMs) ?? []),
  ]);
}
