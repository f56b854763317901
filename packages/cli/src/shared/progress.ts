import { escapeControls } from "@quorate/io";

/** The part of `process.stderr` that {@link Progress} uses. */
export interface ProgressStream {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

const BAR_CHARACTERS = 24;
/** Minimum time between two lines if the output is not a terminal, in milliseconds. */
const LINE_INTERVAL_MS = 5_000;

/**
 * Shows the progress of a long command. On a terminal, it draws a bar, which disappears at the end.
 * If the output is not a terminal, it prints lines of text, which stay readable in a log file.
 */
export class Progress {
  readonly #stream: ProgressStream;
  readonly #nowMs: () => number;
  #lastText = "";
  #lastLineMs = -Infinity;

  constructor(stream: ProgressStream, nowMs: () => number = () => performance.now()) {
    this.#stream = stream;
    this.#nowMs = nowMs;
  }

  /**
   * @param share - the part that is done, from 0 to 1.
   * @param text - the same in words.
   */
  show(share: number, text: string): void {
    if (this.#stream.isTTY === true) {
      const done = Math.round(Math.min(1, Math.max(0, share)) * BAR_CHARACTERS);
      const line = `${"█".repeat(done)}${"░".repeat(BAR_CHARACTERS - done)} ${escapeControls(text)}`;
      // A line that wraps could not be overwritten.
      this.#stream.write(`\r\u001B[K${line.slice(0, (this.#stream.columns ?? 80) - 1)}`);
      return;
    }
    const nowMs = this.#nowMs();
    if (text === this.#lastText || nowMs - this.#lastLineMs < LINE_INTERVAL_MS) return;
    this.#lastText = text;
    this.#lastLineMs = nowMs;
    this.#stream.write(`${text}\n`);
  }

  end(): void {
    if (this.#stream.isTTY === true) this.#stream.write("\r\u001B[K");
  }
}

const REDRAW_MS = 100;

/** Counts keys on standard error, if that is a terminal. */
export class KeyProgress {
  readonly #bar = process.stderr.isTTY ? new Progress(process.stderr) : null;
  readonly #verb: string;
  #drawnMs = performance.now();

  constructor(verb: string) {
    this.#verb = verb;
  }

  show(share: number, keys: number): void {
    if (this.#bar === null || performance.now() - this.#drawnMs < REDRAW_MS) return;
    this.#drawnMs = performance.now();
    this.#bar.show(share, `${keys.toLocaleString("en")} keys ${this.#verb}`);
  }

  end(): void {
    this.#bar?.end();
  }
}

/** Shows progress on standard error, once a command has run for a second. */
export class LateProgress {
  readonly #progress = new Progress(process.stderr);
  #dueMs = performance.now() + 1_000;

  show(share: number, describe: () => string): void {
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = performance.now() + REDRAW_MS;
    this.#progress.show(share, describe());
  }

  end(): void {
    this.#progress.end();
  }
}
