/**
 * Takes one interactive transaction to its end (docs/internals/protocol-sqlite.md).
 *
 * 1. It waits until the replica has all earlier writes: by taking the write lock, or by a barrier if it is optimistic.
 * 2. It runs the function on a draft, which only this process has.
 * 3. If the draft has written, it appends it. Each replica commits it only if it gets the same results.
 * 4. After a conflict, an optimistic transaction takes the lock, and runs the function again.
 *
 * Invariant: the function runs again only after a certain conflict.
 */
import { decodeCbor, encodeCbor, QuorateError, reasonOf } from "@quorate/base";
import { makeCommand } from "../commands/command.ts";
import { Conflict } from "../commands/draft.ts";
import { RESULT } from "../driver.ts";
import { requireResults, restate, toUserError } from "../errors.ts";
import type { SqlTransaction, SqlTransactionOptions } from "../types.ts";
import { Attempt } from "./attempt.ts";
import { FunctionRun } from "./function-run.ts";
import type { KeyedRequest } from "./requests.ts";
import type { Writer } from "./writer.ts";

export interface TransactionPlan extends SqlTransactionOptions {
  readonly isMigration?: boolean;
  /** Comes with an idempotency key. */
  readonly keyed?: KeyedRequest | undefined;
}

export type Work<T> = (tx: SqlTransaction) => T | PromiseLike<T>;
export type Transact = <T>(work: Work<T>, plan?: TransactionPlan) => Promise<T>;

export async function runTransaction<T>(writer: Writer, work: Work<T>, plan: TransactionPlan): Promise<T> {
  const { retry = true } = plan;
  if (!retry || writer.host.long.size > 0) await writer.lockIfWritable();
  await writer.catchUp();
  for (;;) {
    const attempt = newAttempt(writer, plan);
    const run = new FunctionRun(writer);
    try {
      return await finish(writer, attempt, run, work, plan.keyed);
    } catch (error) {
      if (!attempt.isStale) throw error;
      if (!retry) throw toUserError(new Conflict());
    } finally {
      // After a timeout, the function may still run.
      run.isOpen = false;
    }
    await writer.lockIfWritable();
  }
}

function newAttempt(writer: Writer, plan: TransactionPlan): Attempt {
  const { host, signal } = writer;
  return new Attempt(makeCommand([], plan), {
    clock: host.clock,
    isMigration: plan.isMigration ?? false,
    isNested: writer.isNested,
    file() {
      signal.throwIfAborted();
      return host.file();
    },
    async reserveConnection() {
      signal.throwIfAborted();
      host.long.add(writer);
      await writer.lockIfWritable();
    },
  });
}

async function finish<T>(
  writer: Writer,
  attempt: Attempt,
  run: FunctionRun,
  work: Work<T>,
  keyed?: KeyedRequest,
): Promise<T> {
  const { draft } = attempt;
  const hasKey = keyed !== undefined;
  if (hasKey) {
    const first = attempt.findFirstValue();
    if (first !== null) return storedValue(writer, keyed, first) as T;
  }
  let value: T;
  try {
    value = await writer.unlessStopped(attempt.run((tx) => run.call(() => work(tx)), keyed));
  } finally {
    attempt.drop();
  }
  if (!draft.mayHaveWritten && !hasKey) return value;
  const entries = draft.toEntries(hasKey ? { value: encodeResult(value) } : {});
  let result = writer.hasLock ? await writer.commit(entries, true) : await writer.tryCommit(entries);
  if (result === null) {
    await writer.lock();
    attempt.validate();
    attempt.drop();
    result = await writer.commit(entries, true);
  }
  attempt.isStale = result.sqliteCode === RESULT.busySnapshot;
  const [stored] = requireResults(result);
  return hasKey ? (storedValue(writer, keyed, stored!.arrays[0]![0] as Uint8Array) as T) : value;
}

/** Even after a commit, the value may be that of another transaction, which has committed with the same key just before. */
function storedValue(writer: Writer, keyed: KeyedRequest, bytes: Uint8Array): unknown {
  let isOwn: boolean;
  try {
    isOwn = keyed.matches(writer.host.file().reader);
  } catch (error) {
    throw restate(
      toUserError(error),
      "unknown",
      "A transaction with this idempotency key has committed. Repeat the call for its result.",
    );
  }
  if (!isOwn) throw keyed.refusal();
  return decodeCbor(bytes);
}

function encodeResult(value: unknown): Uint8Array {
  try {
    return encodeCbor(value);
  } catch (error) {
    const message = `A transaction with an idempotency key stores its result, so return plain data: ${reasonOf(error)}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause: error });
  }
}
