import { brandClass, QuorateError } from "@quorate/base";
import type { CallOptions, ReadOptions } from "@quorate/machine";
import type { KeyRange, KeyTuple } from "../machine/command.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** A value: bytes, or a string, which is stored as UTF-8. */
export type Value = string | Uint8Array;

/** Returns the bytes of a value. */
export function encodeValue(value: Value): Uint8Array {
  return typeof value === "string" ? encoder.encode(value) : value;
}

/** Decodes a value as UTF-8. Throws TypeError if it is not valid UTF-8. */
export function textOfValue(value: Uint8Array): string {
  return decoder.decode(value);
}

/** A key with its value and metadata, as they were at one revision. */
export class KvEntry {
  readonly key: string;
  /** Empty if the option `keysOnly` was set. */
  readonly value: Uint8Array;
  /** Revision that created the key. A key that was deleted and put again counts as new. */
  readonly createRevision: number;
  /** Revision that last changed the key. */
  readonly modRevision: number;
  /** 1 when the key is created, and one more for each revision that changes it. */
  readonly version: number;
  /**
   * Id of the session that the key belongs to: the key is deleted when this session ends. 0 if the
   * key is not ephemeral.
   */
  readonly session: number;
  /**
   * Log time at which the key expires, in milliseconds; 0 if it never does. Log time is the clock
   * that all replicas share.
   */
  readonly expiresAtMs: number;

  /** @hidden */
  constructor(tuple: KeyTuple) {
    [this.key, , this.createRevision, this.modRevision, this.version, this.session, this.expiresAtMs] = tuple;
    this.value = tuple[1] ?? new Uint8Array(0);
  }

  /** The value as text. Throws TypeError if it is not valid UTF-8. */
  get text(): string {
    return textOfValue(this.value);
  }

  static {
    brandClass(this, "KvEntry");
  }
}

export function toEntry(tuple: KeyTuple | null): KvEntry | null {
  return tuple === null ? null : new KvEntry(tuple);
}

export function toEntries(tuples: readonly KeyTuple[]): readonly KvEntry[] {
  return tuples.map((tuple) => new KvEntry(tuple));
}

/**
 * Selects keys: one key, all keys with a prefix, or all keys from `from` up to but excluding `end`.
 * Without `end`, the range extends to the last key. Keys are ordered by their UTF-16 code units, as
 * `<` compares strings.
 */
export type KvRange =
  | { readonly key: string }
  | { readonly prefix: string }
  | { readonly from: string; readonly end?: string };

/**
 * Matches an unpaired surrogate. UTF-8 cannot encode it, so the replica would receive a different
 * key.
 */
const UNPAIRED_SURROGATE = /[\uD800-\uDFFF]/u;

/**
 * Returns `key` unchanged if it is well-formed. Throws QuorateError `BAD_OPTION` if it has an
 * unpaired surrogate. Applies to keys and to the bounds of ranges.
 */
export function checkKey(key: string): string {
  if (UNPAIRED_SURROGATE.test(key)) {
    throw new QuorateError(
      "BAD_OPTION",
      `The key ${JSON.stringify(key)} has half of a surrogate pair, which UTF-8 cannot encode. Use a well-formed string.`,
      { outcome: "not-applied" },
    );
  }
  return key;
}

export function toKeyRange(range: KvRange): KeyRange {
  if ("key" in range) return { kind: "key", from: checkKey(range.key), end: "" };
  if ("prefix" in range) return { kind: "prefix", from: checkKey(range.prefix), end: "" };
  return { kind: "span", from: checkKey(range.from), end: checkKey(range.end ?? "") };
}

/** How long a key lives. */
export interface LifetimeOptions {
  /**
   * Makes the key ephemeral: it is deleted when the client's session ends. The signal
   * `sessionEnded` in the result aborts at that moment. The default is false.
   */
  readonly ephemeral?: boolean;
  /**
   * Milliseconds until the key expires. Time without a leader does not count. The default is 0,
   * which means that the key never expires.
   */
  readonly ttlMs?: number;
  /**
   * Keeps the expiry time of the key, and the session that the key belongs to. By default, a put
   * without `ephemeral` and `ttlMs` removes both.
   */
  readonly keepLifetime?: boolean;
}

/** Options of a put. */
export interface PutOptions extends LifetimeOptions, CallOptions {
  /** Returns the entry that the put replaced. The default is false. */
  readonly previous?: boolean;
}

/** Options of a read from the key-value store. */
export interface KvReadOptions extends ReadOptions {
  /**
   * Reads the state as it was at this revision. The history must still include this revision. The
   * default is 0, which means the current state.
   */
  readonly atRevision?: number;
}

/** Options of a range read. */
export interface RangeOptions extends KvReadOptions {
  /**
   * Maximum number of keys to return. By default, `scan` returns all keys, and `range` returns one
   * page of at most 10,000 keys and 1 MiB.
   */
  readonly limit?: number;
  /**
   * Cursor: returns only keys after this one, in the order of the read. Pass `next` of the previous
   * page. By default, the read starts at the beginning.
   */
  readonly after?: string;
  /** Returns the keys in descending order. The default is false. */
  readonly descending?: boolean;
  /** Leaves the values out. The default is false. */
  readonly keysOnly?: boolean;
  /**
   * Lets a `scan` go on at the present revision if the history drops its own. The scan still yields each key that
   * exists throughout exactly once, but it is not a snapshot. It needs no watch, and throws `COMPACTED` only with
   * `atRevision`. A single page always has one revision. The default is false.
   */
  readonly allowMixedRevisions?: boolean;
}
