import { ENUMS, EtcdError, keyToText, type Received, Status } from "@quorate/etcd";
import type { EtcdClient } from "@quorate/etcd/node";
import { KV_LIMITS, NO_LEASE } from "@quorate/kv";
import type { Inventory, Key } from "./inventory.ts";

/** A value may have 1.5 MiB, and etcd builds a whole page in memory. */
const PAGE_KEYS = 500;
const ZERO = new Uint8Array(1);

/** A deleted key has no value, and keeps its name and the revision of the delete. */
export interface Change extends Key {
  readonly kind: "create" | "update" | "delete";
}

/** The keys of an etcd that begin with a prefix. */
export class Source {
  readonly range: { readonly key: Uint8Array; readonly range_end: Uint8Array };
  readonly #client: EtcdClient;

  constructor(client: EtcdClient, prefix: string) {
    this.#client = client;
    const start = Buffer.from(prefix);
    // UTF-8 has no byte 255, so the last one can be raised.
    const end = start.map((byte, index) => byte + Number(index === start.length - 1));
    this.range = prefix === "" ? { key: ZERO, range_end: ZERO } : { key: start, range_end: end };
  }

  readClusterId(): Promise<string> {
    return this.#client.readClusterId({ key: this.range.key, count_only: true });
  }

  async readRevision(): Promise<number> {
    return (await this.#client.call("Range", { key: this.range.key, count_only: true })).header!.revision;
  }

  async *scan(revision: number): AsyncGenerator<readonly Key[]> {
    for (let key: Uint8Array | null = this.range.key; key !== null;) {
      const page: Received<"RangeResponse"> = await this.#client.call("Range", {
        ...this.range,
        key,
        revision,
        limit: PAGE_KEYS,
      });
      yield page.kvs.map(toKey);
      key = page.more ? Buffer.concat([page.kvs.at(-1)!.key, ZERO]) : null;
    }
  }

  /** Returns whether the keys at `revision` are the `count` keys of the earlier revision `since`. */
  async isUnchanged(since: number, count: number, revision: number): Promise<boolean> {
    if (since >= revision) return true;
    const later = await this.#client.call("Range", {
      ...this.range,
      revision,
      min_mod_revision: since + 1,
      keys_only: true,
      limit: 1,
    });
    return later.kvs.length === 0 && later.count === count;
  }

  /** Returns whether a client has changed the `keys` of revision `since`. After a switch, leases expire without one. */
  async hasBeenWritten(since: number, keys: Inventory): Promise<boolean> {
    const revision = await this.readRevision();
    if (await this.isUnchanged(since, keys.size, revision)) return false;
    const deleted = new Map(keys);
    for await (const page of this.scan(revision))
      for (const { name, modRevision } of page) {
        if (modRevision > since) return true;
        deleted.delete(name);
      }
    for (const lease of new Set(Array.from(deleted.values(), (key) => key.lease)))
      if (lease === NO_LEASE || (await this.readTtlSeconds(lease)) > 0) return true;
    return false;
  }

  /** Returns the TTL that the lease was granted; 0 if it has ended. */
  async readTtlSeconds(ID: string): Promise<number> {
    return (await this.#client.call("LeaseTimeToLive", { ID })).grantedTTL;
  }

  /** Reports the changes after `revision`, in whole revisions, until `signal` aborts. */
  async *watch(revision: number, signal: AbortSignal): AsyncGenerator<readonly Change[]> {
    const stream = this.#client.open("Watch", 0);
    signal.addEventListener("abort", stream.cancel);
    try {
      stream.send({ create_request: { ...this.range, start_revision: revision + 1 } });
      for await (const { events, canceled, cancel_reason } of stream.responses) {
        if (canceled)
          throw new EtcdError(
            Status.outOfRange,
            cancel_reason || "etcd has compacted changes that were not copied yet",
          );
        yield events.map(toChange);
      }
      throw new EtcdError(Status.unavailable, "etcd has ended the watch");
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      signal.removeEventListener("abort", stream.cancel);
      stream.cancel();
    }
  }

  close(): void {
    this.#client.close();
  }
}

/** The name of a key that is too long is cut, but stays too long. */
function toKey({ key, value, lease, create_revision, mod_revision }: Received<"KeyValue">): Key {
  const name = keyToText(key.subarray(0, KV_LIMITS.keyBytesMax + 1));
  return { name, value, lease, createRevision: create_revision, modRevision: mod_revision };
}

function toChange({ type, kv }: Received<"Event">): Change {
  const kind = ENUMS.EventType[type] === "DELETE" ? "delete" : kv!.version === 1 ? "create" : "update";
  return { ...toKey(kv!), kind };
}
