/**
 * SQLite's date functions refuse the clock and the time zone in an index, a CHECK or a generated column, because an index
 * would no longer match its table. Ours are not told where they are called, so this looks at the statement's bytecode.
 *
 * Invariant: the cache has no effect on the file. The EXPLAIN of a write resets changes(), and the statement that restores it
 * makes FTS5 write out its buffer. So a command runs that statement wherever it would with an empty cache, as after a restart.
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

interface Finding {
  readonly pure: readonly DateFunction[];
  /** Whether the EXPLAIN of the statement resets changes(). Null if that was 0 already. */
  readonly resetsChanges: boolean | null;
}

/** Keeps a value for each statement, and forgets them all once their texts are too long. */
class StatementCache<Value> {
  readonly #values = new Map<string, Value>();
  #length = 0;

  get(sql: string): Value | undefined {
    return this.#values.get(sql);
  }

  set(sql: string, value: Value): void {
    if (this.#length > CACHE_LENGTH_MAX) this.clear();
    this.#values.set(sql, value);
    this.#length += sql.length;
  }

  clear(): void {
    this.#values.clear();
    this.#length = 0;
  }
}

export class PurityCheck {
  readonly #db: Connection;
  readonly #getChanges: Statement;
  readonly #setChanges: Statement;
  readonly #cache = new StatementCache<Finding>();
  /** The statements that this command has checked. */
  readonly #checked = new StatementCache<readonly DateFunction[]>();

  constructor(db: Connection) {
    this.#db = db;
    this.#getChanges = db.prepare("SELECT changes() AS count");
    this.#setChanges = db.prepare(SET_CHANGES);
  }

  beginCommand(): void {
    this.#checked.clear();
  }

  forgetSchema(): void {
    this.#checked.clear();
    this.#cache.clear();
  }

  /** Returns the date functions that must stay pure in this statement. */
  findPure(sql: string): readonly DateFunction[] {
    const checked = this.#checked.get(sql);
    if (checked !== undefined) return checked;
    const count = this.#countChanges();
    const known = this.#cache.get(sql);
    const isKnown = known !== undefined && (count === 0 || known.resetsChanges !== null);
    const { pure, resetsChanges } = isKnown ? known : this.#examine(sql, count);
    if (count > 0 && resetsChanges === true) this.#setChanges.all(count);
    this.#checked.set(sql, pure);
    return pure;
  }

  /** @param count - the present value of changes(). */
  #examine(sql: string, count: number): Finding {
    // EXPLAIN can precede neither an empty statement nor itself.
    const bare = skipBlanks(sql);
    const program = /^explain/iu.test(bare) ? [] : this.#db.prepare(`EXPLAIN ${bare}`).all<Instruction>();
    const finding = {
      pure: (Object.keys(DATE_FUNCTIONS) as DateFunction[]).filter((name) => mustBePure(name, program)),
      resetsChanges: count === 0 ? null : this.#countChanges() !== count,
    };
    this.#cache.set(sql, finding);
    return finding;
  }

  #countChanges(): number {
    return this.#getChanges.get<{ count: number }>()!.count;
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
