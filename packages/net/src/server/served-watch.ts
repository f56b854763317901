import { type Clock, QuorateError } from "@quorate/base";
import type { ServerFrame } from "@quorate/client";
import { errorFrame, type ServedWatcher } from "./port-context.ts";

/** Options of a {@link ServedWatch}. */
export interface ServedWatchOptions {
  readonly id: number;
  readonly group: number;
  /** After this many bytes of events, this node must wait until the client sends a `more` frame. */
  readonly windowBytes: number;
  readonly pullBytes: number;
  readonly clock: Clock;
  /** Returns the present revision of the replica. */
  readonly revision: () => number;
  /** @param bytes - the size of the event in the frame; 0 if there is none. */
  write(frame: ServerFrame, bytes: number): void;
  /** Called when there may be events to pull. `pull` must then be called in a later turn. */
  ready(): void;
  /** Called when the watch fails. Not called when the client cancels it. */
  ended(): void;
}

/**
 * A watch that one client has started. It pulls events from the state machine as long as the
 * machine has some, and the client accepts more. Events that were not pulled yet stay in the state
 * machine, so no queue can grow here.
 */
export class ServedWatch {
  readonly group: number;
  readonly startedMs: number;
  readonly #options: ServedWatchOptions;
  #watcher: ServedWatcher | null = null;
  #windowBytes: number;
  /** Whether the state machine may have events that were not pulled yet. */
  #isWoken = true;
  #isClosed = false;

  constructor(options: ServedWatchOptions) {
    this.#options = options;
    this.group = options.group;
    this.startedMs = options.clock.nowMs();
    this.#windowBytes = options.windowBytes;
  }

  attachWatcher(watcher: ServedWatcher): void {
    if (this.#isClosed) return watcher.close();
    this.#watcher = watcher;
    this.#options.ready();
  }

  /** Must be called when the state machine may have new events. */
  wake(): void {
    if (this.#isClosed) return;
    this.#isWoken = true;
    this.#options.ready();
  }

  extendWindow(bytes: number): void {
    this.#windowBytes = Math.min(this.#windowBytes + bytes, Number.MAX_SAFE_INTEGER);
    this.#options.ready();
  }

  close(): void {
    this.#isClosed = true;
    this.#watcher?.close();
    this.#watcher = null;
  }

  /** Pulls events and writes them. Returns their size in bytes. */
  pull(): number {
    const { id, pullBytes, revision, write, ready } = this.#options;
    if (!this.#isWoken || this.#watcher === null || this.#windowBytes <= 0) return 0;
    // Clear the flag before the pull. Otherwise a call of `wake` during the pull would have no
    // effect.
    this.#isWoken = false;
    const bytesMax = Math.min(pullBytes, this.#windowBytes);
    const pulled: { readonly bytes: Uint8Array; completeTo: number }[] = [];
    let bytes = 0;
    let isComplete = false;
    try {
      // Pull until there are no more events. Only then can this node tell the client that it has
      // all events up to the present revision. A single event may be a whole state, which needs its
      // revision however large it is.
      while (!isComplete && (bytes < bytesMax || pulled.length === 1)) {
        const events = this.#watcher.pull(Math.max(1, bytesMax - bytes));
        isComplete = events.length === 0;
        for (const event of events) {
          // Count one more byte, so that empty events also use up the window.
          bytes += event.length + 1;
          pulled.push({ bytes: event, completeTo: 0 });
        }
        const last = pulled.at(-1);
        if (last !== undefined) last.completeTo = this.#watcher.revision ?? (isComplete ? revision() : 0);
      }
    } catch (error) {
      this.#fail(error);
      return 0;
    }
    this.#windowBytes -= bytes;
    for (const event of pulled)
      write({ kind: "event", id, revision: event.completeTo, bytes: event.bytes }, event.bytes.length);
    if (!isComplete) {
      this.#isWoken = true;
      ready();
    }
    return bytes;
  }

  /**
   * Ends the watch after an error, and informs the client.
   *
   * `CLOSED` means, for example, that a snapshot has replaced the state, or that the replica was
   * closed. The client then gets a `watch-ended` frame, and starts the watch again. The same
   * happens after an error that is not a QuorateError. Any other QuorateError is sent to the
   * client, which decides by its code whether to start the watch again.
   */
  #fail(error: unknown): void {
    const { id, write, ended } = this.#options;
    this.close();
    if (error instanceof QuorateError && error.code !== "CLOSED") {
      write({ ...errorFrame(id, error, 0), settled: false, leader: 0 }, 0);
    } else {
      write({ kind: "watch-ended", id, why: error instanceof Error ? error.message : String(error) }, 0);
    }
    ended();
  }
}
