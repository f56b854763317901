import { forwardAbort, QuorateError } from "@quorate/base";
import type { Reply } from "@quorate/machine";

/** The watch of one group, and what its reader knows about it. */
export type GroupStream<State> = State & { readonly group: number };

interface OpenStream<State> {
  readonly stream: GroupStream<State>;
  readonly replies: AsyncIterator<Reply>;
  stop(): void;
}

type Arrival<State> = readonly [stream: GroupStream<State>, reply: Promise<IteratorResult<Reply>>];

/** Merges the watches of several groups for one reader. Each has at most one reply on its way. */
export class GroupStreams<State> {
  readonly #open = new Map<number, OpenStream<State>>();
  readonly #arrived: Arrival<State>[] = [];
  #wake = (): void => undefined;
  #hasReader = false;

  get all(): GroupStream<State>[] {
    return Array.from(this.#open.values(), ({ stream }) => stream);
  }

  has(group: number): boolean {
    return this.#open.has(group);
  }

  /** Begins a loop, which must call `end`. Two at once would each miss events. */
  begin(method: string): void {
    if (this.#hasReader)
      throw new QuorateError("BAD_OPTION", `${method}: another loop reads this watch.`, { outcome: "not-applied" });
    this.#hasReader = true;
  }

  end(): void {
    for (const group of this.#open.keys()) this.close(group);
    this.#hasReader = false;
  }

  /** @param watch - gets a signal that aborts with `signal`, and when the stream is closed. */
  open(
    stream: GroupStream<State>,
    signal: AbortSignal | undefined,
    watch: (signal: AbortSignal) => AsyncIterable<Reply>,
  ): void {
    const stopped = new AbortController();
    const stopForwarding = forwardAbort(signal === undefined ? [] : [signal], stopped);
    const stop = (): void => {
      stopForwarding();
      stopped.abort();
    };
    this.#open.set(stream.group, { stream, replies: watch(stopped.signal)[Symbol.asyncIterator](), stop });
    this.pull(stream);
  }

  close(group: number): void {
    this.#open.get(group)?.stop();
    this.#open.delete(group);
  }

  /** Asks for the next reply of a stream, unless it is closed. */
  pull(stream: GroupStream<State>): void {
    const open = this.#open.get(stream.group);
    if (open?.stream !== stream) return;
    const reply = open.replies.next();
    const onArrival = (): void => {
      this.#arrived.push([stream, reply]);
      this.#wake();
    };
    reply.then(onArrival, onArrival);
  }

  /** Waits until the reply of an open stream has arrived or failed. Call `pull` for its next one. */
  async next(): Promise<Arrival<State>> {
    for (;;) {
      while (this.#arrived.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
      const arrival = this.#arrived.shift()!;
      if (this.#open.get(arrival[0].group)?.stream === arrival[0]) return arrival;
    }
  }
}
