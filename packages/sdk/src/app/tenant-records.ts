import { validate } from "@quorate/app";
import { argument, decodeCbor, encodeCbor, QuorateError, reasonOf } from "@quorate/base";
import type { KeyspaceInTransaction, KvEntry } from "@quorate/kv";
import {
  type AnyTable,
  encodeField,
  entriesOf,
  entryKeyOf,
  findIndex,
  INDEXES_KEY,
  indexesOf,
  isKeptUp,
  NUMBER_KEY,
  recordKeyOf,
  RECORDS,
  type Row,
  type StoredIndex,
  tableError,
} from "./table-layout.ts";
import type { TablePage, TablePageOptions } from "./table-types.ts";

export type Reader = Pick<KeyspaceInTransaction, "get" | "range" | "count">;

/** Returns where a record sorts in a page; null if nowhere. */
type PlaceOf = (recordKey: string, row: Row) => string | null;

const LIMIT_DEFAULT = 100;
const PAGE_ARGUMENTS = {
  options: argument.options({
    after: argument.text(),
    limit: argument.wholeNumber(1, 1_000),
    descending: argument.flag,
  }),
};

/**
 * The records of one tenant, during one run of a transaction or one read. Writes wait here until `flush`, and all reads
 * see them.
 */
export class TenantRecords {
  readonly table: AnyTable;
  #reader: Reader;
  /** Each key is read once, because each read is a part of the transaction. */
  readonly #stored = new Map<string, Promise<KvEntry | null>>();
  /** By record key. Null deletes. */
  readonly #written = new Map<string, Uint8Array | null>();
  #numbersTaken = 0;

  constructor(table: AnyTable, reader: Reader) {
    this.table = table;
    this.#reader = reader;
  }

  async get(key: unknown): Promise<Row | null> {
    return this.#get(recordKeyOf(this.table, key));
  }

  async getMany(keys: readonly unknown[]): Promise<(Row | null)[]> {
    if (!Array.isArray(keys)) throw tableError(this.table, "getMany needs an array of keys");
    return Promise.all(keys.map((key) => this.get(key)));
  }

  async list(options: TablePageOptions = {}): Promise<TablePage<Row>> {
    argument.checkArguments("table.list", PAGE_ARGUMENTS, [options]);
    return this.#readPage(RECORDS, options, (recordKey) => recordKey);
  }

  async find(field: string, value: unknown, options: TablePageOptions = {}): Promise<TablePage<Row>> {
    argument.checkArguments("table.find", PAGE_ARGUMENTS, [options]);
    const part = encodeField(this.table, field, value);
    const index = await this.findBuilt(field);
    if (index === null) return { records: [], next: "" };
    return this.#readPage(entriesOf(index) + part, options, (key, row) => entryKeyOf(this.table, index, key, row));
  }

  async count(field: string, value: unknown): Promise<number> {
    const part = encodeField(this.table, field, value);
    const index = await this.findBuilt(field);
    if (index === null) return 0;
    const prefix = entriesOf(index) + part;
    const countOf = (key: string, bytes: Uint8Array | null | undefined): number =>
      Number(entryKeyOf(this.table, index, key, rowOf(bytes))?.startsWith(prefix) === true);
    const changes = [...this.#written].map(
      async ([key, bytes]) => countOf(key, bytes) - countOf(key, (await this.#read(key))?.value),
    );
    const counts = await Promise.all([this.#reader.count({ prefix }).then(({ count }) => count), ...changes]);
    return counts.reduce((sum, count) => sum + count);
  }

  /**
   * Returns the index of a field; null if the tenant has no records.
   *
   * @throws QuorateError `NOT_ACTIVE` if the index has yet to be built.
   */
  async findBuilt(field: string): Promise<StoredIndex | null> {
    const { name, indexes } = this.table;
    const fields = indexes.find(([first]) => first === field);
    if (fields === undefined) throw tableError(this.table, `no index begins with ${JSON.stringify(field)}`);
    const stored = indexesOf(await this.#read(INDEXES_KEY));
    if (stored === null && this.#written.size === 0) return null;
    const index = findIndex(stored ?? this.#firstIndexes(), fields);
    if (index?.state === "built") return index;
    const message = `table "${name}": the index of "${field}" is not built yet. Call find outside of a transaction, or buildIndexes().`;
    throw new QuorateError("NOT_ACTIVE", "not-applied", message, { table: name, unbuilt: field });
  }

  put(record: unknown): void {
    const table = this.table;
    const fail = (why: string): never => {
      throw tableError(table, `the record is invalid: ${why}`);
    };
    const row = validate(table.record, record, fail) as Row;
    if (typeof row !== "object" || row === null) fail("it must be an object");
    const key = recordKeyOf(table, row[table.key]);
    for (const index of this.#firstIndexes()) entryKeyOf(table, index, key, row);
    try {
      this.#written.set(key, encodeCbor(row));
    } catch (error) {
      fail(reasonOf(error));
    }
  }

  delete(key: unknown): void {
    this.#written.set(recordKeyOf(this.table, key), null);
  }

  async nextNumber(): Promise<number> {
    const taken = ++this.#numbersTaken;
    return Number((await this.#read(NUMBER_KEY))?.text ?? 0) + taken;
  }

  /** Writes the records, and changes the entries of all indexes that the tenant has, also unknown ones. */
  async flush(store: KeyspaceInTransaction): Promise<void> {
    this.#reader = store;
    if (this.#numbersTaken > 0) store.increment(NUMBER_KEY, this.#numbersTaken);
    if (this.#written.size === 0) return;
    const [list, ...olds] = await Promise.all([INDEXES_KEY, ...this.#written.keys()].map((key) => this.#read(key)));
    if (list === null && [...this.#written.values()].every((bytes) => bytes === null)) return;
    const indexes = indexesOf(list!) ?? this.#firstIndexes();
    if (list === null) store.put(INDEXES_KEY, encodeCbor(indexes));
    for (const [place, [key, bytes]] of [...this.#written].entries()) {
      const [oldRow, row] = [rowOf(olds[place]?.value), rowOf(bytes)];
      for (const index of indexes.filter(isKeptUp)) {
        const oldEntry = this.#oldEntryOf(index, key, oldRow);
        const entry = entryKeyOf(this.table, index, key, row);
        if (oldEntry === entry) continue;
        if (oldEntry !== null) store.delete(oldEntry);
        if (entry !== null) store.put(entry, key);
      }
      if (bytes !== null) store.put(key, bytes);
      else if (oldRow !== null) store.delete(key);
    }
  }

  /** A record from before the index may have a value that stops its build. It must be possible to correct that. */
  #oldEntryOf(index: StoredIndex, key: string, row: Row | null): string | null {
    try {
      return entryKeyOf(this.table, index, key, row);
    } catch (error) {
      if (index.state === "building") return null;
      throw error;
    }
  }

  /** A tenant without records needs no build. */
  #firstIndexes(): readonly StoredIndex[] {
    return this.table.indexes.map((fields, place) => ({ id: place + 1, fields, state: "built" }));
  }

  #read(key: string): Promise<KvEntry | null> {
    const entry = this.#stored.get(key) ?? this.#reader.get(key);
    this.#stored.set(key, entry);
    return entry;
  }

  async #get(recordKey: string): Promise<Row | null> {
    return rowOf(this.#written.has(recordKey) ? this.#written.get(recordKey) : (await this.#read(recordKey))?.value);
  }

  async #readPage(prefix: string, options: TablePageOptions, placeOf: PlaceOf): Promise<TablePage<Row>> {
    const { limit = LIMIT_DEFAULT, descending = false } = options;
    const after = options.after === undefined || options.after === "" ? "" : prefix + options.after;
    const written = new Map(this.#written);
    // Each write may remove one of the stored records.
    const page = await this.#reader.range({ prefix }, { after, descending, limit: limit + written.size });
    const follows = (one: string, other: string): boolean => (descending ? one < other : one > other);
    const found = page.entries.map((entry) => ({ place: entry.key, key: prefix === RECORDS ? entry.key : entry.text }));
    if (prefix === RECORDS) for (const entry of page.entries) this.#stored.set(entry.key, Promise.resolve(entry));
    const own = [...written].flatMap(([key, bytes]) => {
      const place = bytes === null ? null : placeOf(key, rowOf(bytes)!);
      if (place === null || !place.startsWith(prefix) || (after !== "" && !follows(place, after))) return [];
      return page.next !== "" && follows(place, page.next) ? [] : { place, key };
    });
    const all = [...found.filter(({ key }) => !written.has(key)), ...own];
    const first = all.sort((one, other) => (follows(one.place, other.place) ? 1 : -1)).slice(0, limit);
    const rows = await Promise.all(first.map(({ key }) => this.#get(key)));
    // Outside of a transaction, a record may have changed since its entry was read.
    const records = rows.filter(
      (row, at): row is Row => row !== null && placeOf(first[at]!.key, row) === first[at]!.place,
    );
    return { records, next: (all.length > limit ? first.at(-1)!.place : page.next).slice(prefix.length) };
  }
}

/** Each reader gets a copy of its own. The decoder would return views of `bytes`. */
export function rowOf(bytes: Uint8Array | null | undefined): Row | null {
  return bytes === null || bytes === undefined ? null : (decodeCbor(new Uint8Array(bytes)) as Row);
}
