/** The last lines that each process of a run has printed. */
import { stripVTControlCharacters } from "node:util";
import type { OutputFd } from "./output.ts";
import { withSourcePlaces } from "./source-maps.ts";

/** Each process keeps at least this many of its last lines, and at most twice as many. */
const KEPT_LINES = 500;
/** A longer line loses its middle, because a JSON logger puts the message last. */
const [HEAD_BYTES, TAIL_BYTES] = [200, 100];
const ELLIPSIS = Buffer.from(" … ");
const NEWLINE = 10;

export interface PrintedLine {
  /** Counts the lines of all processes. */
  readonly number: number;
  readonly atMs: number;
  readonly who: string;
  readonly fd: OutputFd;
  readonly text: string;
}

interface Line extends Omit<PrintedLine, "text"> {
  /** It grows until the line ends. Only a report decodes it. */
  bytes: Uint8Array;
}

interface Printer {
  readonly lines: Line[];
  /** By descriptor: the line that has no end yet. */
  readonly open: Map<OutputFd, Line>;
}

export class PrintedLines {
  /** Learns of each complete line. Set only while a trace is recorded. */
  onLine: ((who: string, text: string) => void) | null = null;
  readonly #printers = new Map<string, Printer>();
  #count = 0;

  /** Includes the lines that are no longer kept. */
  get count(): number {
    return this.#count;
  }

  add(who: string, fd: OutputFd, bytes: Uint8Array, atMs: number): void {
    const { lines, open } = this.#printers.getOrInsertComputed(who, () => ({ lines: [], open: new Map() }));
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

  listByProcess(): Map<string, PrintedLine[]> {
    const decode = (line: Line): PrintedLine => ({ ...line, text: textOf(line) });
    return new Map([...this.#printers].map(([who, { lines }]) => [who, lines.map(decode)]));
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
