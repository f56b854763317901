/**
 * SQLite's date functions refuse the clock and the time zone in an index, a CHECK or a generated column, because an index
 * would no longer match its table. Ours are not told where they are called, so this looks at the statement's bytecode.
 */
import { type Connection, Refusal, type Statement } from "../driver.ts";
import { DATE_FUNCTIONS, type DateFunction, impureWordsAt } from "./functions.ts";
import { skipBlanks } from "./statements.ts";

const CACHE_LENGTH_MAX = 1 << 20;
/** Counts as that many changes, and changes nothing. */
const SET_CHANGES = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?)
  INSERT INTO quorate_position (rowid) SELECT 0 FROM n WHERE true ON CONFLICT DO UPDATE SET position = position`;

interface Instruction {
  readonly addr: number;
  readonly opcode: string;
  readonly p1: number;
  readonly p2: number;
  readonly p4: string | null;
}

export class PurityCheck {
  readonly #db: Connection;
  readonly #getChanges: Statement;
  readonly #setChanges: Statement;
  readonly #cache = new Map<string, readonly DateFunction[]>();
  #cachedLength = 0;

  constructor(db: Connection) {
    this.#db = db;
    this.#getChanges = db.prepare("SELECT changes() AS count");
    this.#setChanges = db.prepare(SET_CHANGES);
  }

  forgetSchema(): void {
    this.#cache.clear();
    this.#cachedLength = 0;
  }

  /** Returns the date functions that must stay pure in this statement. */
  findPure(sql: string): readonly DateFunction[] {
    const known = this.#cache.get(sql);
    if (known !== undefined) return known;
    const program = this.#explain(sql);
    const names = (Object.keys(DATE_FUNCTIONS) as DateFunction[]).filter((name) => mustBePure(name, program));
    if (this.#cachedLength > CACHE_LENGTH_MAX) this.forgetSchema();
    this.#cache.set(sql, names);
    this.#cachedLength += sql.length;
    return names;
  }

  #explain(sql: string): Instruction[] {
    // EXPLAIN can precede neither an empty statement nor itself.
    const bare = skipBlanks(sql);
    if (/^explain/iu.test(bare)) return [];
    const { count } = this.#getChanges.get()!;
    const program = this.#db.prepare(`EXPLAIN ${bare}`).all<Instruction>();
    // The EXPLAIN of a write resets changes(), which the next statement may use.
    if (this.#getChanges.get()!["count"] !== count) this.#setChanges.run(count);
    return program;
  }
}

export function requirePurity(pure: readonly DateFunction[], impure: readonly DateFunction[]): void {
  const name = impure.find((each) => pure.includes(each));
  if (name !== undefined)
    throw new Refusal(`non-deterministic use of ${name}() in an index, a CHECK constraint or a generated column`);
}

/** If the statement also calls the function elsewhere, only a constant argument shows which call has read the clock. */
function mustBePure(name: DateFunction, program: readonly Instruction[]): boolean {
  const calls = program.filter(({ opcode, p4 }) => opcode.includes("Func") && p4?.startsWith(`${name}(`) === true);
  const pure = calls.filter(({ opcode }) => opcode === "PureFunc");
  return pure.some((call) => pure.length === calls.length || hasImpureConstant(name, call, program));
}

/** The arguments of a call are in the registers from `p2` on, and `p1` has a bit for each that is constant. */
function hasImpureConstant(name: DateFunction, call: Instruction, program: readonly Instruction[]): boolean {
  const timeAt = DATE_FUNCTIONS[name];
  if (call.p4 === `${name}(${timeAt})`) return true;
  // Each trigger follows as a program of its own, with its own registers.
  const start = program.indexOf(call) - call.addr;
  return program.some(({ addr, opcode, p2, p4 }, line) => {
    const index = p2 - call.p2;
    if (line - addr !== start || opcode !== "String8" || index < timeAt || index > 31) return false;
    return ((call.p1 >>> index) & 1) === 1 && impureWordsAt(name, index).test(p4 ?? "");
  });
}
