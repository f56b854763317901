import type { Engine, Entry, Message, Sender } from "@quorate/paxos";
import type { Counters } from "../context/counters.ts";
import type { EntryIntake } from "./entry-intake.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/** Queues the input that arrives between two turns of a replica: calls, events and messages. */
export class Inbox {
  readonly #context: ReplicaContext;
  readonly #intake: EntryIntake;
  readonly #counters: Counters;
  #messages: { readonly from: Sender; readonly message: Message }[] = [];
  #calls: (() => void)[] = [];
  #isClosed = false;
  /** When this node last asked for a snapshot because an entry was too large for its log. */
  #snapshotAskedMs = -Infinity;

  constructor(context: ReplicaContext, intake: EntryIntake, counters: Counters) {
    this.#context = context;
    this.#intake = intake;
    this.#counters = counters;
  }

  /** Whether the replica has stopped. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isEmpty(): boolean {
    return this.#calls.length === 0 && this.#messages.length === 0;
  }

  /** Queues `call` for the start of the next turn. */
  add(call: () => void): void {
    if (this.#isClosed) return;
    this.#calls.push(call);
    this.#context.wake();
  }

  /**
   * Queues a peer's message for the engine. Drops it if this node cannot store its entries, or if
   * too many messages are queued.
   */
  receive(from: Sender, message: Message): void {
    if (this.#isClosed) return;
    const oversizeEntry = findOversizeEntry(
      message,
      this.#context.directory.ownAnnouncement.limits["entryBytesMax"] ?? Infinity,
    );
    if (oversizeEntry !== null) return this.#refuseOversize(from, message, oversizeEntry);
    const dropReason = this.#intake.findDropReason(message);
    if (dropReason !== null) return this.#counters.add(dropReason);
    const isFull = this.#messages.length >= this.#context.limits.inboxMessagesMax;
    if (isFull && !this.#continuesSupply(from, message)) return this.#counters.add("inbox-full");
    this.#messages.push({ from, message });
  }

  /**
   * Whether `message` continues the last queued answer to a fetch. A full inbox still takes it: the peer sends dropped
   * entries again only with backoff, so this node might never catch up. The peer's send window bounds the size of an answer.
   */
  #continuesSupply(from: Sender, message: Message): boolean {
    const last = this.#messages.at(-1);
    if (message.kind !== "learn" || last?.message.kind !== "learn" || last.from.node !== from.node) return false;
    const lastSlot = last.message.entries.at(-1)?.slot;
    return lastSlot !== undefined && message.entries[0]?.slot === lastSlot + 1;
  }

  /** Runs the queued calls, then passes the queued messages to the engine. */
  deliver(engine: Engine): void {
    this.#intake.resumeFetch();
    if (this.#calls.length > 0) {
      const calls = this.#calls;
      this.#calls = [];
      for (const call of calls) call();
    }
    if (this.#messages.length === 0) return;
    const messages = this.#messages;
    this.#messages = [];
    for (const { from, message } of messages) engine.receive(from, message);
  }

  /** Drops everything that is queued or arrives later. */
  close(): void {
    this.#isClosed = true;
    this.#messages = [];
    this.#calls = [];
  }

  /**
   * Drops a message with an entry that is too large for this node's log. That happens if other
   * nodes have higher limits. If the entry is already chosen, this node requests a snapshot that
   * includes the effect of the entry.
   */
  #refuseOversize(from: Sender, { kind }: Message, { slot }: Entry): void {
    this.#counters.add("entries-above-limit");
    const { clock, limits, sender, send, wake } = this.#context;
    const nowMs = clock.nowMs();
    if (kind !== "learn" || nowMs - this.#snapshotAskedMs < limits.checkpointRetryMs) return;
    this.#snapshotAskedMs = nowMs;
    send(sender(), [from.node], { kind: "snapshot-wanted", slot, position: 0 });
    wake();
  }
}

/** Returns the first entry in `message` that has more than `bytesMax` bytes. */
function findOversizeEntry(message: Message, bytesMax: number): Entry | null {
  const entries = message.kind === "promise" ? message.votes : "entries" in message ? message.entries : [];
  for (let index = 0; index < entries.length; index++) {
    const entry = entries[index]!;
    if (entry.bytes.length > bytesMax) return entry;
  }
  return null;
}
