import type { Watcher } from "@quorate/machine";
import { intersect, overlaps, type Span } from "@quorate/ranges";
import type { WatchRequest } from "../../machine/command.ts";
import type { Departure, History } from "../../machine/history.ts";
import type { Watches } from "../../machine/watch.ts";
import { spanOfRange } from "../routing.ts";
import type { KeyspaceShape, MovedEvent } from "./messages.ts";

type Event = KeyspaceShape["event"];

/** Adds the departures in the history to the changes that a watcher of the key-value store reports. */
export class KeyspaceWatcher implements Watcher<Event> {
  readonly #history: History;
  readonly #span: Span;
  readonly #changes: ReturnType<Watches["open"]>;
  readonly #onClosed: () => void;
  readonly #afterRevision: number;
  /** The watched departures that were not reported yet, oldest first. */
  #departures: Departure[] = [];
  #isClosed = false;

  constructor(history: History, watches: Watches, request: WatchRequest, wake: () => void, onClosed: () => void) {
    this.#history = history;
    this.#span = spanOfRange(request.range);
    this.#changes = watches.open(request, wake);
    this.#onClosed = onClosed;
    this.#afterRevision = request.afterRevision;
    this.#departures = history.departures.filter((departure) => this.#isWatched(departure));
  }

  handleDeparture(departure: Departure): void {
    if (!this.#isWatched(departure)) return;
    // A reader that is this far behind gets `compacted`, and must not use memory until then.
    if (!this.#isCompacted) this.#departures.push(departure);
    this.#changes.reportProgress();
  }

  /** Progress lets the client join the marks of adjacent slices. */
  handleImport(span: Span): void {
    if (overlaps(span, this.#span)) this.#changes.reportProgress();
  }

  pull(bytesMax: number): readonly Event[] {
    if (this.#isClosed) return [];
    if (this.#isCompacted) {
      this.close();
      return [{ kind: "compacted", revision: this.#history.compactedTo }];
    }
    const events = this.#changes.pull(bytesMax);
    if (events[0]?.kind === "compacted") this.close();
    if (this.#departures.length === 0 || this.#isClosed) return events;
    // An event lets the client advance to its revision, so the departures up to it must come first.
    if (events.length === 0) return this.#takeDepartures(Infinity);
    return events.flatMap((event) => [...this.#takeDepartures(event.revision), event]);
  }

  close(): void {
    this.#isClosed = true;
    this.#changes.close();
    this.#onClosed();
  }

  get #isCompacted(): boolean {
    return this.#departures.length > 0 && this.#departures[0]!.revision <= this.#history.compactedTo;
  }

  #isWatched(departure: Departure): boolean {
    return departure.revision > this.#afterRevision && overlaps(departure, this.#span);
  }

  #takeDepartures(toRevision: number): readonly MovedEvent[] {
    const later = this.#departures.findIndex(({ revision }) => revision > toRevision);
    return this.#departures.splice(0, later < 0 ? Infinity : later).map((departure) => {
      const { revision, group, importRevision } = departure;
      return { kind: "moved", revision, ...intersect(departure, this.#span), group, importRevision };
    });
  }
}
