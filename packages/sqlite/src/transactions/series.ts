/**
 * Runs several transactions under one claim of the write lock, as a migration needs.
 *
 * Invariant: once the lock was lost, no further transaction of the series begins, because another migrator may have run.
 */
import { onAbort, QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { RESULT } from "../driver.ts";
import { restate } from "../errors.ts";
import { FunctionRun } from "./function-run.ts";
import { runTransaction, type Transact } from "./transaction.ts";
import { Writer } from "./writer.ts";

/** A migration has no time limit by default, so one that hangs would block all writers in silence. */
const WARNING_MS = 60_000;

export interface SeriesOptions extends CallOptions {
  /** Whether the work runs again after a conflict with the outcome `not-applied`. */
  readonly retry?: boolean;
}

export async function runSeries<T>(
  holder: Writer,
  options: SeriesOptions,
  work: (transact: Transact) => Promise<T>,
): Promise<T> {
  const { clock, onWarning } = holder.host;
  for (;;) {
    await holder.lockIfWritable();
    const run = new FunctionRun(holder);
    holder.hasBegunCommit = false;
    const cancelWarning = clock.after(WARNING_MS, () =>
      onWarning(
        "A migration of this process has held the write lock of its database for a minute, and all other writes wait or fail. If it hangs, stop the process.",
      ),
    );
    try {
      return await holder.unlessStopped(run.call(() => work(transactUnder(holder, options))));
    } catch (error) {
      if (!(error instanceof QuorateError) || error.outcome !== "not-applied") throw error;
      if (holder.signal.aborted && holder.hasBegunCommit)
        throw restate(error, "unknown", "The migration may have committed, wholly or in part.");
      const isConflict = error.detail["sqliteCode"] === RESULT.busySnapshot;
      if (options.retry !== true || !isConflict) throw error;
    } finally {
      run.isOpen = false;
      cancelWarning();
    }
  }
}

function transactUnder(holder: Writer, options: CallOptions): Transact {
  const { lossCount } = holder;
  function requireLock(): void {
    if (holder.lossCount === lossCount) return;
    const message =
      "The migration has lost the write lock, because its process was blocked or cut off. Check the data, and run the migrations again.";
    throw new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { sqliteCode: RESULT.busySnapshot } });
  }
  return (work, plan = {}) => {
    const writer = new Writer(holder.host, { ...options, ...plan }, holder);
    const stopListening = onAbort(holder.signal, () => writer.stop(holder.signal.reason));
    const whileLocked: typeof work = (tx) => {
      requireLock();
      return work(tx);
    };
    return writer.run(() => runTransaction(writer, whileLocked, { ...plan, retry: false })).finally(stopListening);
  };
}
