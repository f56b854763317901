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
  onWarning(message: string): void;
}

export interface NamedColumn {
  readonly field: string;
  /** The type in the header. */
  readonly declared: ColumnType | null;
  /** The type in `--column`, which may spell the name like the file or like the table. */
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
  const namesByField = new Map<string, string>();
  const columns = headers.map((header) => {
    if (header === null) return null;
    const [name, declared] = header;
    const [field = name, other] = otherSpellings(name, declared, hints).filter((each) => !names.includes(each));
    if (other !== undefined)
      fail(`the column ${shown(name)} may be the field ${shown(field)} or ${shown(other)}. Rename the column`);
    const rival = namesByField.get(field);
    if (rival !== undefined)
      fail(`the columns ${shown(rival)} and ${shown(name)} may both be the field ${shown(field)}. Rename one`);
    namesByField.set(field, name);
    if (given.has(name) && given.has(field) && given.get(name) !== given.get(field))
      fail(`--column gives ${shown(name)} and ${shown(field)} different types, but they are one column. Remove one`);
    if (field !== name)
      hints.onWarning(inputError(file, line, `the column ${shown(name)} is read as the field ${shown(field)}`).message);
    return { field, declared, given: given.get(name) ?? given.get(field) ?? null };
  });
  if (!namesByField.has(key)) {
    const found = `The first line must name the fields, but has ${shown(cells.join())}`;
    const fix = `If that is split in the wrong places, name the separator, as in --separator ";"`;
    fail(`no column has the name of the key, ${shown(key)}. ${found}. ${fix}`);
  }
  const unknown = [...given.keys()].find((name) => !names.includes(name) && !namesByField.has(name));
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
