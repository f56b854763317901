/**
 * Replaces or cancels the job that has a label, by a compare-and-set on the label's index.
 *
 * Of the calls that have read the same index, only one succeeds. If all others tried again at once, a burst would cost a
 * quadratic number of commands. So the calls of one connection take turns, and a call that loses to another connection
 * backs off. Both only save work: the condition alone keeps a label from having two jobs.
 */
import { QuorateError, sharedInRelease } from "@quorate/base";
import { limitWait, pause } from "@quorate/client";
import { compare, type JobKeys, type Kv, type Operation, operation } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { hasRemovedJob, removeJob, removeLabel } from "./stored-job.ts";
import { toolsOf } from "./tools.ts";

/** The longest backoff, as a multiple of the time that an attempt takes. */
const BACKOFF_ATTEMPTS_MAX = 64;

/** By connection and index key: resolves when the latest call has ended. */
const lastCalls = /* @__PURE__ */ sharedInRelease("jobKeyCalls", new WeakMap<Kv, Map<string, Promise<void>>>());

/**
 * Deletes the job that has a label, and applies `operations` in the same step. Returns what `cancel` does.
 *
 * @param remaining - returns the limits of the next request.
 */
export function replaceJob(
  quorate: Quorate,
  keys: JobKeys,
  label: string,
  operations: readonly Operation[],
  remaining: () => CallOptions,
): Promise<boolean> {
  const { clock, random } = toolsOf(quorate);
  return takeTurn(quorate, keys.indexKey(label), remaining(), async () => {
    let quickestMs = Infinity;
    for (let conflicts = 1; ; conflicts++) {
      const beganMs = clock.nowMs();
      const result = await tryReplace(quorate.kv, keys, label, operations, remaining);
      if (result !== "conflict") return result;
      quickestMs = Math.min(quickestMs, clock.nowMs() - beganMs);
      const { timeoutMs, signal } = remaining();
      const windowMs = quickestMs * Math.min(2 ** conflicts, BACKOFF_ATTEMPTS_MAX);
      await pause(clock, random() * Math.min(windowMs, (timeoutMs || Infinity) / 2), signal);
    }
  });
}

/** Runs `call` after the earlier calls for this key. */
function takeTurn<T>(quorate: Quorate, key: string, limits: CallOptions, call: () => Promise<T>): Promise<T> {
  const calls = lastCalls.getOrInsertComputed(quorate.kv, () => new Map());
  const earlier = calls.get(key);
  const { timeoutMs = 0, signal } = limits;
  const errorOf = (code: "DEADLINE" | "ABORTED", why: string): Error =>
    new QuorateError(code, `Waiting for an earlier call with the same job key: ${why}.`, { outcome: "not-applied" });
  const result =
    earlier === undefined ? call() : limitWait(toolsOf(quorate).clock, timeoutMs, signal, earlier, errorOf).then(call);
  // A call that gives up early must not let the next one overtake those before it.
  const ended = Promise.allSettled([earlier, result]).then(() => {
    if (calls.get(key) === ended) calls.delete(key);
  });
  calls.set(key, ended);
  return result;
}

async function tryReplace(
  kv: Kv,
  keys: JobKeys,
  label: string,
  operations: readonly Operation[],
  remaining: () => CallOptions,
): Promise<boolean | "conflict"> {
  const index = await kv.get(keys.indexKey(label), remaining());
  if (index === null && operations.length === 0) return false;
  const removal = (name: string): readonly Operation[] => [
    // A claim has a session. It stays, so that its worker can finish the attempt.
    operation.transaction([compare.session(keys.takenKey(name), "=", 0)], [operation.delete(keys.takenKey(name))]),
    ...removeJob(keys, name),
    ...removeLabel(keys, name, label),
  ];
  const { succeeded, results } = await kv
    .transaction()
    .when(compare.modRevision(keys.indexKey(label), "=", index?.modRevision ?? 0))
    .do(...(index === null ? [] : removal(index.text)), ...operations)
    .commit(remaining());
  if (!succeeded) return "conflict";
  const [unclaimed, ...removed] = results;
  return unclaimed?.kind === "transaction" && unclaimed.succeeded && hasRemovedJob(removed);
}
