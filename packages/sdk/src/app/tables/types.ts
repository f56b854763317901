/** What `q.table` and `tx.table` return. */
import type { MISSING, TableRange } from "@quorate/app";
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

/** Values for the first fields of an index, and perhaps a `range` for the next. `MISSING` matches an absent value or null. */
export type TableWhere<Row, Fields> = Fields extends readonly [infer First extends keyof Row, ...infer Rest]
  ? | ({ readonly [Field in First]?: TableRange<NonNullable<Row[First]>> } & {
        readonly [Field in Rest[number] & string]?: never;
      })
    | ({
        readonly [Field in First]-?:
          | NonNullable<Row[First]>
          | (Row[First] extends NonNullable<Row[First]> ? never : typeof MISSING);
      } & TableWhere<Row, Rest>)
  : unknown;

/** Selected records, ordered by the fields of their index, and then by key. Iterating reads all of them, page by page. */
export interface TableQuery<Row> extends AsyncIterable<Row> {
  page(options?: TablePageOptions): Promise<TablePage<Row>>;
  count(): Promise<number>;
}

/** A query outside of a transaction. */
export interface LiveTableQuery<Row> extends TableQuery<Row> {
  /** Yields the page, and again whenever it has changed, until `signal` fires. Quick changes may come as one. */
  watch(options?: TablePageOptions & { readonly signal?: AbortSignal }): AsyncIterable<TablePage<Row>>;
}

/**
 * The records of one tenant. Within `transact`, reads see the transaction's own writes, and `Done` is `void`.
 * Outside, each write is atomic, and so is the read of a page that lies in one group.
 */
export interface TableHandle<Row, Key, Indexed, Done = Promise<void>, Named = unknown> {
  /** Returns the record with this key; null if there is none. */
  get(key: Key): Promise<Row | null>;
  /** Returns the record of each key, or null, in the order of `keys`. */
  getMany(keys: readonly Key[]): Promise<(Row | null)[]>;
  /**
   * Returns the first record with these values in the first fields of an index, or null. A unique index needs all its
   * fields.
   */
  first<Name extends keyof Named & string>(
    index: Name,
    values: {
      readonly [Field in Extract<Named[Name], readonly unknown[]>[number] & keyof Row]?: NonNullable<Row[Field]>;
    },
  ): Promise<Row | null>;
  /** Selects records by an index. A value matches only itself, so it may come from a request. This call sends nothing. */
  query<Name extends keyof Named & string>(
    index: Name,
    where?: TableWhere<Row, Named[Name]>,
  ): Done extends void ? TableQuery<Row> : LiveTableQuery<Row>;
  /** Selects all records, or those whose keys are within a `range`. This call sends nothing. */
  all(keys?: TableRange<Key>): Done extends void ? TableQuery<Row> : LiveTableQuery<Row>;
  /** Short for `all().page(options)`. */
  list(options?: TablePageOptions): Promise<TablePage<Row>>;
  /** Reads one page of the records whose `field` is `value`, by the first index that begins with this field. */
  find<Field extends Indexed & keyof Row>(
    field: Field,
    value: NonNullable<Row[Field]> | TableRange<NonNullable<Row[Field]>> | typeof MISSING,
    options?: TablePageOptions,
  ): Promise<TablePage<Row>>;
  /** Counts the records that `find` selects. */
  count<Field extends Indexed & keyof Row>(
    field: Field,
    value: NonNullable<Row[Field]> | TableRange<NonNullable<Row[Field]>> | typeof MISSING,
  ): Promise<number>;
  /** Adds a record. Fails with the reason `record-exists` if its key is taken. */
  insert(record: Row): Done;
  /**
   * Sets some fields, and removes those that are `MISSING`. It refuses `undefined`. Without a record, it fails with the
   * reason `record-missing`.
   */
  update(
    key: Key,
    changes: {
      readonly [Field in keyof Row]?:
        | Exclude<Row[Field], undefined>
        | (undefined extends Row[Field] ? typeof MISSING : never);
    },
  ): Done;
  /** Adds a record, or replaces the one with the same key. */
  put(record: Row): Done;
  delete(key: Key): Done;
  /**
   * Returns the tenant's next number, from 1 on. A transaction that fails uses no number. If the number is the key of a
   * record, a call outside a transaction skips it, and so does a transaction that uses it as a key. A transaction that
   * does not go on to write to this tenant is then refused.
   */
  nextNumber(): Promise<number>;
}

/** A table with all its tenants. */
export interface Table<Row, Key, Indexed, Named = unknown> {
  /**
   * Returns the records of one tenant. You need not create it first, and this call sends nothing.
   *
   * @param tenant - 1 to 256 characters, without `/`.
   * @param options - for all calls of the result. The time limit applies to each request.
   */
  at(tenant: string, options?: CallOptions): TableHandle<Row, Key, Indexed, Promise<void>, Named>;
  /** Yields the tenants that were written and not deleted, in no useful order. */
  tenants(options?: CallOptions): AsyncIterable<string>;
  /** Deletes the records, indexes and counter of a tenant, in many small transactions. Repeat it after an error. */
  deleteTenant(tenant: string, options?: CallOptions): Promise<void>;
  /** Builds the indexes that tenants lack, and migrates their records. Otherwise, the first query of each does that. */
  buildIndexes(options?: CallOptions): Promise<void>;
  /**
   * Deletes the index with these fields from all tenants. First remove it from the definition in all clients, or they
   * build it again.
   */
  dropIndex(index: string | readonly [string, string] | readonly string[], options?: CallOptions): Promise<void>;
}
