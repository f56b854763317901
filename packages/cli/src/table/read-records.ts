/** Reads the records of a file of JSON Lines or CSV. */
import { reasonOf } from "@quorate/base";
import { inputError, type InputFile, readLines, shellWord } from "@quorate/io";
import { type CsvRow, findSeparator, readCsv } from "@quorate/io/csv";
import { normalName, shown } from "@quorate/io/json";
import type { Row } from "@quorate/kv";
import { type ColumnType, type DecimalMark, parseCell, parseHeader } from "./cells.ts";
import { ColumnSurvey } from "./column-survey.ts";
import { parseRecord } from "./record-json.ts";

/** The largest record takes 6 MiB if JSON escapes each of its bytes. */
const LINE_BYTES_MAX = 16 << 20;

export type Format = "jsonl" | "csv";

export interface ReadRecord {
  readonly record: Row;
  readonly line: number;
  readonly endOffset: number;
}

export interface CsvHints {
  readonly key: string;
  /** The types that the operator has given. */
  readonly given: ReadonlyMap<string, ColumnType>;
  /** The types that stored records have. */
  readonly stored: ReadonlyMap<string, ColumnType | null>;
  readonly mark: DecimalMark | undefined;
  onProgress(endOffset: number): void;
  /** Gets the columns whose type only their cells have told, as `NAME:TYPE`. */
  onGuessed(columns: readonly string[]): void;
}

interface Column {
  readonly field: string;
  readonly type: ColumnType;
  /** Whether it is text as other programs write it, in which `null` and apostrophes mean nothing. */
  readonly isVerbatim: boolean;
}

export function formatOfName(file: string): Format | undefined {
  return /\.csv$/iu.test(file) ? "csv" : /\.(?:jsonl|ndjson)$/iu.test(file) ? "jsonl" : undefined;
}

export async function formatOfContent({ path, name }: InputFile): Promise<Format> {
  for await (const { text } of readLines(path, LINE_BYTES_MAX, name))
    if (text.trim() !== "") return /^\s*(?:[{[]|\/\/)/u.test(text) ? "jsonl" : "csv";
  return "jsonl";
}

export async function* readJsonLines({ path, name }: InputFile): AsyncGenerator<ReadRecord> {
  for await (const { text, number: line, endOffset } of readLines(path, LINE_BYTES_MAX, name)) {
    // A lone carriage return ends no line, but may separate objects.
    for (const object of text.split("\r")) {
      if (/^\s*(?:\/\/.*)?$/u.test(object)) continue;
      if (/^\s*(?:\[|\{\s*$)/u.test(object))
        throw inputError(name, line, "each line must be one whole JSON object. To convert a list: jq -c '.[]'");
      yield { record: parseRecord({ file: name, text: object, line }), line, endOffset };
    }
  }
}

/** Reads the file once to find the types of its columns. Returns a function that reads its records. */
export async function surveyCsv(input: InputFile, hints: CsvHints): Promise<() => AsyncGenerator<ReadRecord>> {
  const separator = await findSeparator(input);
  const { columns, mark } = await findColumns(input, separator, hints);
  return async function* () {
    let header: CsvRow | undefined;
    for await (const row of readCsv(input, separator)) {
      const { cells, line, endOffset } = row;
      if ((header ??= row) === row) continue;
      const fields = columns.flatMap((column, place) => {
        const cell = cells[place] ?? "";
        if (column === null || (column.type === "text" ? cell : cell.trim()) === "") return [];
        try {
          return [[column.field, column.isVerbatim ? cell : parseCell(cell, column.type, mark)] as const];
        } catch (error) {
          throw inputError(input.name, line, `${shown(cell)} cannot be read: ${reasonOf(error)}`, nameOf(column.field));
        }
      });
      yield { record: Object.fromEntries(fields), line, endOffset };
    }
  };
}

/** A column without a name is null. */
async function findColumns(
  input: InputFile,
  separator: string,
  hints: CsvHints,
): Promise<{ readonly columns: readonly (Column | null)[]; readonly mark: DecimalMark | null }> {
  let header: CsvRow | undefined;
  let names: ReturnType<typeof readHeader> = [];
  let surveys: readonly ColumnSurvey[] = [];
  for await (const row of readCsv(input, separator)) {
    if (header === undefined) {
      names = readHeader(input.name, (header = row), hints);
      surveys = names.map((name) => new ColumnSurvey(name?.[0] ?? ""));
      continue;
    }
    checkShape(input.name, header, row);
    for (const [place, survey] of surveys.entries())
      if ((names[place]?.[1] ?? "number") === "number") survey.add(row.cells[place]?.trim() ?? "", row.line);
    hints.onProgress(row.endOffset);
  }
  if (header === undefined) throw inputError(input.name, 0, "it is empty, but its first line must name the fields");
  const guessed: string[] = [];
  const columns = names.map((name, place): Column | null => {
    if (name === null) return null;
    const [field, declared] = name;
    // A stored field of mixed types says nothing about cells that another program has written.
    const stored = hints.stored.get(field) === "json" ? null : hints.stored.get(field);
    const known = hints.given.get(field) ?? declared ?? stored;
    const type = known ?? surveys[place]!.decide();
    if (typeof type !== "string") {
      const what =
        type.likely === null
          ? "may be text, or a number or date in a form that cannot be read"
          : `is no ${type.likely}, which this column seems to have`;
      const fix = `Correct it (dates as 2030-01-20), or choose a type, as in --column ${shellWord(`${field}:text`)}`;
      throw inputError(input.name, type.line, `${shown(type.cell)} ${what}. ${fix}`, nameOf(field));
    }
    if (type !== known) guessed.push(`${field}:${type}`);
    return { field, type, isVerbatim: type === "text" && declared === null };
  });
  if (guessed.length > 0) hints.onGuessed(guessed);
  const numbers = surveys.filter((_, place) => columns[place]?.type === "number");
  // Where the decimal mark is a comma, spreadsheets choose another separator.
  const usual = separator === "," && !numbers.some(({ hasComma }) => hasComma) ? "." : null;
  return { columns, mark: hints.mark ?? numbers.find(({ mark }) => mark !== null)?.mark ?? usual };
}

function readHeader(
  file: string,
  { cells, line }: CsvRow,
  { key, given, stored }: CsvHints,
): readonly (ReturnType<typeof parseHeader> | null)[] {
  const names = cells.map((cell) => (cell.trim() === "" ? null : parseHeader(cell)));
  const fields = names.flatMap((name) => name?.[0] ?? []);
  const fail = (why: string): never => {
    throw inputError(file, line, why);
  };
  const twice = fields.find((field, place) => fields.indexOf(field) < place);
  if (twice !== undefined) fail(`two columns have the name ${shown(twice)}. Rename or remove one`);
  for (const [field] of names.filter((name) => name?.[1] === null) as [string, null][]) {
    const meant = [key, ...stored.keys()].find(
      (each) => !fields.includes(each) && normalName(each) === normalName(field),
    );
    if (meant !== undefined && !stored.has(field))
      fail(`the ${nameOf(field)} is spelt ${shown(meant)} in the table. Rename the column`);
  }
  if (!fields.includes(key))
    fail(
      `no column has the name of the key, ${shown(key)}. The first line must name the fields, but has ${shown(cells.join())}`,
    );
  const unknown = [...given.keys()].find((field) => !fields.includes(field));
  if (unknown !== undefined) fail(`--column names ${shown(unknown)}, but no column has that name`);
  return names;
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

function nameOf(field: string): string {
  return `column ${shown(field)}`;
}
