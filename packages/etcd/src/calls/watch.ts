import { Knob, onAbort } from "@quorate/base";
import {
  countEntryBytes,
  type EtcdChange,
  type EtcdStatus,
  FLAG_NO_DELETES,
  FLAG_NO_PUTS,
  FLAG_PREVIOUS,
  type KeyRange,
} from "@quorate/kv";
import type { Call, Inlet } from "../call.ts";
import { toKeyRange } from "../keys.ts";
import { ENUMS, type Received, type Sent } from "../messages.ts";
import { covers } from "../rights.ts";
import { ChangeFeed } from "./change-feed.ts";
import { toKeyValue } from "./kv.ts";

const PROGRESS_MS = new Knob("etcd.progressMs", 5_000);
/** Well below the 4 MiB that gRPC's clients accept by default. */
const FRAGMENT_BYTES = 1 << 20;
const WATCHES_MAX = 16_384;
/** The id of responses that concern no watch, or all. */
const NO_WATCH = "-1";
const FIRST_KEY = new Uint8Array(1);

interface Watch {
  readonly id: string;
  readonly feed: ChangeFeed;
  /** 0 if it starts with the next change. */
  readonly startRevision: number;
  readonly wantsProgress: boolean;
  readonly allowsFragments: boolean;
  /** Whether it has had no event in this interval of progress notices. */
  isQuiet: boolean;
  owesProgress: boolean;
}

/** The service `Watch`: one stream with its watches. Events stay in the store's history until the stream has room. */
export class WatchStream implements Inlet<Received<"WatchRequest">> {
  readonly #call: Call<Sent<"WatchResponse">>;
  readonly #watches = new Map<string, Watch>();
  /** The watches that may have something to send, in the order of their turns. */
  readonly #woken = new Set<Watch>();
  #owesProgress = false;
  /** The highest revision that the replica is known to have applied. */
  #revision = 0;
  #oldestRevision = 0;
  #nextId = 0;
  #isScheduled = false;
  #cancelTimer: (() => void) | null = null;

  constructor(call: Call<Sent<"WatchResponse">>) {
    this.#call = call;
    onAbort(call.signal, () => {
      this.#cancelTimer?.();
      for (const watch of this.#watches.values()) this.#remove(watch);
    });
  }

  receive({ create_request: create, cancel_request: cancel, progress_request }: Received<"WatchRequest">): void {
    if (create !== null) {
      const { key, range_end, start_revision, watch_id, progress_notify, fragment } = create;
      // The bytes of the request are not kept while it waits.
      const range = toKeyRange(key.length === 0 ? FIRST_KEY : key, range_end);
      const flags = flagsOf(create);
      const wishes = { startRevision: start_revision, wantsProgress: progress_notify, allowsFragments: fragment };
      this.#withStatus(start_revision === 0, (status) => this.#create(watch_id, range, flags, wishes, status));
    } else if (cancel !== null) this.#withStatus(false, () => this.#cancel(cancel.watch_id));
    else if (progress_request !== null) this.#withStatus(true, () => this.#requestProgress());
  }

  /** The watches go on. */
  finish(): void {}

  drained(): void {
    this.#schedule();
  }

  /** @param isFresh - whether the status should include all acknowledged writes. Without a leader, it cannot. */
  #withStatus(isFresh: boolean, handle: (status: EtcdStatus) => void): void {
    const { store } = this.#call;
    const read = (): Promise<EtcdStatus> => store.status("session");
    this.#call.inOrder(isFresh && !store.isLeaderless ? store.probe().then(read) : read(), (status) => {
      this.#revision = Math.max(this.#revision, status.revision);
      this.#oldestRevision = status.oldestRevision;
      handle(status);
    });
  }

  #create(
    chosenId: string,
    range: KeyRange,
    flags: number,
    wishes: Pick<Watch, "startRevision" | "wantsProgress" | "allowsFragments">,
    { revision, oldestRevision }: EtcdStatus,
  ): void {
    const call = this.#call;
    const reason = this.#findRefusal(chosenId, range, wishes.startRevision);
    if (reason !== "") return this.#send(NO_WATCH, revision, { created: true, canceled: true, cancel_reason: reason });
    while (chosenId === "0" && this.#watches.has(`${this.#nextId}`)) this.#nextId++;
    const id = chosenId === "0" ? `${this.#nextId++}` : chosenId;
    this.#send(id, revision, { created: true });
    const start = wishes.startRevision || revision + 1;
    // Whoever starts at 1 has no cache that could be stale. The feed ends if the history is not complete.
    if (start < oldestRevision && start !== 1) return this.#sendCompacted(id, oldestRevision);
    if (call.signal.aborted) return;
    const feed = new ChangeFeed(
      call.store,
      { range, afterRevision: start - 1, flags },
      () => this.#wake(watch),
      (error) => call.end(error),
    );
    const watch: Watch = { id, feed, ...wishes, isQuiet: true, owesProgress: false };
    this.#watches.set(id, watch);
    if (wishes.wantsProgress && this.#cancelTimer === null) this.#notifyLater();
  }

  #findRefusal(chosenId: string, range: KeyRange, startRevision: number): string {
    if (startRevision < 0) return "etcdserver: mvcc: required revision has been compacted";
    if (!covers(this.#call.rights.read, range))
      return "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    if (range.end !== "" && range.end <= range.from) return "mvcc: watcher range is empty";
    if (chosenId !== "0" && this.#watches.has(chosenId)) return "mvcc: duplicate watch ID provided on the WatchStream";
    return this.#watches.size < WATCHES_MAX ? "" : `quorate: a stream may have ${WATCHES_MAX} watches`;
  }

  #cancel(id: string): void {
    const watch = this.#watches.get(id);
    if (watch === undefined) return;
    this.#remove(watch);
    this.#send(id, this.#revision, { canceled: true });
    this.#schedule();
  }

  #remove(watch: Watch): void {
    watch.feed.close();
    this.#watches.delete(watch.id);
    this.#woken.delete(watch);
  }

  #requestProgress(): void {
    this.#owesProgress = true;
    this.#schedule();
  }

  #notifyLater(): void {
    this.#cancelTimer = this.#call.store.node.clock.after(PROGRESS_MS.value, () =>
      this.#withStatus(false, () => {
        for (const watch of this.#watches.values()) {
          watch.owesProgress = watch.wantsProgress && watch.isQuiet && watch.startRevision <= this.#revision;
          watch.isQuiet = true;
          if (watch.owesProgress) this.#wake(watch);
        }
        this.#notifyLater();
      }),
    );
  }

  #wake(watch: Watch): void {
    if (this.#watches.get(watch.id) !== watch) return;
    this.#woken.add(watch);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void Promise.resolve()
      .then(() => this.#sendAll())
      .catch((error: unknown) => this.#call.end(error));
  }

  /** The replica applies nothing meanwhile. So a watch that is drained here has all events up to `#revision`. */
  #sendAll(): void {
    this.#isScheduled = false;
    if (!this.#sendWoken(true) || !this.#owesProgress) return;
    // The replica wakes watches only at the end of its turn. None has much left now.
    const watches = [...this.#watches.values()];
    for (const watch of watches) this.#woken.add(watch);
    if (!this.#sendWoken(false) || [...this.#watches.values()].some(({ feed }) => !feed.isAttached)) return;
    this.#owesProgress = false;
    // A client resumes at the revision of the notice, which would be before the start of such a watch.
    if (watches.every(({ startRevision }) => startRevision <= this.#revision)) this.#send(NO_WATCH, this.#revision, {});
  }

  /** Returns whether all are drained. */
  #sendWoken(mayYield: boolean): boolean {
    const { store } = this.#call;
    for (const watch of this.#woken) {
      if (!this.#call.hasRoom) return false;
      if (mayYield && !store.hasTimeForWatches()) {
        store.node.clock.endOfTurn(() => this.#schedule());
        return false;
      }
      this.#woken.delete(watch);
      this.#sendNext(watch);
    }
    return true;
  }

  #sendNext(watch: Watch): void {
    const { id, feed } = watch;
    const changes = feed.pull();
    if (changes.length > 0) {
      watch.isQuiet = false;
      this.#woken.add(watch);
      // Some clients resume after the revision in the header.
      const revision = changes.at(-1)![0][3];
      this.#revision = Math.max(this.#revision, revision);
      const parts = watch.allowsFragments ? split(changes) : [changes];
      for (const part of parts)
        this.#send(id, revision, { events: part.map(toEvent), fragment: part !== parts.at(-1) });
    } else if (feed.compactedAt > 0) {
      this.#remove(watch);
      this.#sendCompacted(id, Math.max(feed.compactedAt, this.#oldestRevision));
    } else if (watch.owesProgress && feed.isAttached) {
      watch.owesProgress = false;
      this.#send(id, this.#revision, {});
    }
  }

  /** As in etcd, the header has no revision: a client must not resume there. */
  #sendCompacted(id: string, oldestRevision: number): void {
    this.#send(id, 0, { canceled: true, compact_revision: oldestRevision });
  }

  #send(id: string, revision: number, fields: Sent<"WatchResponse">): void {
    this.#call.send({ header: this.#call.store.header(revision), watch_id: id, ...fields });
  }
}

function flagsOf({ prev_kv, filters }: Received<"WatchCreate">): number {
  const has = (name: "NOPUT" | "NODELETE"): boolean => filters.includes(ENUMS.Filter.indexOf(name));
  return (prev_kv ? FLAG_PREVIOUS : 0) | (has("NOPUT") ? FLAG_NO_PUTS : 0) | (has("NODELETE") ? FLAG_NO_DELETES : 0);
}

function toEvent([entry, previous]: EtcdChange): Sent<"Event"> {
  const kv = toKeyValue(entry);
  return {
    type: ENUMS.EventType.indexOf(kv.version === 0 ? "DELETE" : "PUT"),
    kv,
    prev_kv: previous && toKeyValue(previous),
  };
}

function split(changes: readonly EtcdChange[]): readonly (readonly EtcdChange[])[] {
  const parts: EtcdChange[][] = [];
  let partBytes = Infinity;
  for (const change of changes) {
    const bytes = countEntryBytes(change[0]) + countEntryBytes(change[1]);
    if (partBytes + bytes > FRAGMENT_BYTES) {
      parts.push([]);
      partBytes = 0;
    }
    parts.at(-1)!.push(change);
    partBytes += bytes;
  }
  return parts;
}
