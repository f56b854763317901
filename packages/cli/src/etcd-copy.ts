import { QuorateError } from "@quorate/base";
import { ETCD_ADDRESS, keyToText, type Received } from "@quorate/etcd";
import type { EtcdClient } from "@quorate/etcd/node";
import { etcdCodecs, type EtcdCommand, type EtcdPut, KV_LIMITS, NO_LEASE, toKvError } from "@quorate/kv";
import type { Caller, CallOptions } from "@quorate/machine";
import { KeyProgress } from "./progress.ts";

const PAGE_KEYS = 500;
const BATCH_BYTES = 512 << 10;
const ZERO = new Uint8Array(1);

type Key = Received<"KeyValue">;

interface CopyReport {
  revision: number;
  keys: number;
  leases: number;
  leasedKeys: number;
  expiredKeys: number;
  /** Whether etcd had a later revision at the end. */
  hasChanged: boolean;
}

/** Copies the keys that an etcd has at one revision. */
export class EtcdCopy {
  readonly report: CopyReport = { revision: 0, keys: 0, leases: 0, leasedKeys: 0, expiredKeys: 0, hasChanged: false };
  readonly #source: EtcdClient;
  readonly #options: CallOptions;
  readonly #progress = new KeyProgress("copied");
  #total = 0;

  constructor(source: EtcdClient, options: CallOptions) {
    this.#source = source;
    this.#options = options;
  }

  async run(target: Caller, prefix: string): Promise<void> {
    const { report } = this;
    const start = Buffer.from(prefix);
    // UTF-8 has no byte 255, so the last one can be raised.
    const end = start.map((byte, index) => byte + Number(index === start.length - 1));
    const range = prefix === "" ? { key: ZERO, range_end: ZERO } : { key: start, range_end: end };
    const count = (): Promise<Received<"RangeResponse">> => this.#source.call("Range", { ...range, count_only: true });
    const first = await count();
    [report.revision, this.#total] = [first.header!.revision, first.count];
    const leased: Key[] = [];
    try {
      for (let key: Uint8Array | null = range.key; key !== null;) {
        const page: Received<"RangeResponse"> = await this.#source.call("Range", {
          ...range,
          key,
          revision: report.revision,
          limit: PAGE_KEYS,
        });
        leased.push(...page.kvs.filter(({ lease }) => lease !== NO_LEASE));
        for (const batch of toBatches(page.kvs.filter(({ lease }) => lease === NO_LEASE)))
          await this.#put(target, batch);
        key = page.more ? Buffer.concat([page.kvs.at(-1)!.key, ZERO]) : null;
      }
      await this.#copyLeased(target, leased);
    } finally {
      this.#progress.end();
    }
    report.hasChanged = (await count()).header!.revision !== report.revision;
  }

  /** These come last, so that their TTLs begin late, and oldest first, so that each lock keeps its holder. */
  async #copyLeased(target: Caller, keys: readonly Key[]): Promise<void> {
    const seen = new Set<string>();
    for (const key of keys.toSorted((one, other) => one.create_revision - other.create_revision)) {
      if (!seen.has(key.lease)) await this.#grant(target, key.lease);
      seen.add(key.lease);
      this.report[(await this.#put(target, [key])) ? "leasedKeys" : "expiredKeys"] += 1;
    }
  }

  async #grant(target: Caller, id: string): Promise<void> {
    const { grantedTTL: ttlSeconds } = await this.#source.call("LeaseTimeToLive", { ID: id });
    if (ttlSeconds <= 0) return;
    if (!(await this.#send(target, { kind: "grant", id, ttlSeconds })))
      await this.#send(target, { kind: "renew", id, scope: [""] });
    this.report.leases += 1;
  }

  async #put(target: Caller, keys: readonly Key[]): Promise<boolean> {
    const operation = { kind: "transaction", when: [], operations: keys.map(toPut), otherwise: [] } as const;
    if (!(await this.#send(target, { kind: "write", operation, scope: [""] }))) return false;
    this.report.keys += keys.length;
    this.#progress.show(this.report.keys / this.#total, this.report.keys);
    return true;
  }

  /** Returns false if the lease of a grant exists, or that of a put does not. */
  async #send(target: Caller, command: EtcdCommand): Promise<boolean> {
    const { bytes } = await target.call(ETCD_ADDRESS, etcdCodecs.command.encode(command), this.#options);
    const result = etcdCodecs.result.decode(bytes);
    if (result.kind === "refused") throw toKvError(result);
    return result.kind !== "failed";
  }
}

function toPut({ key: bytes, value, lease }: Key): EtcdPut {
  const key = keyToText(bytes.subarray(0, KV_LIMITS.keyBytesMax + 1));
  if (Buffer.byteLength(key) <= KV_LIMITS.keyBytesMax) return { kind: "put", key, value, lease, withPrevious: false };
  const message = `the key ${JSON.stringify(key.slice(0, 100))}… exceeds ${KV_LIMITS.keyBytesMax} bytes. Delete it, or use --prefix`;
  throw new QuorateError("TOO_LARGE", "not-applied", message);
}

function* toBatches(keys: readonly Key[]): Generator<readonly Key[]> {
  for (let start = 0, end = 0; start < keys.length; start = end) {
    for (let bytes = 0; end < keys.length && bytes < BATCH_BYTES; end++)
      bytes += keys[end]!.key.length + keys[end]!.value.length;
    yield keys.slice(start, end);
  }
}
