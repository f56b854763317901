/**
 * Lets renewals overtake a large request or reply, which may occupy a slow connection for longer than a session lives.
 *
 * 1. Each renewal is sent on the main connection, and noted here.
 * 2. If it is late while that connection carries a large message, the lane opens a second one to the same endpoint.
 * 3. Once the node there has named the same cluster and timeline, it gets a copy. The log applies only one of the two.
 * 4. The first reply counts. The lane closes when no renewal waits.
 *
 * Invariant: only replies leave the lane. Errors and losses are those of the main connection, whose copy may still be applied.
 */
import type { ClientFrame, Connection, Dial, ReplyFrame, ServerFrame } from "./dial.ts";

/** What a node has said about itself on one connection; null for what it has not said. */
export interface NodeIntroduction {
  clusterId: number | null;
  timeline: number | null;
}

interface RenewalLaneOptions {
  readonly endpoint: string;
  readonly dial: Dial;
  /** A renewal is late after this time, which is also the pause between two dials. */
  readonly lateMs: number;
  /** Returns the introduction on the main connection. */
  expected(): NodeIntroduction;
  copied(id: number): void;
  answered(reply: ReplyFrame): void;
}

export class RenewalLane {
  readonly #options: RenewalLaneOptions;
  /** The unanswered renewals, in ascending order of their frame ids. */
  readonly #renewals = new Map<number, { readonly frame: ClientFrame; readonly sentMs: number }>();
  #connection: Connection | null = null;
  #isTrusted = false;
  #lastCopiedId = 0;
  #dialledMs = -Infinity;

  constructor(options: RenewalLaneOptions) {
    this.#options = options;
  }

  add(frame: ClientFrame, nowMs: number): void {
    this.#renewals.set(frame.id, { frame, sentMs: nowMs });
    this.#sendCopies();
  }

  remove(id: number): void {
    this.#renewals.delete(id);
    if (this.#renewals.size === 0) this.#disconnect();
  }

  clear(): void {
    this.#renewals.clear();
    this.#disconnect();
  }

  /** Must be called regularly while the main connection carries a large message. */
  openIfLate(nowMs: number): void {
    const { dial, endpoint, lateMs } = this.#options;
    const [oldest] = this.#renewals.values();
    if (oldest === undefined || this.#connection !== null) return;
    if (nowMs < Math.max(oldest.sentMs, this.#dialledMs) + lateMs) return;
    this.#dialledMs = nowMs;
    const introduction: NodeIntroduction = { clusterId: null, timeline: null };
    const connection: Connection = dial(endpoint, {
      opened: () => undefined,
      received: (frame) => {
        if (this.#connection === connection) this.#receive(frame, introduction);
      },
      closed: () => {
        if (this.#connection === connection) this.#disconnect();
      },
    });
    this.#connection = connection;
  }

  #receive(frame: ServerFrame, introduction: NodeIntroduction): void {
    if (frame.kind === "cluster") introduction.clusterId = frame.clusterId;
    else if (frame.kind === "timeline") introduction.timeline = frame.number;
    else if (frame.kind === "error") this.#disconnect();
    else if (frame.kind === "reply" && this.#renewals.has(frame.id)) this.#options.answered(frame);
    else if (frame.kind === "leaders") {
      // A proxy may have chosen another node.
      const { clusterId, timeline } = this.#options.expected();
      this.#isTrusted = introduction.clusterId === clusterId && introduction.timeline === timeline;
      if (this.#isTrusted) this.#sendCopies();
      else this.#disconnect();
    }
  }

  #sendCopies(): void {
    if (!this.#isTrusted) return;
    for (const [id, { frame }] of this.#renewals) {
      if (id <= this.#lastCopiedId) continue;
      this.#lastCopiedId = id;
      this.#options.copied(id);
      this.#connection!.send(frame);
    }
  }

  #disconnect(): void {
    this.#connection?.close();
    this.#connection = null;
    this.#isTrusted = false;
    this.#lastCopiedId = 0;
  }
}
