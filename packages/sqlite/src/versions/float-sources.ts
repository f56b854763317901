/** Decides whether a statement may print a float, from its bytecode, its values and the stored data. */
import { isNamed } from "../commands/command.ts";
import { type Connection, quoteName, valueOf } from "../driver.ts";
import type { Instruction } from "../commands/purity.ts";
import { findPrinted, type Source, spellsFloat } from "./printed-floats.ts";

/** All versions print whole numbers below this alike. */
const PLAIN_LIMIT = 1e15;
/** A larger table is judged by these rows, and by the declared type of the column. */
const SCANNED_ROWS_MAX = 10_000;
const TEXT_TYPE = /char|clob|text/iu;
const FLOATLESS_TYPE = /int|bool|json|blob|uuid/iu;

interface Column {
  readonly name: string;
  readonly type: string;
}

/**
 * @param sql - without its strings, quoted names and comments.
 * @param values - as the driver takes them: the first may have the named parameters.
 */
export function mayPrintFloat(
  db: Connection,
  sql: string,
  program: readonly Instruction[],
  values: readonly unknown[],
): boolean {
  const textOffsetsOf = (table: string): number[] =>
    columnsOf(db, table).flatMap(({ type }, offset) => (TEXT_TYPE.test(type) ? [offset] : []));
  function mayBeFloat(source: Source, isParsed: boolean): boolean {
    if (source.kind === "float") return true;
    if (source.kind === "text") return isParsed;
    if (source.kind === "parsed") return mayBeFloat(source.origin, true);
    if (source.kind === "column") return mayStoreFloat(db, source.rootPage, source.offset, isParsed);
    return findBound(sql, values, source.number).some((value) => isFloat(value) || (isParsed && spellsFloat(value)));
  }
  return [...findPrinted(program, textOffsetsOf)].some((source) => mayBeFloat(source, false));
}

/** Returns the values that a parameter may have. SQLite numbers the names in the order of their first use. */
function findBound(sql: string, values: readonly unknown[], number: number): readonly unknown[] {
  const names = [...new Set(sql.match(/(?<![\w$])[:@$][\w$\P{ASCII}]+/gu))];
  const [named] = values;
  if (!isNamed(named)) return names.length === 0 ? [values[number - 1]] : values;
  const name = names[number - 1];
  if (name === undefined || sql.includes("?")) return [...Object.values(named), ...values];
  return [named[name], named[name.slice(1)]];
}

function isFloat(value: unknown): boolean {
  return typeof value === "number" && !(Number.isInteger(value) && Math.abs(value) < PLAIN_LIMIT);
}

/** In the order of a record, where virtual columns come last. */
function columnsOf(db: Connection, table: string): Column[] {
  return db.prepare("SELECT name, type FROM pragma_table_xinfo(?) ORDER BY hidden = 2, cid").all<Column>(table);
}

function mayStoreFloat(db: Connection, rootPage: number, offset: number, isParsed: boolean): boolean {
  const tree = db
    .prepare("SELECT name, tbl_name AS owner FROM sqlite_schema WHERE rootpage = ?")
    .get<{ name: string; owner: string }>(rootPage);
  // The schema table does not list itself.
  if (tree === undefined) return false;
  const columns = columnsOf(db, tree.owner);
  const indexed = db.prepare("SELECT name, cid FROM pragma_index_xinfo(?) WHERE seqno = ?").get(tree.name, offset);
  const column = indexed === undefined ? columns[offset] : columns.find(({ name }) => name === indexed["name"]);
  // An index also has the rowid, as column -1, and expressions.
  if (column === undefined) return indexed?.["cid"] !== -1;
  if (!isParsed && TEXT_TYPE.test(column.type)) return false;
  const rows = `SELECT ${quoteName(column.name)}${isParsed ? " + 0" : ""} AS v FROM ${quoteName(tree.owner)} LIMIT ${SCANNED_ROWS_MAX}`;
  const hasFloat = `max(typeof(v) = 'real' AND (v <> round(v) OR abs(v + 0.0) >= ${PLAIN_LIMIT}))`;
  const mayHaveMore = FLOATLESS_TYPE.test(column.type) ? "false" : `count(*) = ${SCANNED_ROWS_MAX}`;
  return valueOf(db, `SELECT ${hasFloat} OR ${mayHaveMore} FROM (${rows})`) === 1;
}
