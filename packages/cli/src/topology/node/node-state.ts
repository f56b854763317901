import { QuorateError } from "@quorate/base";
import { catalogMachine, type NodeState } from "@quorate/catalog";
import { isTransient, type Quorate } from "@quorate/sdk";
import { type ClusterView, findNode, readClusterView } from "@quorate/cluster";
import { type CommonOptions, deadlineOf, timeoutOf } from "../../shared/options.ts";
import { Progress } from "../../shared/progress.ts";

/** Milliseconds between two reads of the state of the cluster. */
const POLL_MS = 500;

/**
 * Changes the state of a node in the catalog. Has no effect if the node has this state already, or
 * if it was removed. Returns the state afterwards.
 *
 * @throws QuorateError `BAD_OPTION` if there is no such node, or if this state cannot follow its
 * present one.
 */
export async function changeNodeState(
  quorate: Quorate,
  node: number,
  state: NodeState,
  options: CommonOptions,
): Promise<NodeState> {
  const catalog = quorate.machine(catalogMachine);
  for (;;) {
    const { incarnation, life, state: present } = findNode(await catalog.read(null, timeoutOf(options)), node);
    if (present === state || present === "removed") return present;
    const command = { kind: "change-state", node, incarnation, life, state } as const;
    const result = await catalog.call(command, timeoutOf(options));
    const changed = result.kind === "node" ? result.state : null;
    if (changed === state) return state;
    // The result is null if the node has restarted since this function read the catalog. Try again.
    if (changed !== null)
      throw new QuorateError("BAD_OPTION", "not-applied", `node ${node} is ${changed}, so it cannot become ${state}`);
  }
}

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
        throw new QuorateError("DEADLINE", "unknown", message);
      }
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  } finally {
    progress.end();
  }
}
