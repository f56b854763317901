/**
 * Refuses SQL with a parameter that has no value, which SQLite would bind as NULL, or with a text that would be cut.
 *
 * `node:sqlite` does not expose the parameters of a statement, and a caller's file may lack the tables to prepare it. So this
 * numbers them as SQLite's tokenizer does. It runs only in the caller's process: stored commands replay unchanged.
 */
import { QuorateError } from "@quorate/base";
import type { SqlValues } from "../types.ts";

const COMMENT = String.raw`--[^\n]*|/\*[^]*?(?:\*/|$)`;
const QUOTED = String.raw`'[^']*'?|"[^"]*"?|\x60[^\x60]*\x60?|\[[^\]]*\]?`;
/** A name may contain `$`. A byte order mark before it is a space. */
const WORD = String.raw`\uFEFF|[\w\u0080-\uFFFF][\w$\u0080-\uFFFF]*`;
const PARAMETER = String.raw`\?\d*|[:@$#](?:::)*[\w$\u0080-\uFFFF](?:[\w$\u0080-\uFFFF]|::)*(?:\([^\s)]*\))?`;
const TOKEN = new RegExp(`${COMMENT}|${QUOTED}|${WORD}|(${PARAMETER})`, "g");

/** @param values - null for a script, which takes none. */
export function requireValues(sql: string, values: SqlValues | null): void {
  const [listedCount, named] = Array.isArray(values) ? [values.length, {}] : [0, values ?? {}];
  const missing = findMissing(sql, listedCount, named);
  if (missing !== null) throw missingError(missing, values === null);
  // Some releases of Node read a text only up to a NUL, and so do SQLite's own functions.
  for (const [key, value] of Object.entries(values ?? {})) {
    if (typeof value !== "string" || !value.includes("\0")) continue;
    const message = `The text at ${JSON.stringify(key)} of the values has a NUL character. Remove it, or pass the text as bytes.`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
}

/** For `query` of a store, which takes both kinds of values. */
export function requireMixedValues(sql: string, listedCount: number, named: object): void {
  const missing = findMissing(sql, listedCount, named);
  if (missing !== null) throw missingError(missing, false);
}

/** Returns the name of the first parameter without a value. Listed values go to the numbers that have no `:name`, in order. */
function findMissing(sql: string, listedCount: number, named: object): string | null {
  if (!/[?:@$#]/u.test(sql)) return null;
  let namedCount = 0;
  for (const [number, name] of [...parametersOf(sql)].sort(([one], [other]) => one - other)) {
    const isListed = name.startsWith("?");
    if (!isListed) namedCount += 1;
    if (isListed && number - namedCount <= listedCount) continue;
    if (name === "?") return `?${number}`;
    if (!Object.hasOwn(named, name) && !Object.hasOwn(named, name.slice(1))) return name;
  }
  return null;
}

/** Returns the name of each parameter by its number. */
function parametersOf(sql: string): Map<number, string> {
  const parameters = new Map<number, string>();
  const seenNames = new Set<string>();
  let highest = 0;
  for (const { 1: name } of sql.matchAll(TOKEN)) {
    if (name === undefined || seenNames.has(name)) continue;
    if (name !== "?") seenNames.add(name);
    const number = name !== "?" && name.startsWith("?") ? Number(name.slice(1)) : highest + 1;
    highest = Math.max(highest, number);
    if ((parameters.get(number) ?? "?") === "?") parameters.set(number, name);
  }
  return parameters;
}

function missingError(parameter: string, isScript: boolean): QuorateError {
  const advice = isScript
    ? "A script takes no values, so pass that statement to run(sql, values)."
    : "Pass an array with a value for each ?, or an object with a field for each :name. For NULL, pass null.";
  const message = `The parameter ${parameter} of the SQL has no value. ${advice}`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { parameter } });
}
