/**
 * What versions 3 and 4 of the key-value machine add for etcd's API. Lease ids have 64 bits, so they are decimal texts;
 * `NO_LEASE` stands for none.
 */
import type { KeyRange, KvShape, Operator, Refused, WatchRequest } from "../machine/command.ts";
import type { WatchEvent } from "../machine/watch.ts";

export const NO_LEASE = "0";
/** How many transactions may enclose an operation. */
export const ETCD_NESTING_MAX = 16;

export type EtcdEntry = readonly [
  key: string,
  value: Uint8Array,
  createRevision: number,
  modRevision: number,
  version: number,
  lease: string,
];

export interface EtcdRange {
  readonly kind: "range";
  readonly range: KeyRange;
  /** 0 reads the present state. */
  readonly revision: number;
  /** The last key of the previous page; empty for the first. */
  readonly after: string;
  /** 0 means all. */
  readonly limit: number;
  readonly returns: "entries" | "keys" | "count";
  readonly sortBy: "key" | "version" | "createRevision" | "modRevision" | "value";
  readonly isDescending: boolean;
  /** Bounds of revisions, each 0 for none. */
  readonly filter: readonly [modMin: number, modMax: number, createMin: number, createMax: number];
}

/** A `value` or `lease` of null keeps the present one, and needs the key. */
export interface EtcdPut {
  readonly kind: "put";
  readonly key: string;
  readonly value: Uint8Array | null;
  readonly lease: string | null;
  readonly withPrevious: boolean;
}

export interface EtcdDelete {
  readonly kind: "delete";
  readonly range: KeyRange;
  readonly withPrevious: boolean;
}

interface Compared<Kind, Operand> {
  readonly kind: Kind;
  readonly range: KeyRange;
  readonly operator: Operator;
  readonly operand: Operand;
}

/** Must hold for each key of the range. An empty range compares as one absent key, whose value meets no condition. */
export type EtcdCompare =
  | Compared<"value", Uint8Array>
  | Compared<"lease", string>
  | Compared<"version" | "createRevision" | "modRevision", number>;

/** All conditions, also nested ones, see the state before the outermost transaction. */
export interface EtcdTransaction {
  readonly kind: "transaction";
  readonly when: readonly EtcdCompare[];
  readonly operations: readonly EtcdOperation[];
  readonly otherwise: readonly EtcdOperation[];
}

export type EtcdOperation = EtcdRange | EtcdPut | EtcdDelete | EtcdTransaction;

/**
 * The prefixes that the sender has rights to. It may use a lease only if all its keys have one of them. The machine checks
 * that, because the keys may change while the command is under way.
 */
type Scope = readonly string[];

export type EtcdCommand =
  | { readonly kind: "write"; readonly operation: EtcdOperation; readonly scope: Scope }
  | { readonly kind: "grant"; readonly id: string; readonly ttlSeconds: number }
  | { readonly kind: "renew" | "revoke"; readonly id: string; readonly scope: Scope }
  /** No query, because log time stands still between batches. */
  | { readonly kind: "inspect"; readonly id: string; readonly withKeys: boolean; readonly scope: Scope }
  | { readonly kind: "compact"; readonly revision: number }
  /** Begins the history that etcd's clients see, unless this cluster has done so. A restored cluster has another id. */
  | { readonly kind: "open"; readonly clusterId: number }
  /** After an outage: lets the TTL of each lease begin again. */
  | { readonly kind: "resume" }
  /** The log goes on at `revision` or above, and all lower ones count as compacted. */
  | { readonly kind: "continue"; readonly revision: number }
  /** A write whose keys come from the etcd with the cluster id `source`. */
  | { readonly kind: "import"; readonly source: string; readonly operation: EtcdOperation };

/** Between these two revisions, both included, only imports have changed keys. */
export type ImportedSpan = readonly [from: number, to: number];

export type EtcdQuery =
  | { readonly kind: "read"; readonly operation: EtcdOperation }
  /** Short for the `read` of one key without options. */
  | { readonly kind: "get"; readonly key: string }
  | { readonly kind: "status" }
  | { readonly kind: "leases" }
  | { readonly kind: "imports"; readonly source: string };

/** Each result has the revision for etcd's header: the last that changed a key. */
interface Done<Kind> {
  readonly kind: Kind;
  readonly revision: number;
}

/** `count` ignores limit and filter. If `entries` exceed the limit, there are more. */
export interface EtcdPage extends Done<"range"> {
  readonly entries: readonly EtcdEntry[];
  readonly count: number;
  /** The `after` of the next page; null if this is the last. Only queries have several pages. */
  readonly next: string | null;
}

export type EtcdOperationDone =
  | EtcdPage
  | (Done<"put"> & { readonly previous: EtcdEntry | null })
  | (Done<"delete"> & { readonly count: number; readonly previous: readonly EtcdEntry[] })
  | (Done<"transaction"> & { readonly succeeded: boolean; readonly results: readonly EtcdOperationDone[] });

/** For an unknown lease, `ttlSeconds` is 0 and `leftSeconds` −1. */
interface EtcdLease extends Done<"lease"> {
  readonly id: string;
  readonly ttlSeconds: number;
  readonly leftSeconds: number;
  readonly keys: readonly string[];
}

export interface EtcdStatus extends Done<"status"> {
  /** The lowest revision at which a watch may start. */
  readonly oldestRevision: number;
  /** That of the last `open`; null before the first. */
  readonly clusterId: number | null;
  /** The size of the keys and their history. */
  readonly bytes: number;
  readonly isFull: boolean;
}

/** Nothing was changed. */
export type EtcdRefusal =
  | Refused
  | { readonly kind: "failed"; readonly why: "no-lease" | "lease-exists" | "foreign-lease" | "future-revision" };

export type EtcdDone =
  | EtcdOperationDone
  | EtcdLease
  | EtcdStatus
  | (Done<"leases"> & { readonly ids: readonly string[] })
  | (Done<"imports"> & { readonly spans: readonly ImportedSpan[] });

/** A delete has an entry of version 0. */
export type EtcdChange = readonly [entry: EtcdEntry, previous: EtcdEntry | null];

export interface EtcdShape {
  command: EtcdCommand;
  result: EtcdDone | EtcdRefusal;
  query: EtcdQuery;
  answer: EtcdDone | EtcdRefusal;
  watch: WatchRequest;
  event: WatchEvent<EtcdChange>;
}

export interface ForEtcd<T> {
  readonly kind: "etcd";
  readonly body: T;
}

/** All messages of the key-value machine. */
export type StoreShape = { [K in keyof KvShape]: KvShape[K] | ForEtcd<EtcdShape[K]> };

export function forEtcd<T>(body: T): ForEtcd<T> {
  return { kind: "etcd", body };
}

export function isForEtcd(message: object): message is ForEtcd<unknown> {
  return (message as { readonly kind?: string }).kind === "etcd";
}

export function isRefusal(result: EtcdDone | EtcdRefusal): result is EtcdRefusal {
  return result.kind === "refused" || result.kind === "failed";
}

/** Returns whether no branch of `operation` writes. */
export function onlyReads(operation: EtcdOperation): boolean {
  if (operation.kind !== "transaction") return operation.kind === "range";
  return operation.operations.every(onlyReads) && operation.otherwise.every(onlyReads);
}
