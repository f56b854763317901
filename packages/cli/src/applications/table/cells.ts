/**
 * The notation of the cells of CSV. Spreadsheets add and drop quotes at will, so the type of a cell is that
 * of its column, which an export writes after the name, as in `due:date`.
 */
import { isPlainNumber } from "@quorate/io";
import { showValue } from "./record-json.ts";

export const COLUMN_TYPES = ["text", "number", "boolean", "date", "json"] as const;
export type ColumnType = (typeof COLUMN_TYPES)[number];
export type DecimalMark = "." | ",";

/** A spreadsheet that expects another separator also begins a cell after these characters. */
const CELL_START = String.raw`(?<=^|[;\t\r\n])`;
const FORMULA = `(?='*[ "]*[=+\\-@＝＋－＠])`;
const MISTAKABLE = String.raw`(?='*(?:\s|null$|$))`;
const TO_GUARD = new RegExp(`^${MISTAKABLE}|${CELL_START}${FORMULA}`, "gu");
const GUARDS = new RegExp(`^'${MISTAKABLE}|${CELL_START}'${FORMULA}`, "gu");
/** Editors and spreadsheets would change or drop these. */
const FRAGILE = /[^\P{Cc}\t\n]|\uFEFF/u;
const HEADER = new RegExp(`^(.*):(${COLUMN_TYPES.join("|")})$`, "isu");
const NUMBERS: Readonly<Record<DecimalMark, RegExp>> = {
  ".": /^[+-]?(?=\.?\d)(?:\d*|[1-9]\d{0,2}([, '’])\d{3}(?:\1\d{3})*)(?:\.\d*)?(?:e[+-]?\d+)?$/iu,
  ",": /^[+-]?(?=,?\d)(?:\d*|[1-9]\d{0,2}([. '’])\d{3}(?:\1\d{3})*)(?:,\d+)?(?:e[+-]?\d+)?$/iu,
};

/** Returns the narrowest column that keeps a value; null for null, which fits all. */
export function typeOfValue(value: unknown): ColumnType | null {
  if (value === null) return null;
  if (typeof value === "string") return FRAGILE.test(value) ? "json" : "text";
  if (typeof value === "number") return isPlainNumber(value) ? "number" : "json";
  if (typeof value === "boolean") return "boolean";
  return value instanceof Date && /^\d/u.test(value.toISOString()) ? "date" : "json";
}

/** Widens the types of the columns, so that they keep this record, too. */
export function addTypes(types: Map<string, ColumnType | null>, record: object): void {
  for (const [field, value] of Object.entries(record)) {
    const [old, type] = [types.get(field) ?? null, typeOfValue(value)];
    types.set(field, old === null || type === null || old === type ? (old ?? type) : "json");
  }
}

/** Returns null for a field that CSV cannot name. */
export function showHeader(field: string, type: ColumnType): string | null {
  return FRAGILE.test(field) ? null : guard(`${field}:${type}`);
}

export function parseHeader(cell: string): readonly [field: string, type: ColumnType | null] {
  const [, field, type] = HEADER.exec(unguard(cell.trim())) ?? [];
  return field === undefined ? [cell.trim(), null] : [field, type!.toLowerCase() as ColumnType];
}

export function showCell(value: unknown, type: ColumnType): string {
  if (value === null) return "null";
  if (type === "text" || type === "json") return guard(type === "text" ? (value as string) : showValue(value));
  return value instanceof Date ? value.toISOString() : showValue(value);
}

export function parseBoolean(text: string): boolean | null {
  return /^(?:true|false)$/iu.test(text) ? text.length === 4 : null;
}

/** Rewrites a number with this decimal mark, and perhaps groups of thousands, as JavaScript reads it; otherwise null. */
export function toNumeral(text: string, mark: DecimalMark): string | null {
  const plain = text.replace("\u2212", "-").replaceAll(/[\u00A0\u2009\u202F]/gu, " ");
  const match = NUMBERS[mark].exec(plain);
  return match && (match[1] === undefined ? plain : plain.replaceAll(match[1], "")).replace(",", ".");
}

/** Puts an apostrophe before what would be a formula, null or an empty cell, and before what looks guarded already. */
function guard(text: string): string {
  return text.replace(TO_GUARD, "'");
}

export function unguard(cell: string): string {
  return cell.replace(GUARDS, "");
}
