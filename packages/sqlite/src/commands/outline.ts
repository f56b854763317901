/**
 * Reads the keywords of SQL in the caller's process, to refuse or route a call before it reaches the log.
 * No replica depends on this, so existing entries replay unchanged.
 */
import { QuorateError } from "@quorate/base";
import { RESULT } from "../driver.ts";

const TOKEN =
  /--[^\n]*|\/\*[^]*?(?:\*\/|$)|\uFEFF|((?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\]|[:@]?[\w$\u0080-\uFFFF]+|\S)/g;
const TRIGGER = /^(?:explain (?:query plan )?)?create (?:temp |temporary )?trigger /u;

/** Those of one statement, in lower case. Strings and quoted names keep their quotes. */
export type Tokens = readonly string[];

export function* splitScript(sql: string): Generator<{ readonly text: string; readonly tokens: Tokens }> {
  let tokens: string[] = [];
  let start = 0;
  for (const { 1: token, index } of sql.matchAll(TOKEN)) {
    if (token === undefined) continue;
    if (tokens.length === 0) start = index;
    if (token !== ";" || isWithinTrigger(tokens)) tokens.push(token.toLowerCase());
    else if (tokens.length > 0) {
      yield { text: sql.slice(start, index + 1), tokens };
      tokens = [];
    }
  }
  if (tokens.length > 0) yield { text: sql.slice(start), tokens };
}

function* statementsOf(sql: string): Generator<Tokens> {
  for (const { tokens } of splitScript(sql)) yield tokens;
}

/** A statement that begins or ends a transaction, or the savepoint `name`. */
interface Control {
  readonly verb: "begin" | "commit" | "rollback" | "savepoint" | "release" | "rollback-to";
  readonly name: string;
}

const CONTROL_GRAMMAR: readonly (readonly [Control["verb"], RegExp])[] = [
  ["begin", /^begin(?: deferred| immediate| exclusive)?(?: transaction(?: \S+)?)?$/u],
  ["commit", /^(?:commit|end)(?: transaction(?: \S+)?)?$/u],
  ["rollback", /^rollback(?: transaction(?: \S+)?)?$/u],
  ["savepoint", /^savepoint \S+$/u],
  ["release", /^release(?: savepoint)? \S+$/u],
  ["rollback-to", /^rollback(?: transaction(?: \S+)?)? to(?: savepoint)? \S+$/u],
];
const CONTROL_TOKENS_MAX = 6;

export function controlOf(tokens: Tokens): Control | null {
  if (tokens.length > CONTROL_TOKENS_MAX) return null;
  const words = tokens.map((token) => token.replaceAll(/\s/gu, "_")).join(" ");
  const [verb] = CONTROL_GRAMMAR.find(([, grammar]) => grammar.test(words)) ?? [];
  return verb === undefined ? null : { verb, name: unquote(tokens.at(-1)!) };
}

/** As in `sqlite3_complete`, a trigger ends with "; END". */
function isWithinTrigger(tokens: readonly string[]): boolean {
  return TRIGGER.test(tokens.slice(0, 7).join(" ")) && !(tokens.at(-2) === ";" && tokens.at(-1) === "end");
}

export function unquote(token: string): string {
  const quote = token[0]!;
  if (quote === "[") return token.slice(1, -1);
  return "'\"`".includes(quote) ? token.slice(1, -1).replaceAll(quote + quote, quote) : token;
}

/** Refuses a script that begins a transaction and does not commit it, or the reverse. */
export function requirePairedBegins(script: string): void {
  if (!/\b(?:begin|commit|end)\b/iu.test(script)) return;
  let openedBy: string | null = null;
  for (const [verb] of statementsOf(script)) {
    if (verb === "begin") {
      if (openedBy === "begin") throw unpaired("BEGIN", "COMMIT");
      openedBy = verb;
    } else if (verb === "savepoint") openedBy ??= verb;
    else if (verb === "commit" || verb === "end") {
      if (openedBy === null) throw unpaired("COMMIT", "BEGIN");
      openedBy = null;
    }
  }
  if (openedBy === "begin") throw unpaired("BEGIN", "COMMIT");
}

/** Refuses a call that leaves a savepoint open. SQLite itself refuses the name of one that is not open. */
export function requirePairedSavepoints(texts: readonly string[]): void {
  if (!texts.some((text) => /savepoint/iu.test(text))) return;
  const open: string[] = [];
  for (const tokens of texts.flatMap((text) => [...statementsOf(text)])) {
    const [verb, name] = [tokens[0], unquote(tokens.at(-1)!)];
    if (verb === "savepoint") open.push(name);
    else if (verb === "commit" || verb === "end") open.length = 0;
    else if (verb === "release" && open.includes(name)) open.length = open.lastIndexOf(name);
    else if (verb === "rollback" && open.includes(name)) open.length = open.lastIndexOf(name) + 1;
  }
  if (open.length > 0) throw unpaired(`SAVEPOINT ${open[0]}`, "RELEASE");
}

function unpaired(given: string, missing: string): QuorateError {
  const message = `${given} has no ${missing} in the same call, and each call is one transaction. Use db.transaction(async (tx) => …).`;
  return new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { sqliteCode: RESULT.auth } });
}

export function turnsForeignKeysOff(sql: string): boolean {
  return /foreign_keys/iu.test(sql) && [...statementsOf(sql)].some((tokens) => foreignKeysSetBy(tokens) === false);
}

export function pragmaSetBy(tokens: Tokens): { readonly name: string; readonly value: string } | null {
  if (tokens[0] !== "pragma") return null;
  const [name, ...rest] = tokens.slice(tokens[2] === "." ? 3 : 1).filter((token) => !["=", "(", ")"].includes(token));
  const value = rest.map(unquote).join("");
  // More is a syntax error, such as a missing semicolon, which SQLite must get to see.
  const isValue = rest.length === 1 || /^(?:[+-] )?\d\w*(?: \.(?: \w+)?)?$/u.test(rest.join(" "));
  return isValue && (tokens.includes("=") || tokens.includes("(")) ? { name: unquote(name!), value } : null;
}

export function foreignKeysSetBy(tokens: Tokens): boolean | null {
  const pragma = pragmaSetBy(tokens);
  if (pragma?.name !== "foreign_keys") return null;
  // Of a number, SQLite reads only the leading digits.
  const digits = /^\+?(0x[\da-f]+|\d+)/u.exec(pragma.value)?.[1];
  return digits === undefined ? ["on", "true", "yes"].includes(pragma.value) : Number(digits) !== 0;
}

/** Whether the SQL has the conflict resolution FAIL, under which a failed statement keeps its earlier changes. */
export function resolvesByFail(tokens: Tokens): boolean {
  return tokens.some(
    (token, index) =>
      token === "fail" && (["or", "conflict"].includes(tokens[index - 1]!) || tokens[index - 2] === "raise"),
  );
}

/** Whether a statement belongs in `read`, which refuses it if it writes after all. */
export function isQuery(tokens: Tokens): boolean {
  if (tokens[0] === "pragma") return !tokens.includes("=") && !tokens.includes("(");
  return ["select", "values", "explain", "with"].includes(tokens[0]!) && !changesRows(tokens);
}

/** Whether the statement calls this function without arguments. */
export function calls(tokens: Tokens, name: string): boolean {
  return tokens.some(
    (token, index) => tokens[index + 1] === "(" && tokens[index + 2] === ")" && unquote(token) === name,
  );
}

export function changesRows(tokens: readonly string[]): boolean {
  // REPLACE is also the name of a function, but INTO is reserved.
  if (tokens[0] === "with") return tokens.some((token) => ["into", "update", "delete"].includes(token));
  return ["insert", "replace", "update", "delete"].includes(tokens[0]!);
}
