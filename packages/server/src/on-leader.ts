import { argument, describeThrown, hasCode, QuorateError, sharedInRelease } from "@quorate/base";
import type { Replica } from "@quorate/log";

type Work = (signal: AbortSignal) => unknown;

/** What `onLeader` needs of a node, and users cannot see. */
interface Leadership {
  readonly leads: () => boolean;
  readonly listeners: Set<() => void>;
  readonly report: (error: QuorateError) => void;
}

const leaderships = /* @__PURE__ */ sharedInRelease("leaderships", new WeakMap<Replica, Leadership>());

/** Makes `onLeader` work for the node of `replica`, until `ended` aborts. */
export function trackLeadership(
  replica: Replica,
  self: number,
  ended: AbortSignal,
  report: Leadership["report"],
): void {
  const listeners = new Set<() => void>();
  let { leader } = replica.state();
  const update = (next: number): void => {
    leader = next;
    for (const listener of listeners) listener();
  };
  replica.followLeader(update);
  ended.addEventListener("abort", () => update(0), { once: true });
  leaderships.set(replica, { leads: () => leader === self && !ended.aborted, listeners, report });
}

/**
 * Calls `work` each time that `node` begins to lead the main group, and at once if it leads now. The signal aborts when the node
 * stops leading, closes or fails. What `work` throws goes to the node's `onError`.
 *
 * This is not mutual exclusion: a leader that is paused or cut off learns late that it was replaced. For that, use `whileLeader`.
 *
 * @returns a function that aborts the signal, and ends the calls.
 * @example
 * ```ts
 * import { createNode, onLeader } from "quorate";
 *
 * const node = await createNode({ cluster: "demo", id: 1, data: "data", peers: { 1: "127.0.0.1:7401" } });
 * onLeader(node, (signal) => {
 *   const timer = setInterval(() => console.log("cleaning up"), 60_000);
 *   signal.addEventListener("abort", () => clearInterval(timer));
 * });
 * ```
 */
export function onLeader(node: { readonly replica: Replica }, work: (signal: AbortSignal) => unknown): () => void {
  const isNode = (): string =>
    leaderships.has(node?.replica) ? "" : "the result of createNode, from the same release of Quorate";
  argument.checkArguments("onLeader", { node: isNode, work: argument.callback }, arguments);
  const { leads, listeners, report } = leaderships.get(node.replica)!;
  let term: AbortController | null = null;
  const update = (): void => {
    if (!leads()) {
      term?.abort();
      term = null;
    } else if (term === null) {
      term = new AbortController();
      void runWork(work, term.signal, report);
    }
  };
  listeners.add(update);
  update();
  return () => {
    listeners.delete(update);
    term?.abort();
  };
}

async function runWork(work: Work, signal: AbortSignal, report: Leadership["report"]): Promise<void> {
  try {
    await work(signal);
  } catch (thrown) {
    const isAbort = hasCode(thrown, "ABORTED") || (thrown instanceof Error && thrown.name === "AbortError");
    if (signal.aborted && isAbort) return;
    const message = `the work of onLeader threw an error: ${describeThrown(thrown)}. It runs again only when this node next begins to lead, so catch errors in it`;
    report(new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause: thrown }));
  }
}
