import type { Clock, QuorateError } from "@quorate/base";
import { ENDS_WITH_CLUSTER, type InternalWatchOptions, type Reply } from "@quorate/machine";
import type { GroupLinks } from "../routing/group-links.ts";
import { limitCall } from "../retry/limit-call.ts";
import type { ClientLimits } from "../limits.ts";
import type { Link } from "../connections/link.ts";
import { waitError } from "../requests/request-errors.ts";
import { Watch, type WatchOwner } from "./watch.ts";

/** What `Watches` needs from the other parts of the client. */
export interface WatchesOptions {
  readonly group: number;
  readonly clock: Clock;
  readonly limits: ClientLimits;
  readonly links: GroupLinks;
  /** Returns the highest revision that this client has received in a reply or a watch event. */
  seenRevision(): number;
  /**
   * Records the revision of a watch event. Later reads of level `session` must not return an older
   * state.
   */
  noteRevision(revision: number): void;
  wakeAt(atMs: number): void;
}

/** All watches of a client in one group. */
export class Watches implements WatchOwner {
  readonly group: number;
  readonly #options: WatchesOptions;
  readonly #openWatches = new Set<Watch>();
  /** With these two, a call need not pass the watches that are idle. */
  readonly #waiting = new Set<Watch>();
  readonly #perhapsAhead = new Set<Watch>();
  /** How many events had no revision, and how many of these a linearizable read has covered. */
  #unknownCount = 0;
  #coveredCount = 0;
  /** The highest `aheadSerial` with which a watch has left a replica. The next replica may lag behind that event. */
  #leftSerial = 0;

  constructor(options: WatchesOptions) {
    this.#options = options;
    this.group = options.group;
  }

  /** Whether any watch waits for a replica that serves it. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Whether the client may have got an event above the highest revision that it knows. */
  get isAhead(): boolean {
    for (const watch of this.#perhapsAhead) {
      if (watch.aheadSerial > this.#coveredCount) return true;
      this.#perhapsAhead.delete(watch);
    }
    return this.#leftSerial > this.#coveredCount;
  }

  /** Takes a linearizable read that has just begun. Its revision is at least that of all earlier events. */
  async catchUp(read: Promise<Reply>): Promise<Reply> {
    const count = this.#unknownCount;
    const reply = await read;
    this.#coveredCount = Math.max(this.#coveredCount, count);
    return reply;
  }

  /**
   * Starts a watch. It ends when the reader leaves its loop. It ends with an error at its timeout,
   * when its signal aborts, or when no replica can serve it any more.
   */
  start(
    machine: string,
    request: (afterRevision: number) => Uint8Array,
    options: InternalWatchOptions,
  ): AsyncIterator<Reply, undefined> {
    const { clock, limits, links } = this.#options;
    const { timeoutMs = 0, signal, newestOnly = false, [ENDS_WITH_CLUSTER]: endsWithCluster = false } = options;
    const { watchWindowBytes: windowBytes, timeoutMs: overloadedMs } = limits;
    const watch = new Watch(this, { machine, request, limits, windowBytes, overloadedMs, newestOnly, endsWithCluster });
    this.#openWatches.add(watch);
    watch.onEnd = limitCall(clock, timeoutMs, signal, (code, why) =>
      watch.end(waitError(code, `The watch of "${machine}" ended: ${why}.`, links.endpoints.reportOutage())),
    );
    this.#resume(watch);
    this.#options.wakeAt(0);
    return {
      next: () => watch.next(),
      return: () => {
        watch.end(null);
        return Promise.resolve({ done: true, value: undefined });
      },
    };
  }

  /** Tries to start the watches that no replica serves. */
  advance(): void {
    if (this.#waiting.size > 0) for (const watch of [...this.#waiting]) this.#resume(watch);
  }

  #resume(watch: Watch): void {
    watch.resume();
    if (watch.isWaiting) this.#waiting.add(watch);
    else this.#waiting.delete(watch);
  }

  handleClusterReplaced(): void {
    for (const watch of [...this.#openWatches]) watch.handleClusterReplaced();
  }

  /** Ends all watches. Without an error, their loops end normally. */
  endAll(error: QuorateError | null): void {
    for (const watch of [...this.#openWatches]) watch.end(error);
  }

  /**
   * Ends the watches that need not wait for a replica to accept this client. A watch that was sent
   * before waits, because an operator may correct the tokens of the nodes. But it ends if the
   * endpoints now belong to another cluster.
   */
  failWaiting(error: QuorateError): void {
    for (const watch of [...this.#openWatches]) {
      if (!watch.wasSent || error.code === "WRONG_CLUSTER") watch.end(error);
    }
  }

  linkForWatches(): Link | null {
    return this.#options.links.replicas.choose();
  }

  passesOn(link: Link): boolean {
    return this.#options.links.calls.passesOn(link);
  }

  served(link: Link): void {
    this.#options.links.replicas.handleAnswer(link);
  }

  refused(link: Link, why: string): void {
    this.#options.links.replicas.avoid(link, why);
    this.#options.wakeAt(0);
  }

  nowMs(): number {
    return this.#options.clock.nowMs();
  }

  endOfTurn(run: () => void): void {
    this.#options.clock.endOfTurn(run);
  }

  minRevision(): number {
    return this.#options.seenRevision();
  }

  noteRevision(revision: number): void {
    this.#options.noteRevision(revision);
  }

  waits(watch: Watch): void {
    this.#waiting.add(watch);
  }

  countUnknownRevision(watch: Watch): number {
    this.#perhapsAhead.add(watch);
    return ++this.#unknownCount;
  }

  leftReplica(aheadSerial: number): void {
    this.#leftSerial = Math.max(this.#leftSerial, aheadSerial);
  }

  ended(watch: Watch): void {
    for (const watches of [this.#openWatches, this.#waiting, this.#perhapsAhead]) watches.delete(watch);
  }
}
