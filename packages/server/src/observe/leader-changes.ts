import type { Output } from "@quorate/paxos";
import type { NodeEvent } from "./node-event.ts";

/** Follows which node leads, and finds out why the leader changed. */
export class LeaderChanges {
  /** The leader that is known now; 0 if there is none. */
  leader = 0;
  /**
   * Number of leader changes that this node has seen. The first known leader counts as a change. If
   * the last known leader becomes leader again, that does not count.
   */
  count = 0;
  readonly #node: number;
  readonly #emit: (event: NodeEvent) => void;
  /** The last known leader. Keeps its value while no leader is known. */
  #lastLeader = 0;
  /** Why `#lastLeader` stopped leading; empty while no reason is known. */
  #endReason = "";
  #isMissing = false;

  constructor(node: number, emit: (event: NodeEvent) => void) {
    this.#node = node;
    this.#emit = emit;
  }

  /**
   * Records why `node` stopped leading. Ignored unless `node` is the last known leader and no
   * reason is recorded yet.
   */
  recordEnd(node: number, why: string): void {
    if (node === this.#lastLeader && this.#endReason === "") this.#endReason = why;
  }

  recordOutput({ leader, events }: Output): void {
    for (const event of events) if (event.kind === "resigned") this.recordEnd(this.#node, event.why);
    if (leader === this.leader) return;
    this.leader = leader;
    if (leader === 0) return;
    if (leader !== this.#lastLeader) {
      this.count += 1;
      this.#emit({ kind: "leader-changed", leader, previous: this.#lastLeader, why: this.#reason() });
    } else if (this.#isMissing) this.#emit({ kind: "leader-returned", leader });
    this.#lastLeader = leader;
    this.#endReason = "";
    this.#isMissing = false;
  }

  /**
   * Emits `leader-missing` if no leader is known now. Further calls do not repeat the event while
   * the leader is still missing. When a leader is known again, `recordOutput` emits
   * `leader-changed` or `leader-returned`.
   *
   * Call this method about once a second. More frequent calls would also report short elections.
   */
  reportIfMissing(): void {
    const wasMissing = this.#isMissing;
    this.#isMissing = this.leader === 0;
    if (this.#isMissing && !wasMissing)
      this.#emit({ kind: "leader-missing", previous: this.#lastLeader, why: this.#reason() });
  }

  #reason(): string {
    if (this.#lastLeader === 0) return "no leader was known before";
    return `node ${this.#lastLeader} ${this.#endReason === "" ? "was not heard of in time" : `stopped leading: ${this.#endReason}`}`;
  }
}
