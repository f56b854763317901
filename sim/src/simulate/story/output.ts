/** What the processes of one run have printed, and the few lines of it that a report shows. */
import { stripVTControlCharacters } from "node:util";
import type { OutputFd } from "../platform/output.ts";
import { withSourcePlaces } from "../platform/source-maps.ts";
import { findMention } from "./clues.ts";
import type { StoryEvent } from "./story.ts";
import { fromBothEnds, takeTurns } from "./tell-briefly.ts";

/** Each process keeps at least this many of its last lines, and at most twice as many. */
const KEPT_LINES = 500;
/** A longer line loses its middle, because a JSON logger puts the message last. */
const [HEAD_BYTES, TAIL_BYTES] = [200, 100];
const ELLIPSIS = Buffer.from(" … ");
const NEWLINE = 10;
const SHOWN_LINES = 16;
const STACK_FRAME = /^\s+at /u;

interface Line {
  /** Counts the lines of all processes. */
  readonly number: number;
  readonly atMs: number;
  readonly who: string;
  readonly fd: OutputFd;
  /** It grows until the line ends. */
  bytes: Uint8Array;
}

interface Printer {
  readonly lines: Line[];
  /** By descriptor: the line that has no end yet. */
  readonly open: Map<OutputFd, Line>;
}

export class Output {
  /** Learns of each complete line. Set only while a trace is recorded. */
  onLine: ((who: string, text: string) => void) | null = null;
  readonly #printers = new Map<string, Printer>();
  #count = 0;

  add(who: string, fd: OutputFd, bytes: Uint8Array, atMs: number): void {
    if (!this.#printers.has(who)) this.#printers.set(who, { lines: [], open: new Map() });
    const { lines, open } = this.#printers.get(who)!;
    for (let start = 0; start < bytes.length;) {
      const end = bytes.indexOf(NEWLINE, start);
      let line = open.get(fd);
      if (line === undefined) {
        line = { number: this.#count++, atMs, who, fd, bytes: new Uint8Array() };
        if (lines.push(line) > 2 * KEPT_LINES) lines.splice(0, KEPT_LINES);
      }
      line.bytes = shorten(Buffer.concat([line.bytes, bytes.subarray(start, end < 0 ? bytes.length : end)]));
      if (end < 0) return void open.set(fd, line);
      open.delete(fd);
      this.onLine?.(who, textOf(line));
      start = end + 1;
    }
  }

  /** The next life of the process begins a line of its own. */
  endLife(who: string): void {
    this.#printers.get(who)?.open.clear();
  }

  /**
   * Returns the section of a report. The processes take turns, and so do their lines with an id of the violation, their
   * last errors, their last lines, and those before their faults.
   */
  tell(events: readonly StoryEvent[], ids: readonly string[]): string[] {
    const ranked = [...this.#printers].map(([who, { lines }]) => {
      const faults = events.filter((event) => event.kind === "fault" && event.who === who);
      return rank(lines, faults, ids);
    });
    const shown = takeTurns(ranked)
      .slice(0, SHOWN_LINES)
      .sort((one, other) => one.number - other.number);
    if (shown.length === 0) return [];
    return [
      `Output of the processes${shown.length === this.#count ? "" : ` (${shown.length} of ${this.#count} lines)`}:`,
      ...shown.map((line) => `  ${(line.atMs / 1000).toFixed(3)} s: ${line.who} | ${textOf(line)}`),
    ];
  }
}

/** Returns memory of its own, because a view would keep a whole pool or chunk alive. */
function shorten(bytes: Uint8Array): Uint8Array {
  if (bytes.length <= HEAD_BYTES + ELLIPSIS.length + TAIL_BYTES) return new Uint8Array(bytes);
  return new Uint8Array(Buffer.concat([bytes.subarray(0, HEAD_BYTES), ELLIPSIS, bytes.subarray(-TAIL_BYTES)]));
}

function textOf({ bytes }: Line): string {
  return withSourcePlaces(stripVTControlCharacters(Buffer.from(bytes).toString())).trimEnd();
}

/** Returns the lines of one process that are worth showing, the best first. */
function rank(all: readonly Line[], faults: readonly StoryEvent[], ids: readonly string[]): Line[] {
  const texts = all.map(textOf);
  // Only the first frame of a stack counts, and only the last of equal lines.
  const isNoise = (text: string, index: number): boolean =>
    text === "" ||
    texts.lastIndexOf(text) !== index ||
    (STACK_FRAME.test(text) && STACK_FRAME.test(texts[index - 1] ?? ""));
  const lines = all.filter((_line, index) => !isNoise(texts[index]!, index));
  return takeTurns([
    takeTurns(ids.map((id) => fromBothEnds(lines.filter((line) => findMention(textOf(line), id) >= 0)))),
    lines.filter(({ fd }) => fd === 2).toReversed(),
    lines.toReversed(),
    faults.toReversed().flatMap((fault) => lines.findLast(({ atMs }) => atMs <= fault.atMs) ?? []),
  ]);
}
