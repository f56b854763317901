import { type Code, Knob, QuorateError } from "@quorate/base";
import type { ErrorFrame, EventFrame, Link, ResponseHandler, ServerFrame } from "@quorate/client";
import type { ServedWatcher } from "./port-context.ts";
import type { BufferingWatch, RelayedEvents } from "./relayed-events.ts";

/**
 * The node that serves a watch may send this many bytes of events in advance. It then waits until
 * this node has pulled some of them.
 */
export const RELAYED_WINDOW_BYTES: Knob = new Knob("relays.windowBytes", 256 * 1024);

/** Each event counts one more byte than its size, as in `ServedWatch` on the other node. */
const EVENT_OVERHEAD_BYTES = 1;

/** A watch that another node serves for a client of this node. */
export class RelayedWatch implements ResponseHandler, ServedWatcher, BufferingWatch {
  readonly isWatch = true;
  readonly #wake: () => void;
  readonly #link: Link;
  /** Counts the events of all such watches of this node. */
  readonly #relayedEvents: RelayedEvents;
  /** Called once, when the client has cancelled the watch or the other node has ended it. */
  readonly #onEnd: (watch: RelayedWatch) => void;
  /** The id of this watch on the connection to the other node. */
  #id = 0;
  #events: EventFrame[] = [];
  /** The revision of the last event that was pulled. */
  revision = 0;
  /** Why the watch has ended; null while it runs. */
  #endError: QuorateError | null = null;
  #pulledBytes = 0;

  constructor(link: Link, relayedEvents: RelayedEvents, wake: () => void, onEnd: (watch: RelayedWatch) => void) {
    this.#link = link;
    this.#relayedEvents = relayedEvents;
    this.#wake = wake;
    this.#onEnd = onEnd;
  }

  /** Must be called with the id under which the watch was started. */
  setId(id: number): void {
    this.#id = id;
  }

  pull(bytesMax: number): readonly Uint8Array[] {
    if (this.#endError !== null) throw this.#endError;
    const pulled: Uint8Array[] = [];
    let bytes = 0;
    while (pulled.length < this.#events.length && (bytes === 0 || bytes < bytesMax)) {
      const event = this.#events[pulled.length]!;
      bytes += event.bytes.length + EVENT_OVERHEAD_BYTES;
      this.revision = event.revision;
      pulled.push(event.bytes);
      // Only the last event of a pull keeps its revision.
      if (event.revision > 0) break;
    }
    this.#events.splice(0, pulled.length);
    this.#relayedEvents.remove(this, bytes);
    this.#extendWindow(bytes);
    return pulled;
  }

  close(): void {
    if (this.#endError !== null) return;
    this.#link.cancel(this.#id);
    this.#dropEvents();
    this.#onEnd(this);
  }

  /** Ends the watch, so that the client starts it again. */
  end(why: string): void {
    this.#link.cancel(this.#id);
    this.lost(why);
  }

  received(frame: ServerFrame): void {
    if (frame.kind === "event") {
      this.#events.push(frame);
      this.#relayedEvents.add(this, frame.bytes.length + EVENT_OVERHEAD_BYTES);
    } else if (frame.kind === "error") this.#fail(frame.code as Code, frame.message, frame);
    else this.#fail("CLOSED", frame.kind === "watch-ended" ? frame.why : `answered with a ${frame.kind}`);
    this.#wake();
  }

  lost(why: string): void {
    this.#fail("CLOSED", why);
    this.#wake();
  }

  /** Events that were not pulled are dropped: the client asks for them when it starts again. */
  #fail(code: Code, why: string, frame?: ErrorFrame): void {
    this.#endError = new QuorateError(code, why, {
      outcome: "not-applied",
      detail: frame?.stop,
      reason: frame?.reason,
    });
    this.#dropEvents();
    this.#onEnd(this);
  }

  #dropEvents(): void {
    this.#events = [];
    this.#relayedEvents.remove(this);
  }

  #extendWindow(bytes: number): void {
    this.#pulledBytes += bytes;
    if (this.#pulledBytes < RELAYED_WINDOW_BYTES.value / 2) return;
    this.#link.send({ kind: "more", id: this.#id, bytes: this.#pulledBytes });
    this.#pulledBytes = 0;
  }
}
