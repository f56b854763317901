/** Node 24.10 to 24.14 return a text only up to its first NUL character. A read is refused rather than cut. */
import { type Connection, openConnection, Refusal, RESULT, type Statement, valueOf } from "../driver.ts";

let cutsText: boolean | undefined;

/**
 * Runs the query a second time, because the rows do not show what is missing. A later Node pays nothing.
 *
 * @param rows - what `statement` has returned for `values`.
 */
export function requireWholeText(
  db: Connection,
  statement: Statement,
  values: readonly unknown[],
  rows: readonly object[],
): void {
  cutsText ??= findOutWhetherTextIsCut();
  if (!cutsText || !rows.some((row) => Object.values(row).some((value) => typeof value === "string"))) return;
  if (prepareSearch(db, statement, rows.length)?.get(...values) === undefined) return;
  throw new Refusal(
    `the result has a text with a NUL character, which Node ${process.versions.node} would cut there. ` +
      "Upgrade to Node 24.16 or later, or select the text with CAST(… AS BLOB)",
  );
}

function findOutWhetherTextIsCut(): boolean {
  const db = openConnection(":memory:");
  const text = valueOf(db, "SELECT char(65, 0, 66)");
  db.close();
  return text === "A";
}

/** Returns null for a statement that cannot be a subquery, such as a pragma. */
function prepareSearch(db: Connection, statement: Statement, rowCount: number): Statement | null {
  const names = statement.columns().map((_, index) => `c${index}`);
  const cases = names.map((name) => `WHEN typeof(${name}) = 'text' AND instr(${name}, char(0)) THEN 1`);
  try {
    return db.prepare(`WITH quorate_rows (${names.join()}) AS (${statement.sourceSQL.replace(/^[\s;]+|;$/gu, "")}\n)
      SELECT 1 FROM (SELECT * FROM quorate_rows LIMIT ${rowCount}) WHERE CASE ${cases.join(" ")} END`);
  } catch (error) {
    if ((error as { errcode?: number }).errcode === RESULT.error) return null;
    throw error;
  }
}
