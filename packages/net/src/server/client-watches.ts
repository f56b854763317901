import type { QuorateError } from "@quorate/base";
import type { ServerFrame } from "@quorate/client";
import type { TurnWriter } from "../turn-writer.ts";
import type { PortContext, RequestFrame, ServedReplica } from "./port-context.ts";
import { ServedWatch } from "./served-watch.ts";
import type { PullableWatches } from "./watch-puller.ts";

/** A request to start a watch. */
export type WatchFrame = Extract<RequestFrame, { kind: "watch" }>;

/** For watches with such requests, the limit on their number is enough. */
const SMALL_REQUEST_BYTES = 4_096;

/**
 * The watches of one client connection. They share its send queue: while too many bytes wait there,
 * no watch pulls events. Then the watches continue in turn.
 */
export class ClientWatches implements PullableWatches {
  readonly caller: string;
  readonly #port: PortContext;
  readonly #writer: TurnWriter<ServerFrame>;
  readonly #refuse: (frame: WatchFrame, error: QuorateError) => void;
  readonly #watches = new Map<number, ServedWatch>();
  /** The sizes of the requests above `SMALL_REQUEST_BYTES`, by id, and their sum. */
  readonly #largeRequests = new Map<number, number>();
  #largeBytes = 0;
  /** The watches that may have events, in the order in which they may pull. */
  readonly #ready = new Set<ServedWatch>();

  /** @param refuse - sends an error as the reply to a request. */
  constructor(
    port: PortContext,
    caller: string,
    writer: TurnWriter<ServerFrame>,
    refuse: (frame: WatchFrame, error: QuorateError) => void,
  ) {
    this.caller = caller;
    this.#port = port;
    this.#writer = writer;
    this.#refuse = refuse;
  }

  /** The replica may keep the request of a watch until the watch ends. */
  hasCapacityFor({ request }: WatchFrame): boolean {
    const { watchesMax, inFlightBytesMax } = this.#port.limits;
    if (this.#watches.size >= watchesMax) return false;
    return (
      request.length <= SMALL_REQUEST_BYTES ||
      this.#largeBytes === 0 ||
      this.#largeBytes + request.length <= inFlightBytesMax
    );
  }

  has(id: number): boolean {
    return this.#watches.has(id);
  }

  start(frame: WatchFrame, replica: ServedReplica): void {
    const { limits, clock, watchPuller } = this.#port;
    const { id, group, windowBytes, minRevision, machine, request } = frame;
    const watch: ServedWatch = new ServedWatch({
      id,
      group,
      windowBytes,
      pullBytes: limits.pullBytes,
      clock,
      revision: () => replica.status().revision,
      write: (event, bytes) => this.#writer.write(event, bytes),
      ready: () => {
        this.#ready.add(watch);
        watchPuller.add(this);
      },
      ended: () => this.close(id),
    });
    this.#watches.set(id, watch);
    if (request.length > SMALL_REQUEST_BYTES) {
      this.#largeRequests.set(id, request.length);
      this.#largeBytes += request.length;
    }
    replica.watch(
      minRevision,
      machine,
      request,
      () => watch.wake(),
      (error, watcher) => {
        if (error === null) return watch.attachWatcher(watcher);
        if (this.#forget(id)) this.#refuse(frame, error);
      },
    );
  }

  extendWindow(id: number, bytes: number): void {
    this.#watches.get(id)?.extendWindow(bytes);
  }

  /** Closes a watch; does nothing if there is none with this id. */
  close(id: number): void {
    const watch = this.#watches.get(id);
    if (watch === undefined) return;
    this.#forget(id);
    this.#ready.delete(watch);
    watch.close();
  }

  #forget(id: number): boolean {
    this.#largeBytes -= this.#largeRequests.get(id) ?? 0;
    this.#largeRequests.delete(id);
    return this.#watches.delete(id);
  }

  closeAll(): void {
    for (const id of [...this.#watches.keys()]) this.close(id);
  }

  /** Adds the groups that have watches to `groups`. */
  addGroups(groups: Set<number>): void {
    for (const { group } of this.#watches.values()) groups.add(group);
  }

  /**
   * Ends the watches in `group` that started at `latestStartMs` or before. The client then starts
   * them again.
   */
  endGroup(group: number, latestStartMs: number, why: string): void {
    for (const [id, watch] of [...this.#watches]) {
      if (watch.group !== group || watch.startedMs > latestStartMs) continue;
      this.close(id);
      this.#writer.write({ kind: "watch-ended", id, why });
    }
  }

  /**
   * Lets the watches continue that had to wait because of the send queue. Must be called when bytes
   * have left the queue.
   */
  resume(): void {
    if (this.#ready.size > 0) this.#port.watchPuller.add(this);
  }

  pull(untilMs: number): number {
    let bytes = 0;
    // A watch that still has events after its pull waits for the next turn.
    let remaining = this.#ready.size;
    for (const watch of this.#ready) {
      if (remaining === 0 || this.#writer.queuedBytes >= this.#port.limits.watchHighWaterBytes) break;
      remaining -= 1;
      this.#ready.delete(watch);
      bytes += watch.pull();
      if (remaining > 0 && this.#port.clock.nowMs() >= untilMs) {
        this.resume();
        break;
      }
    }
    return bytes;
  }
}
