/** Reads the records of a file of JSON Lines or CSV. */
import { reasonOf } from "@quorate/base";
import { inputError, type InputFile, readLines } from "@quorate/io";
import { type CsvRow, findSeparator, readCsv } from "@quorate/io/csv";
import { shown } from "@quorate/io/json";
import type { Row } from "@quorate/kv";
import { cellError, chooseColumns, type ColumnHints, type SurveyedColumn } from "./choose-columns.ts";
import { ColumnSurvey } from "./column-survey.ts";
import { type Column, readCell } from "./read-cell.ts";
import { readHeader } from "./read-header.ts";
import { parseRecord } from "./record-json.ts";

/** The largest record takes 6 MiB if JSON escapes each of its bytes. */
const LINE_BYTES_MAX = 16 << 20;

export type Format = "jsonl" | "csv";

export interface ReadRecord {
  readonly record: Row;
  readonly line: number;
  readonly endOffset: number;
}

export interface CsvHints extends ColumnHints {
  readonly separator: string | undefined;
  readonly keepWhitespace: boolean;
  onProgress(endOffset: number): void;
  /** Gets the columns whose type only their cells have told, as `NAME:TYPE`. */
  onGuessed(columns: readonly string[]): void;
}

export function formatOfName(file: string): Format | undefined {
  return /\.csv$/iu.test(file) ? "csv" : /\.(?:jsonl|ndjson)$/iu.test(file) ? "jsonl" : undefined;
}

export async function formatOfContent(input: InputFile): Promise<Format> {
  for await (const { text } of readLines(input.path, LINE_BYTES_MAX, input))
    if (text.trim() !== "") return /^\s*(?:[{[]|\/\/)/u.test(text) ? "jsonl" : "csv";
  return "jsonl";
}

export async function* readJsonLines(input: InputFile): AsyncGenerator<ReadRecord> {
  for await (const { text, number: line, endOffset } of readLines(input.path, LINE_BYTES_MAX, input)) {
    // A lone carriage return ends no line, but may separate objects.
    for (const object of text.split("\r")) {
      if (/^\s*(?:\/\/.*)?$/u.test(object)) continue;
      if (/^\s*(?:\[|\{\s*$)/u.test(object))
        throw inputError(input.name, line, "each line must be one whole JSON object. To convert a list: jq -c '.[]'");
      yield { record: parseRecord({ file: input.name, text: object, line }), line, endOffset };
    }
  }
}

/** Reads the file once to find the types of its columns. Returns a function that reads its records. */
export async function surveyCsv(input: InputFile, hints: CsvHints): Promise<() => AsyncGenerator<ReadRecord>> {
  const separator = hints.separator ?? (await findSeparator(input));
  const readRows = (): AsyncIterable<CsvRow> => readCsv(input, separator, hints.keepWhitespace);
  const { surveyed, hasEmptyTexts } = await surveyRows(input.name, readRows(), hints);
  const columns = chooseColumns(input.name, surveyed, separator, hints);
  const guessed = columns.flatMap((each) => (each?.typeSource === "cells" ? `${each.field}:${each.type}` : []));
  if (guessed.length > 0) hints.onGuessed(guessed);

  function readField(column: Column, { cells, forms, line }: CsvRow, place: number): [string, unknown][] {
    const { field, type } = column;
    const cell = cells[place]!;
    const { isQuoted, hasLostWhitespace } = forms[place]!;
    if (type === "text" && hasLostWhitespace) {
      const why =
        "would lose its outer spaces or carriage returns. To keep them, add --keep-whitespace. Otherwise remove them";
      throw cellError(input.name, field, { line, cell }, why);
    }
    if (type === "text" && cell === "") return isQuoted && hasEmptyTexts ? [[field, ""]] : [];
    if (type !== "text" && cell.trim() === "") return [];
    try {
      return [[field, readCell(cell, column)]];
    } catch (error) {
      throw cellError(input.name, field, { line, cell }, `cannot be read: ${reasonOf(error)}`);
    }
  }

  return async function* () {
    let header: CsvRow | undefined;
    for await (const row of readRows()) {
      if ((header ??= row) === row) continue;
      const fields = columns.flatMap((column, place) => (column === null ? [] : readField(column, row, place)));
      yield { record: Object.fromEntries(fields), line: row.line, endOffset: row.endOffset };
    }
  };
}

/**
 * A column without a name is null. `hasEmptyTexts` says whether `""` differs from a missing value, as in the exports of
 * databases. It does not if the writer quotes all names and all empty cells.
 */
async function surveyRows(
  file: string,
  rows: AsyncIterable<CsvRow>,
  hints: CsvHints,
): Promise<{ readonly surveyed: readonly (SurveyedColumn | null)[]; readonly hasEmptyTexts: boolean }> {
  let header: CsvRow | undefined;
  let surveyed: readonly (SurveyedColumn | null)[] = [];
  let hasEmptyTexts = false;
  for await (const row of rows) {
    if (header === undefined) {
      header = row;
      surveyed = readHeader(file, header, hints).map(
        (column) => column && { ...column, survey: new ColumnSurvey(column.field, hints.dateOrder) },
      );
      hasEmptyTexts = row.forms.some(({ isQuoted }, place) => !isQuoted && surveyed[place] !== null);
      continue;
    }
    checkShape(file, header, row);
    for (const [place, column] of surveyed.entries()) {
      if (column === null) continue;
      const cell = row.cells[place]!;
      const type = column.given ?? column.declared;
      if (type === null || type === "number") column.survey.add(cell.trim(), row.line);
      hasEmptyTexts ||= cell === "" && !row.forms[place]!.isQuoted;
    }
    hints.onProgress(row.endOffset);
  }
  if (header === undefined) throw inputError(file, 0, "it is empty, but its first line must name the fields");
  return { surveyed, hasEmptyTexts };
}

function checkShape(file: string, header: CsvRow, { cells, line }: CsvRow): void {
  const isNamed = (place: number): boolean => (header.cells[place] ?? "").trim() !== "";
  const width = header.cells.findLastIndex((_, place) => isNamed(place)) + 1;
  const stray = cells.findIndex((cell, place) => cell.trim() !== "" && !isNamed(place));
  if (cells.length < width)
    throw inputError(
      file,
      line,
      `the row has only ${cells.length} of the ${width} cells that line ${header.line} names`,
    );
  if (stray >= 0) {
    const why = `cell ${stray + 1}, ${shown(cells[stray])}, has no name in line ${header.line}`;
    throw inputError(file, line, `${why}. Name its column, or put a cell with a separator into quotes`);
  }
  if (header.cells.every((name, place) => name === (cells[place] ?? "")) && width > 1)
    throw inputError(file, line, "the row repeats the names of the columns. Remove it");
}
