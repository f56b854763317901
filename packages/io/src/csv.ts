/** The rows of CSV files. An entry of its own, so that only the commands that read CSV load its library. */
import { pipeline } from "node:stream";

import { CsvError, parse } from "csv-parse";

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

/** Returns the separator that a file names in a line `sep=`, or else the commonest one of its first line. */
export async function findSeparator({ path, name }: InputFile): Promise<string> {
  for await (const { text } of readLines(path, ROW_BYTES_MAX, name)) {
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
  { path, name }: InputFile,
  separator: string,
  keepWhitespace: boolean,
): AsyncGenerator<CsvRow, void, undefined> {
  let [nextLine, endOffset] = [1, 0];
  async function* chunks(): AsyncGenerator<string> {
    let chunk = "";
    let isInQuotes = false;
    for await (const line of readLines(path, ROW_BYTES_MAX, name)) {
      ({ endOffset } = line);
      // Within quotes, a byte order mark and a carriage return are data.
      if (isInQuotes && line.raw.startsWith("\uFEFF")) chunk += "\uFEFF";
      chunk += line.number === 1 ? line.text.replace(SEPARATOR_LINE, "") : line.text;
      if (hasOddQuotes(line.text)) isInQuotes = !isInQuotes;
      chunk += isInQuotes && line.raw.endsWith("\r") ? "\r\n" : "\n";
      if (chunk.length < CHUNK_CHARACTERS) continue;
      yield chunk;
      chunk = "";
    }
    yield chunk;
  }
  const parser = parse({
    delimiter: separator,
    record_delimiter: ["\n", "\r"],
    relax_column_count: true,
    trim: !keepWhitespace,
    raw: true,
    max_record_size: ROW_BYTES_MAX,
    on_record(parsed) {
      // The types of the library ignore the option `raw`.
      const { record, raw } = parsed as unknown as { readonly record: readonly string[]; readonly raw: string };
      const cells = keepWhitespace ? record : record.map((cell) => cell.replaceAll("\r\n", "\n"));
      const forms = splitRawRow(raw, separator).map((written, place) => {
        const isQuoted = written.includes('"');
        return {
          isQuoted,
          hasLostWhitespace: !keepWhitespace && cells[place] !== (isQuoted ? record[place] : written),
        };
      });
      const row: CsvRow = { cells, forms, line: nextLine, endOffset };
      nextLine += raw.match(/\r\n?|\n/gu)?.length ?? 0;
      return cells.every((cell) => cell.trim() === "") ? null : (row as never);
    },
  });
  try {
    // The loop over the parser gets the errors.
    yield* pipeline(chunks(), parser, () => undefined) as AsyncIterable<CsvRow>;
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const isUnclosed = error.code === "CSV_QUOTE_NOT_CLOSED" || error.code === "CSV_MAX_RECORD_SIZE";
    throw inputError(name, nextLine, isUnclosed ? UNCLOSED : STRAY_QUOTE);
  }
}

/** Returns the cells of a valid row as they are written. The library does not tell what it has trimmed. */
function splitRawRow(raw: string, separator: string): readonly string[] {
  // Of a separator of several bytes, the raw row has only the first, which is not valid UTF-8.
  const rawSeparator = Buffer.from(separator).toString("utf8", 0, 1);
  const cells: string[] = [];
  let isInQuotes = false;
  for (const part of raw.replace(/[\r\n]$/u, "").split(rawSeparator)) {
    cells.push(isInQuotes ? cells.pop()! + separator + part : part);
    if (hasOddQuotes(part)) isInQuotes = !isInQuotes;
  }
  return cells;
}

function hasOddQuotes(text: string): boolean {
  let isOdd = false;
  for (let at = text.indexOf('"'); at >= 0; at = text.indexOf('"', at + 1)) isOdd = !isOdd;
  return isOdd;
}

/** Joins cells with commas. It also quotes those that might be taken for another separator or format. */
export function csvLine(cells: readonly string[]): string {
  return cells
    .map((cell) => (/[",;|\t\r\n]|^[\s[{]|\s$/u.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell))
    .join();
}
