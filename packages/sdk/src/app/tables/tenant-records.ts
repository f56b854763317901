import {
  decodeRecord,
  describeDuplicate,
  encodeLayout,
  entryKeyOf,
  isKeptUp,
  keyOfRecord,
  type KeyspaceInTransaction,
  type KvEntry,
  type Layout,
  LAYOUT_KEY,
  NUMBER_KEY,
  oldEntryKeyOf,
  RECORDS,
  type Row,
  showKey,
  stopsWrites,
  type StoredIndex,
  uniquePartOf,
} from "@quorate/kv";
import { tenantPrefix } from "@quorate/ranges";
import { COUNTING, type Numbering, Numbers } from "./numbers.ts";
import { applyChanges, type Checked, keyOf, readRecord, replaceRecord, requireKnown } from "./record-values.ts";
import { toOtherType } from "./selection.ts";
import {
  demandsOf,
  findIndex,
  readerOf,
  readLayout,
  type Reader,
  tableError,
  type Tenant,
  Unprepared,
  withPlace,
} from "./tenant.ts";

type Bytes = Uint8Array | null;
/** Returns the next bytes of a record. Null is an absent one. */
type Change = (before: Bytes) => Bytes;

/** What the commit does to the entry of a record in an index. */
interface Move {
  readonly index: StoredIndex;
  readonly recordKey: string;
  readonly from: string | null;
  readonly to: string | null;
}

/**
 * The records of one tenant, during one run of a transaction or one read. Writes wait here until `flush`, and all reads
 * see them.
 */
export class TenantRecords {
  readonly tenant: Tenant;
  reader: Reader;
  /** Each key is read once, because each read is a part of the transaction. */
  readonly #stored = new Map<string, Promise<KvEntry | null>>();
  #storedLayout: Promise<Layout | null> | null = null;
  /** By record key. */
  readonly #changes = new Map<string, readonly Change[]>();
  /** The keys of the records that the caller has got. */
  readonly #shown = new Set<string>();
  readonly #numbers: Numbers;

  constructor(tenant: Tenant, reader: Reader, numbering: Numbering = COUNTING) {
    this.tenant = tenant;
    this.reader = reader;
    this.#numbers = new Numbers(this, numbering);
  }

  async get(key: unknown): Promise<Row | null> {
    const recordKey = keyOf(this.tenant, key);
    this.#numbers.noteUse(recordKey, false);
    const bytes = await this.bytesOf(recordKey);
    if (bytes !== null) return this.show(recordKey, bytes);
    await this.#explainAbsence(recordKey);
    return null;
  }

  show(recordKey: string, bytes: Uint8Array): Row {
    this.#shown.add(recordKey);
    return readRecord(this.tenant, recordKey, bytes).shown;
  }

  /** Returns a record after the writes that were made before this call. */
  async bytesOf(recordKey: string): Promise<Bytes> {
    const changes = this.#changes.get(recordKey) ?? [];
    const [stored] = await Promise.all([this.storedBytesOf(recordKey), this.#numbers.checkUsesOf(recordKey)]);
    return changes.reduce((bytes, change) => change(bytes), stored);
  }

  async storedBytesOf(key: string): Promise<Bytes> {
    return (await this.#stored.getOrInsertComputed(key, () => this.reader.get(key)))?.value ?? null;
  }

  noteStored(entries: readonly KvEntry[]): void {
    for (const entry of entries) if (!this.#stored.has(entry.key)) this.#stored.set(entry.key, Promise.resolve(entry));
  }

  get writtenKeys(): readonly string[] {
    return [...this.#changes.keys()];
  }

  put(checked: Checked): void {
    const { recordKey, bytes, given } = checked;
    const { tenant } = this;
    const wasRead = this.#shown.has(recordKey);
    this.#write(recordKey, (before) => {
      if (given === null || before === null) return bytes;
      // A record that cannot be read must be replaceable.
      const old = tryToShow(tenant, recordKey, before);
      return old === null ? bytes : replaceRecord(tenant, checked, old, wasRead);
    });
  }

  insert({ recordKey, bytes }: Checked): void {
    this.#write(recordKey, (before) => {
      if (before === null) return bytes;
      throw tableError(this.tenant, recordKey, "a record with this key exists already", "REFUSED", "record-exists");
    });
  }

  update(recordKey: string, changes: Uint8Array): void {
    const { tenant } = this;
    this.#write(recordKey, (before) => {
      if (before === null)
        throw tableError(tenant, recordKey, "there is no record with this key", "REFUSED", "record-missing");
      return applyChanges(tenant, recordKey, readRecord(tenant, recordKey, before).shown, changes);
    });
  }

  delete(recordKey: string): void {
    this.#numbers.noteUse(recordKey, false);
    this.change(recordKey, () => null);
  }

  #write(recordKey: string, change: Change): void {
    this.#numbers.noteUse(recordKey, true);
    this.change(recordKey, change);
  }

  /** `change` runs at most once, because a schema may draw random numbers. */
  change(recordKey: string, change: Change): void {
    let after: Bytes | undefined;
    const once: Change = (before) => (after === undefined ? (after = change(before)) : after);
    this.#changes.set(recordKey, [...(this.#changes.get(recordKey) ?? []), once]);
  }

  nextNumber(): Promise<number> {
    return this.#numbers.next();
  }

  /** Returns the layout as it is stored; null if the tenant has no records. Throws if the definition does not fit it. */
  layout(): Promise<Layout | null> {
    return (this.#storedLayout ??= readLayout(this.tenant, this.reader).then((layout) => {
      const { key = this.tenant.table.key, migration = "", fence } = layout?.head ?? {};
      if (fence === undefined) requireKnown(this.tenant, "", migration);
      else requireTried(this.tenant, fence.next);
      if (key === this.tenant.table.key) return layout;
      const what = `its key is the field ${JSON.stringify(key)}, but this client's definition has another`;
      throw tableError(this.tenant, "", `${what}. To change the key, copy the records into a new table`);
    }));
  }

  /** Whether the tenant exists, and the last migration of the definition has not begun in it. */
  async needsMigration(): Promise<boolean> {
    const { migration } = demandsOf(this.tenant.table);
    const layout = await this.layout();
    if (migration === "" || layout?.head?.migration === migration) return false;
    return layout !== null || (await this.reader.range({ prefix: RECORDS }, { limit: 1 })).entries.length > 0;
  }

  /**
   * Returns the layout that a write of this definition leaves: the same object if it is the stored one.
   *
   * @throws Unprepared if a migration must begin first.
   */
  async layoutForWrite(): Promise<Layout> {
    const { tenant } = this;
    const { indexes, migration } = demandsOf(tenant.table);
    const layout = await this.layout();
    if (layout?.head?.migration === migration) return layout;
    const [first] = layout?.head ? [null] : (await this.reader.range({ prefix: RECORDS }, { limit: 1 })).entries;
    // A tenant that 0.3.0 has stored has no head, so only its records say what its key is.
    if (first && decodeRecord(first.value) !== null) requireKeyField(tenant, first);
    const isNew = first === undefined && layout === null;
    if (!isNew && migration !== "") throw new Unprepared(tenant, null, false, this.writtenKeys);
    const head = { key: tenant.table.key, migration, isMigrated: true };
    const built = indexes.map((index, place): StoredIndex => ({ ...index, id: place + 1, state: "built" }));
    return { head, indexes: isNew ? built : (layout?.indexes ?? []) };
  }

  /** Writes a layout. Named indexes and migrations need a version of the log in which the replicas maintain them (table rule 1). */
  async writeLayout(store: KeyspaceInTransaction, layout: Layout): Promise<void> {
    const { keyspace, sender, options } = this.tenant;
    const old = await this.layout();
    if (needsNodes(layout) && (old === null || !needsNodes(old))) {
      const what =
        "indexes with names and migrations need a version that is not in force yet. Run: quorate upgrade status";
      if (!(await sender.areIndexesKept(tenantPrefix(keyspace.name, keyspace.tenant), options)))
        throw tableError(this.tenant, "", what, "NOT_ACTIVE");
    }
    store.put(LAYOUT_KEY, encodeLayout(layout));
  }

  /**
   * Writes the records and their entries, also in indexes that the definition lacks. The nodes would add the entries,
   * but only while the tenant lies in one group.
   *
   * @param given - a layout that the caller writes.
   * @param beforeCreation - is called, and may throw, before this writes the first head of the tenant.
   */
  async flush(store: KeyspaceInTransaction, given?: Layout, beforeCreation?: () => void): Promise<void> {
    this.reader = store;
    const numbers = await this.#numbers.settle();
    const keys = this.writtenKeys;
    const records = keys.map(async (key) => {
      const before = await this.storedBytesOf(key);
      const after = await this.bytesOf(key).catch(async (error: unknown) => {
        if (before === null) await this.#explainAbsence(key);
        throw error;
      });
      if (before === null && after === null && this.#changes.get(key)!.length === 1) await this.#explainAbsence(key);
      return { key, before, after };
    });
    const [stored, ...all] = await Promise.all([keys.length === 0 ? null : this.layout(), ...records]);
    const written = all.filter(({ before, after }) => before !== null || after !== null);
    if (written.length > 0) {
      const puts = written.filter(({ after }) => after !== null);
      // A delete begins no migration, so it can remove a record that stops one.
      const layout = given ?? (puts.length === 0 && stored?.head ? stored : await this.layoutForWrite());
      if (given === undefined && puts.length > 0) this.#requireEnforced(layout, puts);
      const moves = written.flatMap(({ key, before, after }) => this.#listMoves(layout, key, before, after));
      await this.#requireUnique(moves);
      if (given === undefined && layout !== stored) {
        beforeCreation?.();
        await this.writeLayout(store, layout);
      }
      for (const { from } of moves) if (from !== null) store.delete(from);
      for (const { to, recordKey } of moves) if (to !== null) store.put(to, recordKey);
      for (const { key, after } of written) {
        if (after === null) store.delete(key);
        else store.put(key, after);
      }
    }
    if (numbers > 0) store.increment(NUMBER_KEY, numbers);
  }

  #listMoves({ indexes }: Layout, recordKey: string, before: Bytes, after: Bytes): readonly Move[] {
    const [oldRow, row] = [rowOf(before), rowOf(after)];
    return indexes.filter(isKeptUp).flatMap((index) => {
      const from = oldEntryKeyOf(index, recordKey, oldRow);
      const to = withPlace(this.tenant, recordKey, () => entryKeyOf(index, recordKey, row));
      return from === to ? [] : { index, recordKey, from, to };
    });
  }

  /** A record whose value stops the build must stay correctable. The check at the end finds a duplicate that this lets in. */
  #requireEnforced(layout: Layout, puts: readonly { readonly key: string; readonly before: Bytes }[]): void {
    if (layout.indexes.some(stopsWrites)) throw new Unprepared(this.tenant, null, true);
    for (const wanted of demandsOf(this.tenant.table).indexes.filter(({ kind }) => kind === "unique")) {
      const index = findIndex(layout, wanted);
      if (index !== undefined && index.state !== "building") continue;
      const stopsBuild = ({ key, before }: (typeof puts)[number]): boolean =>
        before !== null && oldEntryKeyOf(index ?? { ...wanted, id: 1, state: "building" }, key, rowOf(before)) === null;
      if (!puts.every(stopsBuild)) throw new Unprepared(this.tenant, wanted, false);
    }
  }

  async #requireUnique(moves: readonly Move[]): Promise<void> {
    const leaving = new Set(moves.map(({ from }) => from));
    const owners = new Map<string, string>();
    const check = async ({ index, recordKey, to }: Move): Promise<void> => {
      const prefix = to === null ? null : uniquePartOf(index, to, recordKey);
      if (prefix === null) return;
      let other = owners.get(prefix);
      owners.set(prefix, recordKey);
      const { entries } = await this.reader.range({ prefix }, { limit: leaving.size + 2 });
      other ??= entries.find(({ key }) => key !== to && !leaving.has(key))?.text;
      if (other !== undefined)
        throw tableError(this.tenant, recordKey, describeDuplicate(index, other), "REFUSED", "not-unique");
    };
    await Promise.all(moves.map(check));
  }

  /** Throws if a record is absent only because the key is the wrong field, or has the wrong type. */
  async #explainAbsence(recordKey: string): Promise<void> {
    const other = toOtherType(keyOfRecord(recordKey));
    const otherKey = other === null ? "" : keyOf(this.tenant, other);
    // The result does not depend on the twin, so it is no part of the transaction, whose parts are limited.
    const [twin] = await Promise.all([otherKey === "" ? null : readerOf(this.tenant).get(otherKey), this.layout()]);
    if (twin === null || this.#changes.has(otherKey)) return;
    throw tableError(this.tenant, recordKey, `the record has the key ${showKey(otherKey)}, which is a ${typeof other}`);
  }
}

export function rowOf(bytes: Bytes): Row | null {
  return bytes && (decodeRecord(bytes)?.row ?? null);
}

function tryToShow(tenant: Tenant, recordKey: string, bytes: Uint8Array): Row | null {
  try {
    return readRecord(tenant, recordKey, bytes).shown;
  } catch (error) {
    if ((error as { readonly reason?: unknown }).reason === "bad-record") return null;
    throw error;
  }
}

function requireTried(tenant: Tenant, migration: string): void {
  if (demandsOf(tenant.table).migrations.includes(migration)) return;
  const what = `another client is beginning the migration "${migration}", which this client's definition lacks`;
  const advice = "Update the client. If that migration was abandoned, run: quorate table repair";
  throw tableError(tenant, "", `${what}. ${advice}`, "NOT_ACTIVE");
}

function requireKeyField(tenant: Tenant, { key, value }: KvEntry): void {
  if (rowOf(value)![tenant.table.key] !== keyOfRecord(key))
    throw tableError(
      tenant,
      key,
      `its field ${JSON.stringify(tenant.table.key)} is not its key, as the definition says`,
    );
}

function needsNodes({ head, indexes }: Layout): boolean {
  return Boolean(head?.migration) || indexes.some(({ kind }) => kind !== "plain");
}
