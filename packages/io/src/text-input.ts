import { constants, isUtf8 } from "node:buffer";
import { createReadStream, readFileSync } from "node:fs";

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

type Encoding = "UTF-8" | "UTF-16LE" | "UTF-16BE";

const LINE_FEEDS: Readonly<Record<Encoding, Buffer>> = {
  "UTF-8": Buffer.of(10),
  "UTF-16LE": Buffer.of(10, 0),
  "UTF-16BE": Buffer.of(0, 10),
};

/** Returns how messages call a file, where `-` is standard input. */
export function inputName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** Creates the error for input that is refused. `line` is 0 if the fault has no place. */
export function inputError(file: string, line: number, why: string, field: string = ""): QuorateError {
  const place = [file, ...(line === 0 ? [] : [`line ${line}`]), ...(field === "" ? [] : [field])].join(", ");
  return new QuorateError("BAD_OPTION", "not-applied", `${place}: ${why}`, { file, line, field });
}

/**
 * Reads the lines of a file, or of standard input for `-`, as they arrive. The text is UTF-8 or
 * UTF-16, with or without a byte order mark. A line ends only at `\n` or `\r\n`.
 *
 * @param lineBytesMax - limits the memory: a longer line is refused before its end has arrived.
 * @param name - how messages call the file.
 * @throws QuorateError `BAD_OPTION`, with the file and the line.
 */
export async function* readLines(
  file: string,
  lineBytesMax: number,
  name: string = inputName(file),
): AsyncGenerator<InputLine, void, undefined> {
  const splitter = new LineSplitter(name, lineBytesMax);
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
  return new QuorateError("BAD_OPTION", "not-applied", message, { file }, null, error);
}

/** Splits bytes into lines before it decodes them, so that an error can name its line. */
class LineSplitter {
  readonly #file: string;
  readonly #lineBytesMax: number;
  #encoding: Encoding | null = null;
  /** Bytes that cannot be searched yet: the first byte of the input, or half a UTF-16 unit. */
  #held: Buffer = Buffer.alloc(0);
  #parts: Buffer[] = [];
  #partsBytes = 0;
  #number = 1;
  #offset = 0;

  constructor(file: string, lineBytesMax: number) {
    this.#file = file;
    this.#lineBytesMax = lineBytesMax;
  }

  *push(chunk: Buffer): Generator<InputLine> {
    const bytes = this.#held.length === 0 ? chunk : Buffer.concat([this.#held, chunk]);
    this.#held = bytes;
    if (this.#encoding === null && bytes.length < 2) return;
    this.#encoding ??= this.#detect(bytes);
    const lineFeed = LINE_FEEDS[this.#encoding];
    const end = bytes.length - (bytes.length % lineFeed.length);
    this.#held = bytes.subarray(end);
    let start = 0;
    for (let at = bytes.indexOf(lineFeed); at >= 0; at = bytes.indexOf(lineFeed, at + 1)) {
      if (at % lineFeed.length !== 0) continue;
      this.#add(bytes.subarray(start, at));
      start = at + lineFeed.length;
      yield this.#takeLine(lineFeed.length);
    }
    this.#add(bytes.subarray(start, end));
  }

  *end(): Generator<InputLine> {
    this.#add(this.#held);
    if (this.#partsBytes > 0) yield this.#takeLine(0);
  }

  /** Without a byte order mark, UTF-16 shows by the zero byte of its first, ASCII, character. */
  #detect(bytes: Buffer): Encoding {
    const start = bytes.toString("hex", 0, 4);
    if (start.startsWith("1f8b")) throw this.#error("it is compressed with gzip. Unpack it first");
    if (/^(?:504b0304|d0cf11e0)/.test(start)) throw this.#error("it is a workbook or an archive, and no text");
    if (/^(?:0000|fffe0000|..000000)/.test(start)) throw this.#error("it is UTF-32, or no text. Save it as UTF-8");
    if (/^(?:fffe|..00)/.test(start)) return "UTF-16LE";
    return /^(?:feff|00)/.test(start) ? "UTF-16BE" : "UTF-8";
  }

  #add(part: Buffer): void {
    this.#parts.push(part);
    this.#partsBytes += part.length;
    const bytesMax = this.#lineBytesMax;
    if (this.#partsBytes > bytesMax) throw this.#error(`the line is longer than ${showBytes(bytesMax)}`);
  }

  #takeLine(lineEndBytes: number): InputLine {
    const bytes = Buffer.concat(this.#parts, this.#partsBytes);
    const decoded = (this.#encoding ?? "UTF-8") === "UTF-8" ? this.#decodeUtf8(bytes) : this.#decodeUtf16(bytes);
    // Files that were joined with `cat` have byte order marks on later lines, too.
    const text = decoded.slice(decoded.startsWith("\uFEFF") ? 1 : 0, decoded.endsWith("\r") ? -1 : undefined);
    this.#offset += bytes.length + lineEndBytes;
    [this.#parts, this.#partsBytes] = [[], 0];
    return { text, raw: decoded, number: this.#number++, endOffset: this.#offset };
  }

  #decodeUtf8(bytes: Buffer): string {
    const text = bytes.toString("utf8");
    if (isUtf8(bytes)) return text;
    const replaced = Buffer.from(text);
    let at = bytes.findIndex((byte, index) => byte !== replaced[index]);
    if (at < 0) at = bytes.length;
    // The first bytes of a broken sequence may equal those of the replacement character.
    while ((replaced[at]! & 0xc0) === 0x80) at -= 1;
    const byte = `0x${bytes.toString("hex", at, at + 1).toUpperCase()}`;
    throw this.#error(`byte ${at + 1} (${byte}) is not UTF-8. The file may be in Windows-1252: save it as UTF-8`);
  }

  #decodeUtf16(bytes: Buffer): string {
    const isWhole = bytes.length % 2 === 0;
    const text = (isWhole && this.#encoding === "UTF-16BE" ? bytes.swap16() : bytes).toString("utf16le");
    if (isWhole && !/\p{Cs}/u.test(text)) return text;
    throw this.#error("the file begins as UTF-16, but this line is not valid UTF-16");
  }

  #error(why: string): QuorateError {
    return inputError(this.#file, this.#number, why);
  }
}
