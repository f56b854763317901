import { sameBytes } from "@quorate/base";
import { routerOf } from "@quorate/client";
import type { MachineHistory } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { NodeContext, NodePart } from "./runtime/node-context.ts";
import { OwnClient } from "./runtime/own-client.ts";
import type { WarningKind } from "./runtime/warnings.ts";

const TIMEOUT_MS = 2_000;
const WARNING_INTERVAL_MS = 600_000;

type Shortage = "disk space" | "memory";

/** A history of `bytes` was shortened to `bytesMax` by `command`. */
interface Trim {
  readonly bytes: number;
  readonly bytesMax: number;
  readonly command: Uint8Array;
}

/**
 * Shortens the histories that do not fit on the disk or into the memory of this node. It does so by commands, so that all
 * replicas drop the same revisions.
 */
export class HistoryTrimmer implements NodePart {
  readonly #node: NodeContext;
  /** A client keeps its calls in order. In the node's shared one, a write that waits for space would hold up the trim. */
  readonly #client: OwnClient;
  /** These three are by group and machine. */
  readonly #running = new Set<string>();
  readonly #lastTrims = new Map<string, Trim>();
  readonly #warnedMs = new Map<string, number>();

  constructor(node: NodeContext) {
    this.#node = node;
    this.#client = new OwnClient(node.clock, node.connect);
  }

  close(): Promise<void> {
    return this.#client.close();
  }

  /** See `HostOptions.onHistoryTooLong`, which is also called again after a failure. */
  async trim(
    group: number,
    { machine, bytes, planShortening }: MachineHistory,
    bytesMax: number,
    shortage: Shortage = "disk space",
  ): Promise<void> {
    const what = `the history of "${machine}" in group ${group}`;
    if (this.#running.has(what)) return;
    this.#running.add(what);
    try {
      // A replica that cannot store entries does not see the effect of the last command. The size alone does not show
      // that, because uniform writes make a history grow back to the same one.
      const last = this.#lastTrims.get(what);
      if (last?.bytes === bytes && sameBytes(planShortening(last.bytesMax), last.command)) return;
      const command = planShortening(bytesMax);
      await this.#client.use(({ client }) =>
        (group === MAIN_GROUP ? client : routerOf(client).callerOf(group)).call(machine, command, {
          timeoutMs: TIMEOUT_MS,
        }),
      );
      this.#lastTrims.set(what, { bytes, bytesMax, command });
      this.#warnRarely(
        "history-shortened",
        shortage,
        what,
        "was shortened. Watches that lag, and reads of past revisions, may fail with COMPACTED",
      );
    } catch (error) {
      const { message } = this.#node.bugs.triage("history trimmer", error);
      this.#warnRarely("history-not-shortened", shortage, what, `could not be shortened: ${message}`);
    } finally {
      this.#running.delete(what);
    }
  }

  #warnRarely(kind: WarningKind, shortage: Shortage, what: string, outcome: string): void {
    // A node with more data than memory shortens the histories of all its groups all the time.
    const subject = kind + (shortage === "memory" ? "" : what);
    const nowMs = this.#node.clock.nowMs();
    if (nowMs - (this.#warnedMs.get(subject) ?? -Infinity) < WARNING_INTERVAL_MS) return;
    this.#warnedMs.set(subject, nowMs);
    this.#node.warn(kind, `${shortage} is short, and ${what} ${outcome}`);
  }
}
