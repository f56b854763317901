/** What `q.table` and `tx.table` return. */
import type { CallOptions } from "@quorate/machine";

export interface TablePageOptions {
  /** The `next` of the page before. */
  readonly after?: string | undefined;
  /** 1 to 1,000. The default is 100. */
  readonly limit?: number;
  readonly descending?: boolean;
}

export interface TablePage<Row> {
  /** May have fewer records than the limit although more follow. */
  readonly records: Row[];
  /** Pass this as `after` to read the next page. Empty after the last one. */
  readonly next: string;
}

/**
 * The records of one tenant. Within `transact`, reads see the transaction's own writes, and `Done` is `void`.
 * Outside, each write is a transaction, and a read of several records is no snapshot.
 */
export interface TableHandle<Row, Key, Indexed, Done = Promise<void>> {
  get(key: Key): Promise<Row | null>;
  getMany(keys: readonly Key[]): Promise<(Row | null)[]>;
  /** Reads one page of all records, in the order of their keys. */
  list(options?: TablePageOptions): Promise<TablePage<Row>>;
  /** Reads one page of the records whose `field` is `value`, ordered by the second field of the index, then by key. */
  find<Field extends Indexed & keyof Row>(
    field: Field,
    value: NonNullable<Row[Field]>,
    options?: TablePageOptions,
  ): Promise<TablePage<Row>>;
  count<Field extends Indexed & keyof Row>(field: Field, value: NonNullable<Row[Field]>): Promise<number>;
  /** Adds a record, or replaces the one with the same key. */
  put(record: Row): Done;
  delete(key: Key): Done;
  /** Returns 1, 2, 3 and so on. A transaction that fails uses no number. */
  nextNumber(): Promise<number>;
}

/** A table with all its tenants. */
export interface Table<Row, Key, Indexed> {
  /**
   * Returns the records of one tenant. You need not create it first, and this call sends nothing.
   *
   * @param tenant - 1 to 256 characters, without `/`.
   * @param options - for all calls of the result. The time limit applies to each request.
   */
  at(tenant: string, options?: CallOptions): TableHandle<Row, Key, Indexed>;
  /** Yields the tenants that have ever been written, in no useful order. */
  tenants(options?: CallOptions): AsyncIterable<string>;
  /** Builds the indexes that tenants lack. Otherwise, the first `find` or `count` of each tenant does that. */
  buildIndexes(options?: CallOptions): Promise<void>;
  /** Deletes an index from all tenants. First remove it from the definition in all clients, or they build it again. */
  dropIndex(index: string | readonly [string, string], options?: CallOptions): Promise<void>;
}
