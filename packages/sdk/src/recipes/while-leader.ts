import { argument, errorAfterWorkBegan, forwardAbort } from "@quorate/base";
import type { HeldLock } from "@quorate/lock";
import type { Quorate } from "../connection.ts";
import { holdLimitOf, whileHolding } from "./holding.ts";
import { QUORATE_RULE } from "./name-rule.ts";

/** Options of {@link whileLeader}. */
export interface WhileLeaderOptions {
  /**
   * Abort this signal to stop leading, or to stop waiting for the leadership. The signal that
   * `work` received then aborts too, and `whileLeader` resolves when `work` has ended.
   */
  readonly signal?: AbortSignal;
  /**
   * The longest time to lead without a new election, in milliseconds. The signal of `work` then aborts, and another process
   * can lead a second later, even if `work` hangs. The default is 0, which means no limit.
   */
  readonly holdMsMax?: number;
}

/**
 * Runs `work` in one process at a time: the elected leader. If the leader dies or loses its
 * connection to the cluster, another process that calls `whileLeader` with the same name is
 * elected.
 *
 * Resolves once `work` has returned. If `options.signal` aborts, resolves as soon as `work` is not
 * running. If this process loses the leadership while `work` runs, the function waits until `work`
 * has ended and this process is elected again. Then it calls `work` again. Rejects if `work` throws
 * while this process leads. The outcome `not-applied` means that `work` has never begun.
 *
 * @param name - name of the election, and of the lock behind it.
 * @param work - this process is the leader until `work` returns or its promise settles. Its signal then
 * aborts, too. `work` must end soon after its signal has aborted. By default, another process can become
 * the leader about 3 s after the abort. `held.token` is the fencing token of this leadership.
 * @example
 * ```ts
 * import { setTimeout as sleep } from "node:timers/promises";
 * import { connect, whileLeader } from "quorate";
 *
 * await whileLeader(connect(), "scheduler", async (signal) => {
 *   while (!signal.aborted) await sleep(1_000, undefined, { signal }); // your work
 * });
 * ```
 */
export async function whileLeader(
  quorate: Quorate,
  name: string,
  work: (signal: AbortSignal, held: HeldLock) => void | Promise<void>,
  options: WhileLeaderOptions = {},
): Promise<void> {
  const rules = {
    quorate: QUORATE_RULE,
    name: argument.text(1),
    work: argument.callback,
    options: argument.options({ signal: argument.abortSignal, holdMsMax: argument.duration }),
  };
  argument.checkArguments("whileLeader", rules, arguments);
  const { signal = new AbortController().signal } = options;
  let hasBegun = false;
  const lead = async (stopSignal: AbortSignal, held: HeldLock): Promise<void> => {
    hasBegun = true;
    const controller = new AbortController();
    const stopForwarding = forwardAbort([stopSignal, signal], controller);
    try {
      await work(controller.signal, held);
    } finally {
      stopForwarding();
      // What `work` has started, such as a timer, must end with the leadership.
      controller.abort();
    }
  };
  try {
    await whileHolding(quorate, name, signal, lead, holdLimitOf(options));
  } catch (error) {
    throw hasBegun ? errorAfterWorkBegan(error) : error;
  }
}
