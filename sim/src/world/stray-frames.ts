import type { FramePart } from "@quorate/log";
import type { Sender } from "@quorate/paxos";

type FrameFilter = (from: number, to: number, parts: readonly FramePart[]) => boolean;

/** The frames that a fault keeps back. */
interface Hold {
  readonly isSuch: FrameFilter;
  readonly sends: (() => void)[];
}

/** The first and the latest frames of one process, by receiver, group and kind of message. */
interface PastFrames {
  readonly life: number;
  readonly first: Map<string, () => void>;
  readonly latest: Map<string, () => void>;
}

/**
 * Lets chosen frames arrive late, again, or although their link is cut. The protocol must tolerate all this. It does
 * not affect runs with sockets.
 */
export class StrayFrames {
  /** Functions that deliver the latest heartbeat answer again, by group, sender and receiver. */
  readonly #lastAnswers = new Map<string, () => void>();
  readonly #senders = new Map<number, Sender>();
  /** Nodes whose snapshot messages pass cut links, in both directions. */
  readonly #snapshotsPassFor = new Set<number>();
  readonly #pastFrames = new Map<number, PastFrames>();
  #holds: readonly Hold[] = [];

  /** Keeps the matching frames back until the returned function is called. */
  withhold(isSuch: FrameFilter): () => void {
    const hold: Hold = { isSuch, sends: [] };
    this.#holds = [...this.#holds, hold];
    return () => {
      this.#holds = this.#holds.filter((other) => other !== hold);
      for (const send of hold.sends.splice(0)) send();
    };
  }

  sendUnlessWithheld(from: number, to: number, parts: readonly FramePart[], send: () => void): void {
    const hold = this.#holds.find(({ isSuch }) => isSuch(from, to, parts));
    if (hold === undefined) send();
    else hold.sends.push(() => this.sendUnlessWithheld(from, to, parts, send));
  }

  /** Records a frame for {@link repeat}. */
  remember(from: number, to: number, parts: readonly FramePart[], send: () => void): void {
    const sendAgain = (): void => this.sendUnlessWithheld(from, to, parts, send);
    for (const { group, sender, message } of parts) {
      let past = this.#pastFrames.get(from);
      if (past?.life !== sender.life)
        this.#pastFrames.set(from, (past = { life: sender.life, first: new Map(), latest: new Map() }));
      const key = `${to} ${group} ${message.kind}`;
      past.first.getOrInsert(key, sendAgain);
      past.latest.set(key, sendAgain);
    }
  }

  /** Sends again the first or latest frame with each kind of message that a process has sent over each link. */
  repeat(which: "first" | "latest"): void {
    for (const past of this.#pastFrames.values()) for (const send of new Set(past[which].values())) send();
  }

  /** Records a frame as it is sent. `deliver` may be called at any later time. */
  sent(from: number, to: number, parts: readonly FramePart[], deliver: () => void): void {
    for (const { group, sender, message } of parts) {
      this.#senders.set(from, sender);
      if (message.kind === "heartbeat-answer") this.#lastAnswers.set(`${group} ${from} ${to}`, deliver);
    }
  }

  /**
   * Delivers the last heartbeat answer of a group from `from` to `to` once more. Does nothing if
   * there was none.
   */
  repeatLastAnswer(group: number, from: number, to: number): void {
    this.#lastAnswers.get(`${group} ${from} ${to}`)?.();
  }

  /** Creates a request for all chosen entries, as sent by a node that knows of none. */
  createFetchRequest(node: number, group: number): readonly FramePart[] {
    const sender = this.#senders.get(node);
    return sender === undefined ? [] : [{ group, sender, message: { kind: "fetch", slotFrom: 1 } }];
  }

  /**
   * Lets snapshot messages from and to a node pass cut links until the returned function is called.
   */
  letSnapshotsPass(node: number): () => void {
    this.#snapshotsPassFor.add(node);
    return () => this.#snapshotsPassFor.delete(node);
  }

  /**
   * Whether a frame passes even if its link is cut: it has only snapshot messages, and
   * {@link letSnapshotsPass} is in effect for its sender or receiver.
   */
  passes(from: number, to: number, parts: readonly FramePart[]): boolean {
    if (!this.#snapshotsPassFor.has(from) && !this.#snapshotsPassFor.has(to)) return false;
    return parts.length > 0 && parts.every(({ message: { kind } }) => kind.startsWith("snapshot-"));
  }
}
