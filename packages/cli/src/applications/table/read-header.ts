/** Finds the field that each column of CSV names. */
import { inputError } from "@quorate/io";
import type { CsvRow } from "@quorate/io/csv";
import { normalName, shown } from "@quorate/io/json";
import { type ColumnType, parseHeader } from "./cells.ts";

export interface HeaderHints {
  readonly key: string;
  /** The types that the operator has given. */
  readonly given: ReadonlyMap<string, ColumnType>;
  /** The types that stored records have. */
  readonly stored: ReadonlyMap<string, ColumnType | null>;
}

export interface NamedColumn {
  readonly field: string;
  /** The type in the header. */
  readonly declared: ColumnType | null;
  /** The type in `--column`. */
  readonly given: ColumnType | null;
}

/** A column without a name is null. */
export function readHeader(file: string, { cells, line }: CsvRow, hints: HeaderHints): readonly (NamedColumn | null)[] {
  const { key, given } = hints;
  const fail = (why: string): never => {
    throw inputError(file, line, why);
  };
  const headers = cells.map((cell) => (cell.trim() === "" ? null : parseHeader(cell)));
  const names = headers.flatMap((header) => header?.[0] ?? []);
  const twice = names.find((name, place) => names.indexOf(name) < place);
  if (twice !== undefined) fail(`two columns have the name ${shown(twice)}. Rename or remove one`);
  const columns = headers.map((header) => {
    if (header === null) return null;
    const [field, declared] = header;
    const [similar] = otherSpellings(field, declared, hints).filter((each) => !names.includes(each));
    if (similar !== undefined) {
      const asNew = similar === key ? "" : `, or to ${shown(`${field}:text`)} for a new field of that type`;
      fail(`the column ${shown(field)} is spelt unlike the table's field. Rename it to ${shown(similar)}${asNew}`);
    }
    return { field, declared, given: given.get(field) ?? null };
  });
  if (!names.includes(key)) {
    const found = `The first line must name the fields, but has ${shown(cells.join())}`;
    const fix = `If that is split in the wrong places, name the separator, as in --separator ";"`;
    fail(`no column has the name of the key, ${shown(key)}. ${found}. ${fix}`);
  }
  const unknown = [...given.keys()].find((name) => !names.includes(name));
  if (unknown !== undefined) fail(`--column names ${shown(unknown)}, but no column has that name`);
  return columns;
}

/** Returns the fields of the table that differ from an unknown name only in case, spaces, `_` and `-`. */
function otherSpellings(name: string, declared: ColumnType | null, { key, stored }: HeaderHints): readonly string[] {
  if (name === key || stored.has(name)) return [];
  // An export declares its types and has exact names, so it may add `userId` beside `user_id`.
  const fields = declared === null ? new Set([key, ...stored.keys()]) : [key];
  return [...fields].filter((field) => normalName(field) === normalName(name));
}
