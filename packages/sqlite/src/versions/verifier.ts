/**
 * Computes the outcome of a command for other engines, and compares theirs with a dry run (docs/internals/protocol-sqlite-versions.md).
 *
 * Invariants:
 * - Only a run without triggers decides whether a command fails.
 * - A run with triggers is rolled back.
 */
import type { ApplyPlan, CallOutcome, Doubt } from "@quorate/sdk";
import { Conflict } from "../commands/draft.ts";
import type { Executor } from "../commands/executor.ts";
import { type Connection, primaryCodeOf, Refusal, RESULT } from "../driver.ts";
import type { SqlCommandResult } from "../types.ts";
import { ChangeHash } from "./change-hash.ts";
import { mayBeOwnEngine, ownEngine, versionOf } from "./engine.ts";
import { hasOutcome } from "./formats.ts";
import { isNewSql, LONG_FLOATS_SINCE, LongFloats } from "./known-differences.ts";

/** Hashing blocks the process, so a larger call costs a snapshot instead. */
const ROWS_MAX = 250_000;
const SAMPLE_ROWS_MAX = 1_000;
/**
 * Errors that follow from the schema or the data, and so do not suggest an old engine. Missing built-in tables are left
 * out, because an old engine may lack them.
 */
const COMMON_ERRORS =
  /^no such (?:column|index|view|trigger|savepoint|table(?!: (?:jsonb?|pragma|sqlite)_))|already exists$|^duplicate column|has no column named|^malformed JSON|^fts5: syntax error|^unterminated string|^ambiguous column|^integer overflow|values (?:were supplied|for \d+ columns)$/u;

/** Rolls back a run that has proved short enough to be repeated. */
class ChosenAsSample extends Error {}

export class Verifier {
  /** Of the last command that was applied; null for a success that was not hashed. */
  lastOutcome: CallOutcome | null = null;
  readonly #executor: Executor;
  readonly #changes: ChangeHash;
  readonly #presentPosition: () => string;

  constructor(db: Connection, executor: Executor, presentPosition: () => string) {
    this.#executor = executor;
    this.#changes = new ChangeHash(db);
    this.#presentPosition = presentPosition;
  }

  apply(command: unknown, position: string, plan: ApplyPlan | null): SqlCommandResult {
    this.lastOutcome = null;
    if (!hasOutcome(command)) return this.#executor.apply(command, position);
    const result = plan === null ? this.#executor.apply(command, position) : this.#follow(plan, command, position);
    // A plain list of a stored log fails without `sqliteCode`, so it gets the generic code.
    if (result.error !== undefined) this.lastOutcome = result.sqliteCode ?? RESULT.error;
    return result;
  }

  #follow(plan: ApplyPlan, command: unknown, position: string): SqlCommandResult {
    const executor = this.#executor;
    switch (plan.kind) {
      case "fail":
        return executor.applyObserved(command, position, {
          began() {
            throw plan.code === RESULT.busySnapshot
              ? new Conflict()
              : new Refusal("the call has failed on its caller's SQLite", plan.code);
          },
        });
      case "succeed":
        return executor.applyObserved(command, position, {
          failed(cause) {
            throw new Error(`the call fails only with ${ownEngine()} (${cause.message}). Use the Node of its caller`, {
              cause,
            });
          },
        });
      case "hash":
        this.lastOutcome = this.#hash(command, ROWS_MAX);
        return executor.apply(command, position);
      case "sample":
        return this.#sample(command, position, plan.isAffordable);
    }
  }

  rehearse(command: unknown, callersEngine: string, callersHash: string | null): Doubt | null {
    if (callersHash === null && mayBeOwnEngine(callersEngine)) return null;
    const [own, callers] = [versionOf(ownEngine()), versionOf(callersEngine)];
    const { errors, texts } = this.#runWithoutTriggers(command);
    const rejection = errors.find(mayBeUnknownSql);
    if (rejection !== undefined && own < callers)
      return { kind: "too-old", reason: `this Node may be too old for the SQL (${rejection.message})` };
    const failure = errors.at(-1);
    if (failure instanceof Conflict)
      return { kind: "conflict", reason: "the transaction gives other results here than its caller saw" };
    if (callersHash !== null) {
      if (failure !== undefined) return { kind: "differs", reason: `the call fails only here (${failure.message})` };
      return this.#hash(command, ROWS_MAX) === callersHash
        ? null
        : { kind: "differs", reason: "the call stores other data here" };
    }
    if (failure === undefined && [...texts].some((sql) => isNewSql(sql, callers, own)))
      return { kind: "differs", reason: "the call uses SQL that the older one lacks" };
    if (own < LONG_FLOATS_SINCE === callers < LONG_FLOATS_SINCE) return null;
    const floats = new LongFloats();
    this.#hash(command, ROWS_MAX, floats);
    return floats.isAnyPrinted
      ? { kind: "differs", reason: "the call turns a float into text, which they do differently" }
      : null;
  }

  /** Returns no errors if the command succeeds, and otherwise those of its steps, followed by its own. */
  #runWithoutTriggers(command: unknown): { readonly errors: Error[]; readonly texts: Set<string> } {
    const texts = new Set<string>();
    const ofSteps: Error[] = [];
    const errors: Error[] = [];
    this.#executor.rehearse(command, this.#presentPosition(), {
      prepared: (sql) => texts.add(sql),
      stepFailed: (error) => ofSteps.push(error),
      failed: (error) => errors.push(error),
    });
    return { errors: errors.length === 0 ? [] : [...ofSteps, ...errors], texts };
  }

  /** Only a run shows how long a command takes. A slow one commits at once, and so runs only once. */
  #sample(command: unknown, position: string, isAffordable: () => boolean): SqlCommandResult {
    try {
      return this.#executor.applyObserved(command, position, {
        finished() {
          if (isAffordable()) throw new ChosenAsSample();
        },
      });
    } catch (error) {
      if (!(error instanceof ChosenAsSample)) throw error;
    }
    this.lastOutcome = this.#hash(command, SAMPLE_ROWS_MAX);
    return this.#executor.apply(command, position);
  }

  /** Returns null if the command fails with the triggers, or changes too many rows. */
  #hash(command: unknown, rowsMax: number, floats?: LongFloats): string | null {
    const changes = this.#changes;
    let hash: string | null = null;
    try {
      this.#executor.rehearse(command, this.#presentPosition(), {
        began: () => changes.begin(rowsMax, floats?.noteRow ?? null),
        prepared(sql, values, effects) {
          floats?.noteInput([sql, values]);
          changes.beforeStatement(effects);
        },
        finished: () => (hash = changes.digest()),
      });
    } catch (error) {
      // The triggers and sessions must not halt a replica. A fault of the file shows again in the run without them.
      if ((error as { code?: string }).code !== "ERR_SQLITE_ERROR") throw error;
    } finally {
      changes.end();
    }
    return hash;
  }
}

function mayBeUnknownSql(error: Error): boolean {
  return primaryCodeOf(error) === RESULT.error && !(error instanceof Refusal) && !COMMON_ERRORS.test(error.message);
}
