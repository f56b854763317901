/** The rows of CSV files. An entry of its own, so that only the commands that read CSV load its libraries. */
import { pipeline } from "node:stream";

import { CsvError, parse } from "csv-parse";
import { stringify } from "csv-stringify/sync";

import type { InputFile } from "./scratch-file.ts";
import { inputError, readLines } from "./text-input.ts";

/** How a cell was written. */
interface CellForm {
  readonly isQuoted: boolean;
  readonly hasLostWhitespace: boolean;
}

export interface CsvRow {
  readonly cells: readonly string[];
  readonly forms: readonly CellForm[];
  /** The line on which it begins. */
  readonly line: number;
  /** About how many bytes of the file have been read. */
  readonly endOffset: number;
}

const ROW_BYTES_MAX = 16 << 20;
const CHUNK_CHARACTERS = 64 << 10;
/** The first wins a tie, because a name is likelier to have a comma than a tab. */
const SEPARATORS = ["\t", ";", ",", "|"];
/** Excel obeys this first line. */
const SEPARATOR_LINE = /^("?)sep=([^"\r])\1[,;\t ]*(?=\r|$)/iu;
const UNCLOSED = "a quoted cell begins in this row, but never ends";
const STRAY_QUOTE = 'a quote is out of place. Put a cell with quotes into quotes, and double its own: "a ""b"""';

/**
 * Returns the separator that a file names in a line `sep=`, or else the commonest one of its first line. The
 * detection of csv-parse throws at a quoted cell, and at any character beyond ASCII.
 */
export async function findSeparator(input: InputFile): Promise<string> {
  for await (const { text } of readLines(input.path, ROW_BYTES_MAX, input)) {
    const first = text.split("\r").find((each) => each.trim() !== "");
    if (first === undefined) continue;
    const unquoted = first.trim().replaceAll(/"[^"]*(?:"|$)/gu, "");
    const countOf = (separator: string): number => unquoted.split(separator).length - 1;
    const commonest = SEPARATORS.toSorted((one, other) => countOf(other) - countOf(one))[0]!;
    return SEPARATOR_LINE.exec(first)?.[2] ?? (countOf(commonest) > 0 ? commonest : ",");
  }
  return ",";
}

/**
 * Yields the rows that are not blank.
 *
 * @param keepWhitespace - if false, spaces outside of quotes are dropped, and CRLF within a cell becomes LF.
 * @throws QuorateError `BAD_OPTION`, with the file and the line.
 */
export async function* readCsv(
  input: InputFile,
  separator: string,
  keepWhitespace: boolean,
): AsyncGenerator<CsvRow, void, undefined> {
  let rowLine = 1;
  let endOffset = 0;
  /** The library counts each of these as two lines. */
  let crlfsInCells = 0;
  async function* chunks(): AsyncGenerator<string> {
    let chunk = "";
    for await (const read of readLines(input.path, ROW_BYTES_MAX, input)) {
      ({ endOffset } = read);
      chunk += `${read.number === 1 ? read.raw.replace(SEPARATOR_LINE, "") : read.raw}\n`;
      if (chunk.length < CHUNK_CHARACTERS) continue;
      yield chunk;
      chunk = "";
    }
    yield chunk;
  }
  const separatorBytes = Buffer.byteLength(separator);
  let forms: CellForm[] = [];
  let cellOffset = 0;
  const parser = parse({
    delimiter: separator,
    record_delimiter: ["\r\n", "\n", "\r"],
    relax_column_count: true,
    trim: !keepWhitespace,
    max_record_size: ROW_BYTES_MAX,
    cast(value, { quoting: isQuoted, bytes }) {
      const withoutCrlfs = value.replaceAll("\r\n", "\n");
      crlfsInCells += value.length - withoutCrlfs.length;
      const cell = keepWhitespace ? value : withoutCrlfs;
      // Only the offsets tell whether the library has trimmed a cell.
      const hasLostWhitespace = isQuoted ? cell !== value : bytes - cellOffset > Buffer.byteLength(cell);
      forms.push({ isQuoted, hasLostWhitespace });
      cellOffset = bytes + separatorBytes;
      return cell;
    },
    on_record(cells, { bytes, lines }) {
      const row: CsvRow = { cells, forms, line: rowLine, endOffset };
      [forms, cellOffset, rowLine] = [[], bytes, lines - crlfsInCells + 1];
      // The types of the library demand that a record stays a list.
      return cells.every((cell) => cell.trim() === "") ? null : (row as never);
    },
  });
  try {
    // The loop over the parser gets the errors.
    yield* pipeline(chunks(), parser, () => undefined) as AsyncIterable<CsvRow>;
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const isUnclosed = error.code === "CSV_QUOTE_NOT_CLOSED" || error.code === "CSV_MAX_RECORD_SIZE";
    throw inputError(input.name, rowLine, isUnclosed ? UNCLOSED : STRAY_QUOTE);
  }
}

/** Joins cells with commas. It also quotes those that might be taken for another separator or format. */
export function csvLine(cells: readonly string[]): string {
  return stringify([cells], { eof: false, quoted_match: /[;|\t]|^[\s[{]|\s$/u });
}
