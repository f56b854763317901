import type { AsyncClosable } from "@quorate/base";
import type { KvEntry } from "./entry.ts";

/** A change of one key in a followed map. */
export interface FollowedChange {
  readonly key: string;
  /** The entry after the change; null if the key was deleted. */
  readonly entry: KvEntry | null;
  /** The entry before the change; null if the key is new. */
  readonly previous: KvEntry | null;
}

/** Options of `Kv.follow`. */
export interface FollowOptions {
  /**
   * Called after each revision that changed the map, with all changes of that revision. After a
   * long outage, one call may combine the changes of several revisions. Also called once with the
   * initial entries, if there are any. If the callback throws, the error becomes an unhandled
   * rejection, and the map keeps following the store.
   */
  readonly onChange?: (changes: readonly FollowedChange[], map: FollowedMap) => void;
  /** Abort this signal to stop following the store, as `close()` does. */
  readonly signal?: AbortSignal;
}

/**
 * The keys of a range as a read-only `Map` that is kept up to date, also after lost connections and
 * outages. All entries of the map are from the same revision, which may be older than the newest
 * one.
 */
export interface FollowedMap extends ReadonlyMap<string, KvEntry>, AsyncClosable {
  /** The map reflects all changes up to this revision. */
  readonly revision: number;
  /**
   * Aborts when the map stops following the store. The reason is a QuorateError, with the code
   * `CLOSED` after `close()`.
   */
  readonly ended: AbortSignal;
  /** Stops following. The map keeps its last state. */
  close(): Promise<void>;
}
