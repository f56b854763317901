/** What the store keeps for etcd's clients besides keys, and its items in the image. */
import { compareKeys, createSortedMap, DueKeys, Knob, type SortedMap } from "@quorate/base";
import { mustIndexExactly, type At } from "@quorate/machine";
import type { ByteReader, ByteWriter } from "../machine/bytes.ts";
import type { ImportedSpan } from "./messages.ts";

/**
 * ```
 * opening   cluster id, revision, last compaction, loss once, if there was an `open`
 * lease     id, owner, TTL, end                         in the order of ids
 * resumed   log time                                    once, if there was a `resume`
 * import    source, first revision, last revision       oldest first
 * ```
 */
const OPENING_ITEM = 7;
const LEASE_ITEM = 8;
const RESUMED_ITEM = 9;
const IMPORT_ITEM = 10;
/** Only the writes of others divide an import. The keys of a span that is dropped count as theirs. */
const IMPORTS_MAX = new Knob("etcd.importsMax", 10_000);

export interface Lease {
  readonly id: string;
  /** The revision of the grant, which no session has as its id. The keys of the lease have it as their `session`. */
  readonly owner: number;
  readonly ttlSeconds: number;
  /** In log time. */
  readonly endsAtMs: number;
}

interface Opening {
  readonly clusterId: number;
  /** Earlier revisions count as compacted. A client may know them from the cluster whose backup this one began with. */
  readonly revision: number;
  /** The revision of the last `compact`; 0 if there was none. */
  readonly compactedAt: number;
  /** The revision of the last restore or loss of entries; 0 if there was none. */
  readonly lostAt: number;
}

interface Import {
  readonly source: string;
  readonly span: ImportedSpan;
}

export class EtcdState {
  opening: Opening | null = null;
  /** The log time of the last `resume`; 0 if there was none. */
  resumedAtMs = 0;
  /** The ids of the leases, by their end. */
  readonly expiry: DueKeys = new DueKeys();
  readonly #leases: SortedMap<string, Lease> = createSortedMap<string, Lease>(compareKeys);
  readonly #imports: Import[] = [];

  get leaseCount(): number {
    return this.#leases.size;
  }

  findLease(id: string): Lease | undefined {
    return this.#leases.get(id);
  }

  listLeaseIds(): string[] {
    return [...this.#leases.keys()];
  }

  /** Adds a lease, or lets its TTL begin again. */
  renew({ id, owner, ttlSeconds }: Omit<Lease, "endsAtMs">, logTimeMs: number): void {
    this.deleteLease(id);
    this.#add({ id, owner, ttlSeconds, endsAtMs: logTimeMs + ttlSeconds * 1000 });
  }

  /** A `resume` changes no lease, because there may be too many for one step. So `endsAtMs` may be too early. */
  endOf({ ttlSeconds, endsAtMs }: Lease): number {
    return Math.max(endsAtMs, this.resumedAtMs + ttlSeconds * 1000);
  }

  /** @param previous - the last revision before `revision` that changed a key. */
  noteImport(source: string, previous: number, revision: number): void {
    const last = this.#imports.at(-1);
    const from = last?.source === source && last.span[1] === previous ? this.#imports.pop()!.span[0] : revision;
    if (this.#imports.push({ source, span: [from, revision] }) > IMPORTS_MAX.value) this.#imports.shift();
  }

  listImports(source: string): readonly ImportedSpan[] {
    return this.#imports.filter((each) => each.source === source).map(({ span }) => span);
  }

  /**
   * A holder may rely on a renewal that is lost, so each lease gets a full TTL. It may also rely on a lock whose key is
   * lost, and learns of that only if this TTL is its last.
   */
  noteLoss({ revision, logTimeMs }: At): void {
    this.opening &&= { ...this.opening, lostAt: revision };
    for (const id of this.listLeaseIds()) this.renew(this.findLease(id)!, logTimeMs);
  }

  isRenewable({ owner }: Lease): boolean {
    return owner > (this.opening?.lostAt ?? 0);
  }

  deleteLease(id: string): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    this.expiry.remove(id, lease.endsAtMs);
    this.#leases.delete(id);
  }

  /** Returns what writes the items of the present state later. */
  freeze(): (writer: ByteWriter) => Iterable<void> {
    const { opening, resumedAtMs } = this;
    const [leases, imports] = [this.#leases.clone(), [...this.#imports]];
    return function* (writer) {
      if (opening !== null)
        for (const number of [OPENING_ITEM, opening.clusterId, opening.revision, opening.compactedAt, opening.lostAt])
          writer.writeInteger(number);
      for (const [, { id, owner, ttlSeconds, endsAtMs }] of leases.entries()) {
        writer.writeInteger(LEASE_ITEM);
        writer.writeText(id);
        writer.writeInteger(owner);
        writer.writeInteger(ttlSeconds);
        writer.writeFloat(endsAtMs);
        yield;
      }
      if (resumedAtMs > 0) {
        writer.writeInteger(RESUMED_ITEM);
        writer.writeFloat(resumedAtMs);
      }
      for (const { source, span } of imports) {
        writer.writeInteger(IMPORT_ITEM);
        writer.writeText(source);
        for (const revision of span) writer.writeInteger(revision);
        yield;
      }
    };
  }

  /** Returns false for an item of another kind. */
  readItem(kind: number, reader: ByteReader): boolean {
    const integer = (): number => reader.readInteger();
    if (kind === OPENING_ITEM)
      this.opening = { clusterId: integer(), revision: integer(), compactedAt: integer(), lostAt: integer() };
    else if (kind === LEASE_ITEM)
      this.#add({ id: reader.readText(), owner: integer(), ttlSeconds: integer(), endsAtMs: reader.readFloat() });
    else if (kind === RESUMED_ITEM) this.resumedAtMs = reader.readFloat();
    else if (kind === IMPORT_ITEM) this.#imports.push({ source: reader.readText(), span: [integer(), integer()] });
    else return false;
    return true;
  }

  assertInvariants(): void {
    const ends = new Map(Array.from(this.#leases.values(), ({ id, endsAtMs }) => [id, endsAtMs]));
    mustIndexExactly("the index of leases", this.expiry.from(-Infinity), ends);
  }

  #add(lease: Lease): void {
    this.#leases.set(lease.id, lease);
    this.expiry.add(lease.id, lease.endsAtMs);
  }
}
