import { QuorateError } from "@quorate/base";
import {
  etcdAddressOf,
  etcdCodecs,
  type EtcdCommand,
  type EtcdDone,
  type EtcdOperation,
  type EtcdQuery,
  type EtcdRefusal,
  type ImportedSpan,
  type KeyRange,
  KV_NAME,
  toKvError,
} from "@quorate/kv";
import type { Caller, CallOptions } from "@quorate/machine";
import { type Inventory, type Key, summarize } from "./inventory.ts";

/** Each time that etcd passes the first revision of the target, the earlier ones must be compacted again. */
const REVISION_MARGIN = 1_000_000;
const BATCH_BYTES = 512 << 10;
const BATCH_KEYS = 1_000;

/** A null value deletes the key. */
export type Write = Pick<Key, "name" | "lease"> & { readonly value: Uint8Array | null };

type DoneOf<Kind> = Extract<EtcdDone, { readonly kind: Kind }>;

/** The keys of `kv` that an import writes. */
export class Target {
  /** The number of keys that were put or deleted. */
  writtenCount = 0;
  /** Whether the cluster has not been upgraded far enough to skip revisions, and to remember what was imported. */
  isOld = false;
  readonly #caller: Caller;
  readonly #options: CallOptions;
  readonly #range: KeyRange;
  readonly #sourceId: string;
  /** All lower revisions count as compacted; 0 until that is known. */
  #firstRevision = 0;

  constructor(caller: Caller, options: CallOptions, range: KeyRange, sourceId: string) {
    this.#caller = caller;
    this.#options = options;
    this.#range = range;
    this.#sourceId = sourceId;
  }

  async readRevision(): Promise<number> {
    return (await this.#read<"status">({ kind: "status" })).revision;
  }

  /** Makes this revision of etcd, and all earlier ones, count as compacted. Later writes get higher ones. */
  async continueAbove(sourceRevision: number): Promise<void> {
    if (this.isOld || sourceRevision < this.#firstRevision) return;
    const { oldestRevision } = await this.#read<"status">({ kind: "status" });
    const revision = oldestRevision > sourceRevision ? oldestRevision : sourceRevision + REVISION_MARGIN;
    try {
      await this.#send({ kind: "continue", revision });
      this.#firstRevision = revision;
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "NOT_ACTIVE") throw error;
      this.isOld = true;
    }
  }

  async readImports(): Promise<readonly ImportedSpan[]> {
    return (await this.#read<"imports">({ kind: "imports", source: this.#sourceId })).spans;
  }

  async takeInventory(revision: number): Promise<Inventory> {
    const inventory: Inventory = new Map();
    const all = { limit: 0, returns: "entries", sortBy: "key", isDescending: false, filter: [0, 0, 0, 0] } as const;
    for (let after: string | null = ""; after !== null;) {
      const operation = { kind: "range", range: this.#range, revision, after, ...all } as const;
      const page: DoneOf<"range"> = await this.#read<"range">({ kind: "read", operation });
      for (const [name, value, createRevision, modRevision, , lease] of page.entries)
        inventory.set(name, summarize({ name, value, lease, createRevision, modRevision }));
      after = page.next;
    }
    return inventory;
  }

  /** Writes in order, in as few commands as possible. No key may be there twice. */
  async write(writes: readonly Write[]): Promise<void> {
    for (let start = 0, end = 0; start < writes.length; start = end) {
      for (let bytes = 0; end < writes.length && bytes < BATCH_BYTES && end - start < BATCH_KEYS; end++)
        bytes += 3 * writes[end]!.name.length + (writes[end]!.value?.length ?? 0);
      await this.#writeAtOnce(writes.slice(start, end));
    }
  }

  /** Creates the lease, or lets its TTL begin again. */
  async keepLease(id: string, ttlSeconds: number): Promise<void> {
    if ((await this.#send({ kind: "grant", id, ttlSeconds })).kind !== "failed") return;
    const renewed = await this.#send({ kind: "renew", id, scope: [""] });
    if (renewed.kind === "lease" && renewed.ttlSeconds >= ttlSeconds) return;
    const what = `Quorate has a lease ${BigInt(id).toString(16)} with a shorter TTL, or from before a restore`;
    throw new QuorateError("TOO_STALE", `${what}. Revoke it there`, { outcome: "not-applied" });
  }

  async #writeAtOnce(writes: readonly Write[]): Promise<void> {
    const operation = { kind: "transaction", when: [], operations: writes.map(toOperation), otherwise: [] } as const;
    const result = await this.#send(
      this.isOld ? { kind: "write", operation, scope: [""] } : { kind: "import", source: this.#sourceId, operation },
    );
    if (result.kind === "failed")
      throw new QuorateError("TOO_STALE", "a lease has ended in Quorate while its keys were copied", {
        outcome: "not-applied",
      });
    this.writtenCount += writes.length;
  }

  async #send(command: EtcdCommand): Promise<EtcdDone | EtcdRefusal> {
    return decode(await this.#caller.call(etcdAddressOf(command), etcdCodecs.command.encode(command), this.#options));
  }

  async #read<Kind extends EtcdDone["kind"]>(query: EtcdQuery): Promise<DoneOf<Kind>> {
    const answer = decode(await this.#caller.read(KV_NAME, etcdCodecs.query.encode(query), this.#options));
    if (answer.kind !== "failed") return answer as DoneOf<Kind>;
    throw new QuorateError("TOO_STALE", `the cluster has refused a read: ${answer.why}`, { outcome: "not-applied" });
  }
}

function decode({ bytes }: { readonly bytes: Uint8Array }): EtcdDone | EtcdRefusal {
  const result = etcdCodecs.result.decode(bytes);
  if (result.kind === "refused") throw toKvError(result);
  return result;
}

function toOperation({ name, value, lease }: Write): EtcdOperation {
  return value === null
    ? { kind: "delete", range: { kind: "key", from: name, end: "" }, withPrevious: false }
    : { kind: "put", key: name, value, lease, withPrevious: false };
}
