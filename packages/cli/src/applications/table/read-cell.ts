/**
 * Reads a cell of CSV as the type of its column. A cell with two plausible values is refused, and the error names the
 * option that resolves it. If the column decides for a value that drops digits, it gets a warning.
 */
import { shellWord } from "@quorate/io";
import { keepsDigits, mayRound } from "../exact-number.ts";
import { type ColumnType, type DecimalMark, parseBoolean, toNumeral, unguard } from "./cells.ts";
import { parseValue } from "./record-json.ts";
import { DATE_FORMS, type DateOrder, instantIn, needsOrder, parseTimestamp, type TimeZone } from "./timestamps.ts";

export interface Column {
  readonly field: string;
  readonly type: ColumnType;
  readonly typeSource: "option" | "header" | "records" | "cells";
  readonly isKey: boolean;
  /** Whether another program has written it, so that `null` and apostrophes in a text mean nothing. */
  readonly isVerbatim: boolean;
  /** Null if the file does not show it. */
  readonly mark: DecimalMark | null;
  /** Whether a number has a fraction, which a column of identifiers would not. */
  readonly hasFractions: boolean;
  /** Whether trailing zeros only pad its numbers to the same number of decimals. */
  readonly hasFixedScale: boolean;
  readonly timeZone: TimeZone | undefined;
  readonly dateOrder: DateOrder | undefined;
}

/** Gets the rest of a sentence that begins with the cell. It is the same for all cells with the same cause. */
type Warn = (why: string) => void;

const SQL_BOOLEANS = new Map(Object.entries({ t: true, f: false, 1: true, 0: false }));
const NOT_FINITE = /^(?:nan|[+-]?inf(?:inity)?)$/iu;
/** Excel and LibreOffice save a code of 12 or more digits like this. */
const ROUNDED_CODE = /^\d(?:\.\d+)?E\+(?:1[1-9]|[2-9]\d)$/u;
const PHONE_NUMBER = /^\+[\d ]{7,}$/u;
/** A postcode or an article number, but neither the month 01 nor 1e5. */
const WHOLE_CODE = /^(?:0\d{2,}|\d{2,}E\d+|\d{2,}e\d{2,})$/u;
/** A time such as 08.30, a day such as 01.02, or a class such as 001.1. */
const DOTTED_CODE = /^0\d\d?\.\d{1,3}$/u;
const VERSION = /^\d+\.[1-9]\d*0$/u;

/**
 * Reads a cell that is not empty.
 *
 * @throws TypeError that says what the cell should be.
 */
export function readCell(cell: string, column: Column, warn: Warn): unknown {
  const { type, isVerbatim } = column;
  if (type === "text" && isVerbatim) return cell;
  if (type === "text") return cell === "null" ? null : unguard(cell);
  const text = cell.trim();
  if (text.toLowerCase() === "null") return null;
  if (type === "json") {
    const onRounded = (): void => warn("has a number that is rounded. To keep all its digits, put it into quotes");
    return parseValue({ file: "as JSON", text: isVerbatim ? text : unguard(text), warn: onRounded });
  }
  if (type === "date") return readDate(text, column, warn);
  if (type === "number") return readNumber(text, column, warn);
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

function readNumber(text: string, column: Column, warn: Warn): number {
  const { field, typeSource, isKey } = column;
  if (NOT_FINITE.test(text)) {
    if (typeSource !== "option") fail(`it is not a finite number. ${textOrNumber(field)}`);
    return Number(text.replace(/inf.*/iu, "Infinity"));
  }
  const numeral = readNumeral(text, column.mark);
  // The sum turns the -0.00 of a spreadsheet into 0.
  const number = Number(numeral) + 0;
  const isExact = keepsDigits(numeral);
  const isLarge = Math.abs(number) > Number.MAX_SAFE_INTEGER;
  if (isLarge && !/e/iu.test(numeral)) fail(`an integer above 2^53 would be rounded. ${keepAsText(field)}`);
  if (!isExact && (isLarge || number === 0)) fail(`it would be rounded to ${number}. ${keepAsText(field)}`);
  if (!isExact) {
    const isAllowed = typeSource === "option" || (mayRound(numeral) && (!isKey || typeSource === "header"));
    if (!isAllowed) fail(`it would be rounded to ${number}. ${textOrNumber(field)}`);
    warn(`has more digits than a number holds, and is rounded. ${keepAsText(field)}`);
  }
  if (typeSource === "option") return number;
  if (typeSource !== "header" && mayBeCode(text, numeral, column))
    fail(`it may be a code, but would become the number ${number}. ${textOrNumber(field)}`);
  if (/^[+-]?0\d/u.test(numeral)) warn(`loses its leading zero. ${textOrNumber(field)}`);
  if (isKey && VERSION.test(numeral)) warn(`loses its last zero. ${textOrNumber(field)}`);
  if (typeSource !== "header" && /^\d+e\d+$/iu.test(text)) warn(`is read with an exponent. ${textOrNumber(field)}`);
  if (ROUNDED_CODE.test(numeral)) {
    const why = `may be a code that a spreadsheet has rounded. ${textOrNumber(field)}`;
    if (isLarge) fail(`it ${why}`);
    warn(why);
  }
  if (text.startsWith("+") && (typeSource === "cells" || isKey || PHONE_NUMBER.test(text)))
    warn(`loses its plus sign. ${textOrNumber(field)}`);
  return number;
}

function readNumeral(text: string, mark: DecimalMark | null): string {
  if (mark !== null) return toNumeral(text, mark) ?? fail(`it must be a number such as -1234${mark}5`);
  const [withPoint, withComma] = [toNumeral(text, "."), toNumeral(text, ",")];
  if (withPoint !== null && withComma !== null && withPoint !== withComma)
    fail(`it may be ${Number(withPoint)} or ${Number(withComma)}. Add --decimal point or --decimal comma`);
  return withPoint ?? withComma ?? fail("it must be a number such as -1234.5");
}

/** Finds postal codes, telephone numbers, article numbers such as 12E3, and keys that might replace another record. */
function mayBeCode(text: string, numeral: string, { isKey, typeSource, hasFractions, hasFixedScale }: Column): boolean {
  if (isKey) {
    const mayBeVersion = VERSION.test(text) && numeral === text && !hasFixedScale;
    return mayBeVersion || /^\+?0\d|^\d+e\d+$/iu.test(numeral) || PHONE_NUMBER.test(text);
  }
  if (DOTTED_CODE.test(text)) return typeSource === "cells";
  return !hasFractions && (WHOLE_CODE.test(text) || PHONE_NUMBER.test(text));
}

function readDate(text: string, { field, typeSource, timeZone, dateOrder }: Column, warn: Warn): Date {
  const time = parseTimestamp(text, dateOrder);
  if (time === null && dateOrder === undefined && needsOrder(text)) fail(`it ${askForOrder(field)}`);
  const { wall, instant, isTruncated } = time ?? fail(`it must be ${DATE_FORMS}`);
  if (isTruncated && typeSource === "cells")
    fail(`a date holds only milliseconds. To drop the rest, add ${typeOption(field, "date")}. ${keepAsText(field)}`);
  if (isTruncated) warn(`is truncated to milliseconds. ${keepAsText(field)}`);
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
