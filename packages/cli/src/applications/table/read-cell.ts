/**
 * Reads a cell of CSV as the type of its column. A cell with two plausible values is refused, and the error names the
 * option that resolves it. A declared type may drop the notation of a cell, such as a last zero, but nothing rounds a value.
 */
import { shellWord } from "@quorate/io";
import { keepsDigits } from "../../shared/exact-number.ts";
import { type ColumnType, type DecimalMark, parseBoolean, toNumeral, unguard } from "./cells.ts";
import { parseValue } from "./record-json.ts";
import { DATE_FORMS, type DateOrder, instantIn, needsOrder, parseTimestamp, type TimeZone } from "./timestamps.ts";

export interface Column {
  readonly field: string;
  readonly type: ColumnType;
  readonly typeSource: "option" | "header" | "records" | "cells";
  /** Whether another program has written it, so that `null` and apostrophes in a text mean nothing. */
  readonly isVerbatim: boolean;
  /** Null if the file does not show it. */
  readonly mark: DecimalMark | null;
  readonly timeZone: TimeZone | undefined;
  readonly dateOrder: DateOrder | undefined;
}

const SQL_BOOLEANS = new Map(Object.entries({ t: true, f: false, 1: true, 0: false }));
const NOT_FINITE = /^(?:nan|[+-]?inf(?:inity)?)$/iu;
/** Excel and LibreOffice save a code of 12 or more digits like this. */
const ROUNDED_CODE = /^\d(?:\.\d+)?E\+(?:1[1-9]|[2-9]\d)$/u;
/** A plus sign, a leading zero, a last zero or point (1.10), or the E of an article number (12E3). */
const LOST_NOTATION = /^\+|^-?0\d|\.(?:\d*0)?$|^\d+e\d+$/iu;

/**
 * Reads a cell that is not empty.
 *
 * @throws TypeError that says what the cell should be.
 */
export function readCell(cell: string, column: Column): unknown {
  const { type, isVerbatim } = column;
  if (type === "text" && isVerbatim) return cell;
  if (type === "text") return cell === "null" ? null : unguard(cell);
  const text = cell.trim();
  if (text.toLowerCase() === "null") return null;
  if (type === "json") return parseValue({ file: "as JSON", text: isVerbatim ? text : unguard(text) });
  if (type === "date") return readDate(text, column);
  if (type === "number") return readNumber(text, column);
  return parseBoolean(text) ?? SQL_BOOLEANS.get(text.toLowerCase()) ?? fail("it must be true or false, t or f, 1 or 0");
}

export function typeOption(field: string, type: ColumnType): string {
  return `--column ${shellWord(`${field}:${type}`)}`;
}

export function textOrNumber(field: string): string {
  return `Add ${typeOption(field, "text")} to keep it as written, or ${typeOption(field, "number")}`;
}

/** The rest of a sentence that begins with a cell such as 01/03/2024. */
export function askForOrder(field: string): string {
  const fix = "Add --date-order dmy if the day comes first, or --date-order mdy";
  return `has its year last, and countries differ in the order of day and month. ${fix}. ${keepAsText(field)}`;
}

function readNumber(text: string, column: Column): number {
  const { field, typeSource } = column;
  if (NOT_FINITE.test(text)) {
    if (typeSource !== "option") fail(`it is not a finite number. ${textOrNumber(field)}`);
    return Number(text.replace(/inf.*/iu, "Infinity"));
  }
  const numeral = readNumeral(text, column.mark);
  // The sum turns the -0.00 of a spreadsheet into 0.
  const number = Number(numeral) + 0;
  const isLarge = Math.abs(number) > Number.MAX_SAFE_INTEGER;
  if (isLarge && !/e/iu.test(numeral)) fail(`an integer above 2^53 would be rounded. ${keepAsText(field)}`);
  if (!keepsDigits(numeral)) fail(`it would be rounded to ${number}. Round it in the file. ${keepAsText(field)}`);
  if (typeSource === "option") return number;
  if (ROUNDED_CODE.test(numeral)) fail(`it may be a code that a spreadsheet has rounded. ${textOrNumber(field)}`);
  if (typeSource !== "header" && LOST_NOTATION.test(numeral))
    fail(`it may be a code or a version, but would become the number ${number}. ${textOrNumber(field)}`);
  return number;
}

function readNumeral(text: string, mark: DecimalMark | null): string {
  if (mark !== null) return toNumeral(text, mark) ?? fail(`it must be a number such as -1234${mark}5`);
  const [withPoint, withComma] = [toNumeral(text, "."), toNumeral(text, ",")];
  if (withPoint !== null && withComma !== null && withPoint !== withComma)
    fail(`it may be ${Number(withPoint)} or ${Number(withComma)}. Add --decimal point or --decimal comma`);
  return withPoint ?? withComma ?? fail("it must be a number such as -1234.5");
}

function readDate(text: string, { field, timeZone, dateOrder }: Column): Date {
  const time = parseTimestamp(text, dateOrder);
  if (time === null && dateOrder === undefined && needsOrder(text)) fail(`it ${askForOrder(field)}`);
  const { wall, instant, isTruncated } = time ?? fail(`it must be ${DATE_FORMS}`);
  if (isTruncated) fail(`a date holds only milliseconds. Cut off the rest in the file. ${keepAsText(field)}`);
  if (instant !== null) return instant;
  if (timeZone === undefined)
    fail(`it has no time zone. Add --time-zone UTC, or a zone such as Europe/Berlin. ${keepAsText(field)}`);
  const local = instantIn(timeZone, wall);
  if (local instanceof Date) return local;
  return fail(`the clocks of that zone ${local} this time. Add its offset to the cell, such as +01:00`);
}

function keepAsText(field: string): string {
  return `To keep it as written, add ${typeOption(field, "text")}`;
}

function fail(why: string): never {
  throw new TypeError(why);
}
