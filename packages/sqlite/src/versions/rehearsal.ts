/**
 * Judges whether a command may mean something else to its caller's SQLite (log rule 23).
 *
 * An older version notices what it lacks by its errors. A newer one needs the lists below, so extend them for each
 * release of SQLite that Node ships. A difference that they miss shows at the next audit.
 */
import { reasonOf } from "@quorate/base";
import type { Doubt } from "@quorate/sdk";
import { Conflict } from "../commands/draft.ts";
import { type Connection, primaryCodeOf, Refusal, RESULT } from "../driver.ts";
import type { Instruction } from "../commands/purity.ts";
import { hasIcu, ownEngine, versionOf } from "./engine.ts";
import { mayPrintFloat } from "./float-sources.ts";
import { functionOf } from "./printed-floats.ts";

/** From this version on, a float is printed with up to 17 digits, and before with 15. */
const LONG_FLOATS_SINCE = 3_052_000;
/** Each pattern is tried on the words of a statement, and on each function in its bytecode. */
const ADDITIONS: readonly { readonly since: number; readonly pattern: RegExp }[] = [
  { since: 3_051_000, pattern: /\b(?:jsonb_each|jsonb_tree|median|percentile(?:_cont|_disc)?) ?\(/iu },
  { since: 3_053_000, pattern: /\bjsonb?_array_insert ?\(|^reindex expressions\b/iu },
  { since: 3_053_000, pattern: /^alter table .*\b(?:alter|(?:add|drop) (?:constraint|check))\b/iu },
];
/** These change a result without an error, so both sides need them. Each pattern is tried on the arguments of date functions. */
const DATE_CHANGES: typeof ADDITIONS = [
  { since: LONG_FLOATS_SINCE, pattern: /%J/u },
  { since: 3_054_000, pattern: /^(?:end of |weekday\s+-)/iu },
];
const ICU_FUNCTIONS = new Set(["lower", "upper", "like", "regexp"]);
const QUOTES_AND_COMMENTS = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--[^\n]*|\/\*[^]*?\*\//gu;
/** These follow from the schema or the data, whatever the version. A missing table may be a built-in one. */
const COMMON_ERRORS =
  /^no such (?:column|index|view|trigger|savepoint|table(?!: (?:jsonb?|pragma|sqlite)_))|already exists$|^duplicate column|has no column named|^malformed JSON|^fts5: syntax error|^unterminated string|^ambiguous column|^integer overflow|values (?:were supplied|for \d+ columns)$/u;

/** Watches the statements of a rehearsal. */
export interface Observer {
  prepared(sql: string, values: readonly unknown[], explain: () => readonly Instruction[]): void;
  calledDateFunction(values: readonly unknown[]): void;
  failed(error: Error): void;
}

export class Rehearsal implements Observer {
  doubt: Doubt | null = null;
  readonly #db: Connection;
  readonly #isOlder: boolean;
  readonly #printsDifferently: boolean;
  readonly #differsInIcu: boolean;
  readonly #dateChanges: typeof DATE_CHANGES;
  readonly #additions: readonly RegExp[];

  constructor(db: Connection, callersEngine: string) {
    const [own, callers] = [versionOf(ownEngine()), versionOf(callersEngine)];
    this.#db = db;
    this.#isOlder = own < callers;
    this.#printsDifferently = own < LONG_FLOATS_SINCE !== callers < LONG_FLOATS_SINCE;
    this.#differsInIcu = hasIcu(ownEngine()) !== hasIcu(callersEngine);
    this.#dateChanges = DATE_CHANGES.filter(({ since }) => own < since !== callers < since);
    this.#additions = ADDITIONS.filter(({ since }) => callers < since && since <= own).map(({ pattern }) => pattern);
  }

  get isNeeded(): boolean {
    return this.#isOlder || this.#dateChanges.length > 0 || this.#needsBytecode;
  }

  get #needsBytecode(): boolean {
    return this.#differsInIcu || this.#printsDifferently || this.#additions.length > 0;
  }

  prepared(sql: string, values: readonly unknown[], explain: () => readonly Instruction[]): void {
    if (this.doubt !== null || !this.#needsBytecode) return;
    const difference = this.#findDifference(sql, values, explain);
    if (difference !== null) this.doubt = { kind: "differs", reason: `${quoteStart(sql)} ${difference}` };
  }

  calledDateFunction(values: readonly unknown[]): void {
    for (const value of values)
      if (typeof value === "string" && this.#dateChanges.some(({ pattern }) => pattern.test(value)))
        this.doubt ??= { kind: "differs", reason: `their date functions differ for ${quoteStart(value)}` };
  }

  failed(error: Error): void {
    if (error instanceof Conflict)
      this.doubt ??= { kind: "conflict", reason: "the transaction gives other results here than its caller saw" };
    const isRejected = primaryCodeOf(error) === RESULT.error && !(error instanceof Refusal);
    if (this.#differsInIcu && isRejected && /\bfunction:? (?:regexp|lower|upper)\b/iu.test(error.message))
      this.doubt ??= { kind: "differs", reason: `only one of them has ICU (${error.message})` };
    else if (this.#isOlder && isRejected && !COMMON_ERRORS.test(error.message))
      this.doubt = { kind: "too-old", reason: `this Node may be too old for the SQL (${error.message})` };
  }

  #findDifference(sql: string, values: readonly unknown[], explain: () => readonly Instruction[]): string | null {
    try {
      const program = explain();
      const bare = sql.replaceAll(QUOTES_AND_COMMENTS, " ").replaceAll(/[\s;]+/gu, " ");
      const texts = [bare.trim(), ...program.flatMap((each) => functionOf(each) ?? []).map((name) => `${name}(`)];
      if (this.#additions.some((pattern) => texts.some((text) => pattern.test(text))))
        return "uses SQL that the older one lacks";
      // Its bytecode edits only the text of the schema.
      if (/^ ?alter /iu.test(bare)) return null;
      if (this.#differsInIcu && program.some((each) => ICU_FUNCTIONS.has(functionOf(each) ?? "")))
        return "uses a function that ICU changes, which only one of them has";
      if (this.#printsDifferently && mayPrintFloat(this.#db, bare, program, values))
        return "may turn a float into text, which they do differently";
      return null;
    } catch (error) {
      // The executor would take this for an error of the statement.
      return `could not be analysed (${reasonOf(error)})`;
    }
  }
}

/** For messages. */
export function quoteStart(sql: string): string {
  const line = sql.trim().replaceAll(/\s+/gu, " ");
  return JSON.stringify(line.length > 100 ? `${line.slice(0, 100)}…` : line);
}
