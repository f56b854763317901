import { Knob, QuorateError } from "@quorate/base";
import { type EtcdChange, etcdCodecs, type WatchRequest } from "@quorate/kv";
import type { Watcher } from "@quorate/machine";
import { ownError } from "../errors.ts";
import type { Store } from "../store.ts";
import { COLLECTED_BYTES_MAX } from "./kv.ts";

const PULL_BYTES = new Knob("etcd.pullBytes", 256 << 10);

/** The changes of a range at the local replica, in whole revisions. It continues after a snapshot has replaced the state. */
export class ChangeFeed {
  /** Once the history has dropped changes that were not pulled: the revision from which it has them. */
  compactedAt = 0;
  readonly #store: Store;
  readonly #request: WatchRequest;
  readonly #wake: () => void;
  readonly #fail: (error: unknown) => void;
  #pulledTo: number;
  /** The first parts of the revision after `#pulledTo`. */
  #fragments: (readonly EtcdChange[])[] = [];
  #watcher: Watcher<Uint8Array> | null = null;
  #isClosed = false;

  /** @param wake - called in a later turn, whenever `pull` may have something new. */
  constructor(store: Store, request: WatchRequest, wake: () => void, fail: (error: unknown) => void) {
    this.#store = store;
    this.#request = request;
    this.#wake = wake;
    this.#fail = fail;
    this.#pulledTo = request.afterRevision;
    this.#attach();
  }

  /** If so, an empty `pull` proves that the replica has applied no further change. */
  get isAttached(): boolean {
    return this.#watcher !== null;
  }

  pull(): readonly EtcdChange[] {
    try {
      return this.#watcher === null ? [] : this.#pullFrom(this.#watcher);
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "CLOSED") throw error;
      this.#attach();
      return [];
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#watcher?.close();
    this.#watcher = null;
  }

  #pullFrom(watcher: Watcher<Uint8Array>): readonly EtcdChange[] {
    const whole: (readonly EtcdChange[])[] = [];
    for (let bytes = 0; bytes <= COLLECTED_BYTES_MAX;) {
      for (const encoded of watcher.pull(PULL_BYTES.value)) {
        const event = etcdCodecs.event.decode(encoded);
        bytes += encoded.length;
        if (event.kind === "compacted") {
          this.compactedAt = event.revision + 1;
          this.close();
          return [];
        }
        if (event.kind === "changes") this.#fragments.push(event.changes);
        if (event.kind === "changes" && !event.last) continue;
        whole.push(...this.#fragments.splice(0));
        this.#pulledTo = event.revision;
      }
      if (whole.length > 0 || this.#fragments.length === 0) return whole.flat();
    }
    throw ownError("resourceExhausted", `the events of one revision exceed ${COLLECTED_BYTES_MAX} bytes`);
  }

  #attach(): void {
    this.#fragments = [];
    this.#watcher = null;
    this.#store.watch({ ...this.#request, afterRevision: this.#pulledTo }, this.#wake).then((watcher) => {
      if (this.#isClosed) return watcher.close();
      this.#watcher = watcher;
      this.#wake();
    }, this.#fail);
  }
}
