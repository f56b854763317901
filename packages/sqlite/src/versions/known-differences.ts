/**
 * Guards the entries without a published outcome against two known differences between engines. No stored entry of 0.7.0 has an outcome.
 *
 * A new release of SQLite needs no addition here.
 */
import type { RowListener } from "./change-hash.ts";

export const LONG_FLOATS_SINCE = 3_052_000;
const LONG_FLOAT = /(?<!\d)(?=[\d.]{16})\d+\.\d+/gu;

const ADDITIONS: readonly { readonly since: number; readonly pattern: RegExp }[] = [
  { since: 3_051_000, pattern: /\b(?:jsonb_each|jsonb_tree|median|percentile(?:_cont|_disc)?) ?\(/iu },
  {
    since: 3_053_000,
    pattern: /\bjsonb?_array_insert ?\(|^alter table .*\b(?:alter|(?:add|drop) (?:constraint|check))\b/iu,
  },
];
const QUOTES_AND_COMMENTS = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--[^\n]*|\/\*[^]*?\*\//gu;

/** Whether the caller's older SQLite has rejected a statement that this one accepts. */
export function isNewSql(sql: string, callersVersion: number, ownVersion: number): boolean {
  const words = sql
    .replaceAll(QUOTES_AND_COMMENTS, " ")
    .replaceAll(/[\s;]+/gu, " ")
    .trim();
  return ADDITIONS.some(({ since, pattern }) => callersVersion < since && since <= ownVersion && pattern.test(words));
}

/** Notices that a dry run stores a float as text with 15 digits or more, which SQLite 3.52 began to print differently. */
export class LongFloats {
  /** The long floats in the SQL, its values, or an old row. SQLite only copies these, and does not print them. */
  readonly #given = new Set<string>();
  readonly #stored = new Set<string>();

  get isAnyPrinted(): boolean {
    return [...this.#stored].some((float) => !this.#given.has(float));
  }

  /** @param input - SQL, a value, or a list or object of these. */
  noteInput(input: unknown): void {
    if (typeof input === "string") collect(input, this.#given);
    else if (typeof input === "object" && input !== null && !ArrayBuffer.isView(input))
      for (const each of Object.values(input)) this.noteInput(each);
  }

  readonly noteRow: RowListener = (sign, row) => {
    for (const cell of row)
      if (typeof cell === "string") collect(Buffer.from(cell, "hex").toString(), sign > 0 ? this.#stored : this.#given);
  };
}

function collect(text: string, floats: Set<string>): void {
  for (const [float] of text.matchAll(LONG_FLOAT)) floats.add(float);
}
