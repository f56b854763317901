/** Chooses the type and the decimal mark of each column of CSV, once all its cells have been surveyed. */
import { inputError } from "@quorate/io";
import { shown } from "@quorate/io/json";
import type { ColumnType, DecimalMark } from "./cells.ts";
import type { ColumnSurvey, Sample } from "./column-survey.ts";
import { askForOrder, type Column, textOrNumber, typeOption } from "./read-cell.ts";
import type { HeaderHints, NamedColumn } from "./read-header.ts";
import { type DateOrder, needsOrder, type TimeZone } from "./timestamps.ts";

/** Where the decimal mark is a comma, spreadsheets separate by semicolons. */
const USUAL_MARKS: Readonly<Record<string, DecimalMark>> = { ",": ".", ";": "," };
const MARK_NAMES = { ".": "point", ",": "comma" } as const;

export interface ColumnHints extends HeaderHints {
  readonly mark: DecimalMark | undefined;
  readonly timeZone: TimeZone | undefined;
  readonly dateOrder: DateOrder | undefined;
}

export interface SurveyedColumn extends NamedColumn {
  readonly survey: ColumnSurvey;
}

/** Reports problems with cells. `why` is the rest of a sentence that begins with the cell. */
export class CellReporter {
  readonly #file: string;
  readonly #onWarning: (message: string) => void;
  readonly #warned = new Set<string>();

  constructor(file: string, onWarning: (message: string) => void) {
    this.#file = file;
    this.#onWarning = onWarning;
  }

  error(field: string, { line, cell }: Sample, why: string): Error {
    return inputError(this.#file, line, `${shown(cell)} ${why}`, `column ${shown(field)}`);
  }

  /** Warns once for each column and cause. */
  warn(field: string, sample: Sample, why: string): void {
    const id = `${field}\n${why}`;
    if (this.#warned.has(id)) return;
    this.#warned.add(id);
    this.#onWarning(this.error(field, sample, why).message);
  }
}

/** A column without a name is null. */
export function chooseColumns(
  surveyed: readonly (SurveyedColumn | null)[],
  separator: string,
  hints: ColumnHints,
  reporter: CellReporter,
): readonly (Column | null)[] {
  const typed = surveyed.map((column) => column && { ...column, ...chooseType(column, hints, reporter) });
  const numbers = typed.flatMap((each) => (each?.type === "number" ? each.survey : []));
  return typed.map((column) => {
    if (column === null) return null;
    const { field, type, typeSource, declared, survey } = column;
    return {
      field,
      type,
      typeSource,
      mark: type === "number" ? (hints.mark ?? chooseMark(column, separator, numbers, reporter)) : null,
      isKey: field === hints.key,
      isVerbatim: declared === null,
      hasFractions: survey.decisive !== null,
      hasFixedScale: survey.hasFixedScale && !survey.mayBeNumbering,
      timeZone: hints.timeZone,
      dateOrder: hints.dateOrder,
    };
  });
}

function chooseType(
  column: SurveyedColumn,
  hints: ColumnHints,
  reporter: CellReporter,
): Pick<Column, "type" | "typeSource"> {
  const { field, given, declared, survey } = column;
  if (given !== null) return { type: given, typeSource: "option" };
  if (declared !== null) return { type: declared, typeSource: "header" };
  const stored = hints.stored.get(field) ?? "json";
  // A stored field of mixed types says nothing about cells that another program has written.
  const type = stored === "json" ? guessType(column, hints, reporter) : stored;
  if (type === "number" && survey.possibleVersion !== null)
    reporter.warn(field, survey.possibleVersion, `loses its last zero, which a version needs. ${textOrNumber(field)}`);
  return { type, typeSource: stored === "json" ? "cells" : "records" };
}

function guessType({ field, survey }: SurveyedColumn, hints: ColumnHints, reporter: CellReporter): ColumnType {
  const isKey = field === hints.key;
  const type = survey.decide(hints.timeZone !== undefined || hints.dateOrder !== undefined);
  if (typeof type !== "string") {
    if (hints.dateOrder === undefined && needsOrder(type.cell)) throw reporter.error(field, type, askForOrder(field));
    const what =
      type.likely === null
        ? "may be text, or a number or date in a form that cannot be read"
        : `is no ${type.likely}, which this column seems to have`;
    const fix = `Correct it (dates as 2030-01-20), or choose a type, as in ${typeOption(field, "text")}`;
    throw reporter.error(field, type, `${what}. ${fix}`);
  }
  if (type === "number" && survey.collision !== null && (isKey || survey.mayBeNumbering)) {
    const [first, second] = survey.collision;
    const why = `would become the same number as ${shown(first.cell)} in line ${first.line}`;
    throw reporter.error(field, second, `${why}. ${textOrNumber(field)}`);
  }
  // A key cannot be a date or a boolean.
  if (isKey) return type === "number" ? type : "text";
  if (survey.possibleBoolean !== null)
    reporter.warn(field, survey.possibleBoolean, `stays text. For true and false, add ${typeOption(field, "boolean")}`);
  return type;
}

/**
 * The column's own cells decide, or else the other columns, if they agree. A column that may hold positions (1.1) or
 * lists (38,40) counts only if the separator suggests its mark, too. Returns null if the mark stays open: a cell that
 * depends on it is then refused.
 *
 * @param numbers - the surveys of all columns of numbers.
 */
function chooseMark(
  { field, survey }: SurveyedColumn,
  separator: string,
  numbers: readonly ColumnSurvey[],
  reporter: CellReporter,
): DecimalMark | null {
  const { decisive, ambiguous, hasComma } = survey;
  const usual = USUAL_MARKS[separator];
  const marks = marksOf(numbers);
  if (decisive !== null) {
    if (decisive.mark !== usual && (separator === "," || marks.size > 1)) {
      const fix = `If it is not a number, add ${typeOption(field, "text")}`;
      reporter.warn(field, decisive, `is read with a decimal ${MARK_NAMES[decisive.mark]}. ${fix}`);
    }
    return decisive.mark;
  }
  if (separator === "," && !hasComma && !marks.has(",")) return ".";
  const [mark, otherMark] = marksOf(
    numbers.filter((each) => each.decisive?.mark === usual || !(each.mayBeNumbering || each.mayBeLists)),
  );
  if (ambiguous === null || mark === undefined || otherMark !== undefined) return null;
  const name = MARK_NAMES[mark];
  reporter.warn(
    field,
    ambiguous,
    `is read with a decimal ${name}, like other columns. To confirm, add --decimal ${name}`,
  );
  return mark;
}

function marksOf(surveys: readonly ColumnSurvey[]): ReadonlySet<DecimalMark> {
  return new Set(surveys.flatMap(({ decisive }) => decisive?.mark ?? []));
}
