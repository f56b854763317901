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

/** @param why - the rest of a sentence that begins with the cell. */
export function cellError(file: string, field: string, { line, cell }: Sample, why: string): Error {
  return inputError(file, line, `${shown(cell)} ${why}`, `column ${shown(field)}`);
}

/** A column without a name is null. */
export function chooseColumns(
  file: string,
  surveyed: readonly (SurveyedColumn | null)[],
  separator: string,
  hints: ColumnHints,
): readonly (Column | null)[] {
  const typed = surveyed.map((column) => column && { ...column, ...chooseType(file, column, hints) });
  const marks = new Set(typed.flatMap((each) => (each?.type === "number" ? (each.survey.decisive?.mark ?? []) : [])));
  return typed.map((column) => {
    if (column === null) return null;
    const { field, type, typeSource, declared } = column;
    return {
      field,
      type,
      typeSource,
      mark: type === "number" ? (hints.mark ?? chooseMark(file, column, separator, marks)) : null,
      isVerbatim: declared === null,
      timeZone: hints.timeZone,
      dateOrder: hints.dateOrder,
    };
  });
}

function chooseType(file: string, column: SurveyedColumn, hints: ColumnHints): Pick<Column, "type" | "typeSource"> {
  const { field, given, declared } = column;
  if (given !== null) return { type: given, typeSource: "option" };
  if (declared !== null) return { type: declared, typeSource: "header" };
  const stored = hints.stored.get(field) ?? "json";
  // A stored field of mixed types says nothing about cells that another program has written.
  if (stored === "json") return { type: guessType(file, column, hints), typeSource: "cells" };
  return { type: stored, typeSource: "records" };
}

function guessType(file: string, { field, survey }: SurveyedColumn, hints: ColumnHints): ColumnType {
  const type = survey.decide(hints.timeZone !== undefined || hints.dateOrder !== undefined);
  if (typeof type !== "string") {
    if (hints.dateOrder === undefined && needsOrder(type.cell)) throw cellError(file, field, type, askForOrder(field));
    const what =
      type.likely === null
        ? "may be text, or a number or date in a form that cannot be read"
        : `is no ${type.likely}, which this column seems to have`;
    const fix = `Correct it (dates as 2030-01-20), or choose a type, as in ${typeOption(field, "text")}`;
    throw cellError(file, field, type, `${what}. ${fix}`);
  }
  // A key cannot be a date or a boolean.
  return field === hints.key && type !== "number" ? "text" : type;
}

/**
 * The column's own cells decide. Returns null if the mark stays open: a cell that depends on it is then refused.
 *
 * @param marks - those that the columns of numbers show.
 */
function chooseMark(
  file: string,
  { field, survey, given, declared }: SurveyedColumn,
  separator: string,
  marks: ReadonlySet<DecimalMark>,
): DecimalMark | null {
  const { decisive, hasComma } = survey;
  if (decisive === null) return separator === "," && !hasComma && !marks.has(",") ? "." : null;
  // Such a cell may be a list of sizes (38,40), or a position (1.1) beside prices with commas.
  const isUnusual = decisive.mark !== USUAL_MARKS[separator] && (separator === "," || marks.size > 1);
  if (isUnusual && (given ?? declared) === null) {
    const why = `may be text, or a number with a decimal ${MARK_NAMES[decisive.mark]}. ${textOrNumber(field)}`;
    throw cellError(file, field, decisive, why);
  }
  return decisive.mark;
}
