import { QuorateError } from "@quorate/base";
import { isTransient, type Quorate } from "@quorate/sdk";
import { type ClusterView, readClusterView } from "@quorate/cluster";
import { type CommonOptions, deadlineOf, timeoutOf } from "../../shared/options.ts";
import { Progress } from "../../shared/progress.ts";

/** Milliseconds between two reads of the state of the cluster. */
const POLL_MS = 500;

/** The progress of a change. */
export interface ChangeProgress {
  /** From 0 to 1. The change is complete at 1. */
  readonly share: number;
  readonly text: string;
}

/**
 * Waits until a change is complete, and shows its progress. Continues to wait if the cluster has no
 * leader for a while, or if the connection is lost.
 *
 * @param what - the change, for the error message.
 * @param measure - returns the progress, from the present state of the cluster.
 * @throws QuorateError `DEADLINE` after `--timeout`. By default, there is no time limit.
 */
export async function waitForChange(
  quorate: Quorate,
  options: CommonOptions,
  what: string,
  measure: (cluster: ClusterView) => ChangeProgress | Promise<ChangeProgress>,
): Promise<void> {
  const { timeout = 0, json } = options;
  const endMs = deadlineOf({ timeoutMs: timeout });
  const progress = new Progress(process.stderr);
  let last = "no node has answered yet";
  try {
    for (;;) {
      try {
        const { share, text } = await measure(await readClusterView(quorate, timeoutOf(options)));
        if (share >= 1) return;
        last = text;
        if (!json) progress.show(share, text);
      } catch (error) {
        if (!isTransient(error)) throw error;
      }
      if (performance.now() > endMs) {
        const message = `${what} has begun and will continue, but is not complete: ${last}`;
        throw new QuorateError("DEADLINE", message, { outcome: "unknown" });
      }
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  } finally {
    progress.end();
  }
}
