import { constants } from "node:buffer";
import { createReadStream, readFileSync } from "node:fs";
import { TextDecoder } from "node:util";

import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

import { QuorateError, showBytes } from "@quorate/base";

/** A line without its line end. */
export interface InputLine {
  readonly text: string;
  /** The text with its byte order mark and carriage return, if it has them. */
  readonly raw: string;
  readonly number: number;
  /** Bytes of the input up to the end of this line. */
  readonly endOffset: number;
}

export interface LineOptions {
  /** How messages call the file. */
  readonly name?: string;
  /** The value of `--encoding`, if the command has that flag. A byte order mark overrides it. */
  readonly encoding?: string;
}

/** Returns how messages call a file, where `-` is standard input. */
export function inputName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** Creates the error for input that is refused. `line` is 0 if the fault has no place. */
export function inputError(file: string, line: number, why: string, field: string = ""): QuorateError {
  const place = [file, ...(line === 0 ? [] : [`line ${line}`]), ...(field === "" ? [] : [field])].join(", ");
  return new QuorateError("BAD_OPTION", `${place}: ${why}`, { outcome: "not-applied", detail: { file, line, field } });
}

/**
 * Reads the lines of a file, or of standard input for `-`, as they arrive. The text is UTF-8, unless
 * its byte order mark or `options` say otherwise. A line ends only at `\n` or `\r\n`.
 *
 * @param lineBytesMax - limits the memory: a longer line is refused before its end has arrived.
 * @throws QuorateError `BAD_OPTION`, with the file and the line.
 */
export async function* readLines(
  file: string,
  lineBytesMax: number,
  { name = inputName(file), encoding }: LineOptions = {},
): AsyncGenerator<InputLine, void, undefined> {
  const splitter = new LineSplitter(name, lineBytesMax, encoding);
  try {
    for await (const chunk of file === "-" ? process.stdin : createReadStream(file))
      yield* splitter.push(chunk as Buffer);
  } catch (error) {
    throw unreadable(name, error);
  }
  yield* splitter.end();
}

/** Reads a whole file, or standard input for `-`, as {@link readLines} does. */
export async function readInput(file: string, bytesMax: number = constants.MAX_STRING_LENGTH): Promise<string> {
  const lines: string[] = [];
  for await (const { text, endOffset } of readLines(file, bytesMax)) {
    if (endOffset > bytesMax) throw inputError(inputName(file), 0, `it is larger than ${showBytes(bytesMax)}`);
    lines.push(text);
  }
  return lines.join("\n");
}

/** Reads a small file synchronously, as {@link readLines} does. */
export function readTextFile(file: string): string {
  const splitter = new LineSplitter(file, constants.MAX_STRING_LENGTH);
  try {
    return [...splitter.push(readFileSync(file)), ...splitter.end()].map(({ text }) => text).join("\n");
  } catch (error) {
    throw unreadable(file, error);
  }
}

export function unreadable(file: string, error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  const message = `${file} cannot be read: ${(error as Error).message}`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { file }, cause: error });
}

/** Unlike `node:readline`, it limits a line, refuses invalid bytes, and ends no line at `\r`. */
class LineSplitter {
  readonly #file: string;
  readonly #lineBytesMax: number;
  readonly #encoding: string | undefined;
  #decoder: TextDecoder | undefined;
  #line = "";
  #number = 1;
  #lineOffset = 0;
  #offset = 0;

  constructor(file: string, lineBytesMax: number, encoding?: string) {
    this.#file = file;
    this.#lineBytesMax = lineBytesMax;
    this.#encoding = encoding;
  }

  *push(bytes: Buffer): Generator<InputLine> {
    this.#decoder ??= new TextDecoder(getBOMEncoding(bytes) ?? this.#encoding, { fatal: true });
    const lineFeedBytes = this.#decoder.encoding === "utf-16le" ? 2 : 1;
    // The decoder does not say where it has failed, so it gets one line at a time.
    for (let start = 0, end; start < bytes.length; start = end) {
      const at = bytes.indexOf(10, start);
      end = at < 0 ? bytes.length : Math.min(bytes.length, at + lineFeedBytes);
      const [rest, ...nextLines] = this.#decode(bytes.subarray(start, end)).split("\n");
      this.#line += rest!;
      this.#offset += end - start;
      if (this.#offset - this.#lineOffset > this.#lineBytesMax + lineFeedBytes)
        throw this.#error(`the line is longer than ${showBytes(this.#lineBytesMax)}`);
      for (const next of nextLines) yield this.#takeLine(next);
    }
  }

  *end(): Generator<InputLine> {
    if (this.#decoder === undefined) return;
    this.#line += this.#decode();
    if (this.#line !== "") yield this.#takeLine("");
  }

  #takeLine(next: string): InputLine {
    const raw = this.#line;
    if (this.#number === 1 && raw.includes("\0"))
      throw this.#encodingError(
        "it has zero bytes, so it may be binary, or UTF-16 without a byte order mark",
        "utf-16le",
      );
    // Files that were joined with `cat` have byte order marks on later lines, too.
    const text = raw.slice(raw.startsWith("\uFEFF") ? 1 : 0, raw.endsWith("\r") ? -1 : undefined);
    [this.#line, this.#lineOffset] = [next, this.#offset];
    return { text, raw, number: this.#number++, endOffset: this.#offset };
  }

  /** Without `bytes`, it ends the input. */
  #decode(bytes?: Buffer): string {
    const decoder = this.#decoder!;
    try {
      return decoder.decode(bytes, { stream: bytes !== undefined });
    } catch {
      const why = `it is not valid ${decoder.encoding.toUpperCase()}, so it may be compressed, or in another encoding`;
      throw this.#encodingError(why, "windows-1252");
    }
  }

  #encodingError(why: string, likelyEncoding: string): QuorateError {
    const flag = this.#encoding === undefined ? "" : `, or name its encoding, as in --encoding ${likelyEncoding}`;
    return this.#error(`${why}. Save it as text in UTF-8${flag}`);
  }

  #error(why: string): QuorateError {
    return inputError(this.#file, this.#number, why);
  }
}
