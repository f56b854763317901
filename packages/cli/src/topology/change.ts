import { Option } from "commander";

import { QuorateError } from "@quorate/base";
import { retryWithin } from "@quorate/client";
import { isPassingRefusal, type MemberTask, passingRefusal } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { findFewerCopies, groupsOf, type View } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import { type CommonOptions, timeoutOf, withCluster } from "../shared/options.ts";
import { printMessage } from "../shared/output.ts";

/** A wait that ends at its own time limit knows what is missing, so its error gets this long to come first. */
const GRACE_MS = 1_000;
const TIMER_MS_MAX = 2 ** 31 - 1;

export interface FewerOptions extends CommonOptions {
  readonly allowFewer: boolean;
}

export function allowFewerOption(): Option {
  return new Option("--allow-fewer", "continue although the cluster would survive fewer failures").default(false);
}

/** @param fewer - what the command would reduce, as a sentence; null if nothing. */
export function refuseFewer(fewer: string | null, saferStep: string): void {
  if (fewer === null) return;
  const message = `nothing was changed. ${fewer}. ${saferStep}, or confirm with --allow-fewer`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

/** Refuses a change after which the cluster would survive fewer failures, or if no report shows the groups. */
export function refuseFewerCopies(view: View, change: Parameters<typeof findFewerCopies>[1], saferStep: string): void {
  if (groupsOf(view).length === 0) {
    const message = "nothing was changed. No node has reported its groups in time. Try again";
    throw passingRefusal(new QuorateError("BAD_OPTION", message, { outcome: "not-applied" }));
  }
  refuseFewer(findFewerCopies(view, change), saferStep);
}

export function taskOf(options: CommonOptions): MemberTask {
  return { ...timeoutOf(options), clock: createNodeClock(), caller: "command", warn: printMessage };
}

/**
 * Like `withCluster`, for a change of many steps. `--timeout` limits them all together. With it, `work` is repeated
 * while it is refused for a reason that may pass.
 *
 * @param shownBy - the command that shows how far the change has come.
 */
export function withChange<T>(
  options: CommonOptions,
  shownBy: string,
  work: (quorate: Quorate) => Promise<T>,
): Promise<T> {
  const { timeout } = options;
  if (timeout === undefined) return withCluster(options, work);
  const persist = (quorate: Quorate): Promise<T> => outwaitRefusals(timeout, () => work(quorate));
  if (timeout === 0 || timeout + GRACE_MS > TIMER_MS_MAX) return withCluster(options, persist);
  const message = `the change is not complete within --timeout. What has begun may continue. See: quorate ${shownBy}`;
  return withCluster(
    options,
    (quorate) =>
      new Promise<T>((resolve, reject) => {
        const timer = setTimeout(
          () => reject(new QuorateError("DEADLINE", message, { outcome: "unknown" })),
          timeout + GRACE_MS,
        );
        timer.unref();
        persist(quorate).then(resolve, reject);
      }),
  );
}

function outwaitRefusals<T>(timeoutMs: number, work: () => Promise<T>): Promise<T> {
  let hasTold = false;
  return retryWithin(createNodeClock(), { timeoutMs }, work, (error) => {
    if (!isPassingRefusal(error)) return false;
    if (!hasTold) printMessage(`trying again until --timeout: ${error.message}`);
    return (hasTold = true);
  });
}
