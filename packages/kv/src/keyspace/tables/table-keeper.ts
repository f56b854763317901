/**
 * Maintains the secondary indexes of tables inside the state machine, whoever writes a record (table rules 1 to 5, and 8).
 * A tenant's records, its index entries and its layout, which lists its indexes, are all keys under one prefix.
 *
 * 1. `plan` turns a command for one record into a put or a delete. Transactions and raw writes skip this step.
 * 2. After the writes, `keepIndexes` validates each changed record, and replaces its old index entries with new ones.
 * 3. It checks the unique indexes last, so that two records can swap their values.
 * 4. It returns the further keys that it has used, and any refusal. The caller checks those keys against the intents of
 *    transactions first, and undoes all changes after a conflict or a refusal.
 *
 * This covers a tenant that lies wholly in this group and has at most `INDEXES_MAX` indexes. For any other tenant, the
 * transactions of its clients maintain the entries.
 *
 * Invariants:
 * - A record and its index entries change in the same step, or not at all.
 * - No write of a record adds a duplicate to a unique index that is filled.
 * - While a guarded index is being built, only the steps of a migration or a build store records.
 * - An entry that the client's transaction has already written is not written again.
 * - In a log without the rule `keepsIndexes`, `keepIndexes` changes nothing, so old logs replay to the same state.
 * - Raw writes can damage layouts and entries. So bad stored data is refused or ignored, and never fails an assertion.
 */
import { VALUES_MAX } from "@quorate/base";
import { type Access, findRefusal, type MachineContext, refuse, rulesOf } from "@quorate/machine";
import { ALL_KEYS, type Span, spanOfKey } from "@quorate/ranges";
import { type Delete, type Put, refused } from "../../machine/command.ts";
import { type KeyState, nullIfDeleted } from "../../machine/key-state.ts";
import type { Step } from "../../machine/step.ts";
import type { Store } from "../../machine/store.ts";
import { toReason } from "../machine/refusal-reason.ts";
import { KEYSPACE_MACHINE, prefixSpan, spanOfTenant } from "../routing.ts";
import {
  BadField,
  countExcessValues,
  decodeLayout,
  decodeRecord,
  encodeRecord,
  entriesOf,
  entryKeyOf,
  fieldOf,
  isKeptUp,
  type Layout,
  LAYOUT_KEY,
  MIGRATED,
  oldEntryKeyOf,
  PROGRESS,
  recordKeyOf,
  RECORDS,
  type Row,
  stopsWrites,
  type StoredIndex,
  type StoredRecord,
  TABLE_KEYSPACES,
  uniquePartOf,
  withChanges,
} from "./layout.ts";
import { type RecordCommand, toOperation } from "./record-command.ts";
import { describeDuplicate, namePlace, NEEDS_TRANSACTION } from "./words.ts";

/** The length of the position at the start of a routing key, with its slash. */
const POSITION_LENGTH = 5;
const FOREVER = { session: 0, expiresAtMs: 0 };
/** This bounds the time of a step. With more, the clients keep the entries. */
const INDEXES_MAX = 64;
const NOTHING: Upkeep = { accesses: [], refusal: null };
const utf8 = new TextEncoder();

/** What the entries of a step have needed. */
export interface Upkeep {
  /** The further keys that it has used. */
  readonly accesses: readonly Access[];
  /** It counts only once those keys are admitted, because an intent may be about to change them. */
  readonly refusal: string | null;
}

/** A tenant that lies wholly in this group, with the indexes that are kept up. */
interface Tenant extends Layout {
  /** Of its routing keys. */
  readonly prefix: string;
}

/** A new entry of a unique index. No other key may be in `span`. */
interface Claimed {
  readonly tenant: Tenant;
  readonly index: StoredIndex;
  readonly recordKey: string;
  readonly entry: string;
  readonly span: Span;
}

export class TableKeeper {
  readonly #step: Step;
  readonly #store: Store;
  readonly #context: MachineContext;
  /** By the stored bytes. */
  readonly #layouts = new WeakMap<Uint8Array, Tenant | null>();

  constructor(step: Step) {
    this.#step = step;
    this.#store = step.store;
    this.#context = step.context;
  }

  /** Refuses all that is not the usual case. The client then uses a transaction, which does more or says what is wrong. */
  plan(command: RecordCommand): Put | Delete {
    const { key, action, keyField, migration, unique } = command;
    const tenant = this.#tenantOfRecord(key);
    const isEnforced = (fields: readonly string[]): boolean =>
      tenant!.indexes.some(
        (index) =>
          index.kind === "unique" && isFilled(index) && JSON.stringify(index.fields) === JSON.stringify(fields),
      );
    if (tenant?.head?.key !== keyField || tenant.head.migration !== migration || !unique.every(isEnforced))
      return refuse(NEEDS_TRANSACTION);
    if (action === "insert" && this.#store.get(key) !== null) return refuse("the record exists");
    if (action === "delete" && this.#store.get(key) === null) return refuse("the record is absent");
    if (action !== "update") return toOperation(command);
    const row = this.#updatedRow(command) ?? refuse("the record is absent, or has another form");
    try {
      return toOperation({ ...command, value: encodeRecord({ row, migration }) });
    } catch (error) {
      // Some bytes decode to a value that has no encoding, such as an invalid date.
      if (error instanceof TypeError) refuse("the record cannot be encoded");
      throw error;
    }
  }

  /** Changes the entries of the records that the present step has changed. */
  keepIndexes(): Upkeep {
    const { changes } = this.#step;
    if (!changes.some(isOfTable) || !this.#isInForce) return NOTHING;
    const [accesses, claimed, tenants]: [Access[], Claimed[], Set<Tenant>] = [[], [], new Set()];
    try {
      const changed = changes.filter(isOfTable);
      for (const state of changed) this.#limitValues(state);
      for (const state of changed) {
        const tenant = this.#tenantOfRecord(state.key);
        if (tenant === null) continue;
        if (!tenants.has(tenant)) accesses.push({ span: spanOfKey(tenant.prefix + LAYOUT_KEY), writes: false });
        tenants.add(tenant);
        this.#keepEntries(tenant, state, accesses, claimed);
      }
      for (const { span } of claimed) accesses.push({ span, writes: false });
      // Only now, because two records may swap their values.
      for (const each of claimed) this.#requireUnique(each);
    } catch (error) {
      const refusal = findRefusal(error);
      if (refusal === null) throw error;
      return { accesses, refusal };
    }
    return { accesses, refusal: null };
  }

  /**
   * Whether `span` is how 0.3.0 reads a layout that neither it nor this group can keep up (table rule 4). Stored logs have
   * such commits, and must replay to the same results.
   */
  stopsOldWriter({ from, end }: Span): boolean {
    if (!from.endsWith(LAYOUT_KEY) || end !== `${from}\0` || !this.#isInForce) return false;
    const prefix = prefixOf(from);
    const tenant = from === prefix + LAYOUT_KEY ? this.#layoutOf(prefix) : null;
    if (tenant === null || (!tenant.head?.migration && tenant.indexes.every(({ kind }) => kind === "plain")))
      return false;
    // Another group may have a slice already that this one has not dropped yet.
    return !this.#keeps(tenant) || this.#context.ranges?.isLeaving(KEYSPACE_MACHINE, spanOfTenant(prefix)) === true;
  }

  /** Returns the keys that the command will use besides its record. It may be called outside of a step. */
  listReads(command: RecordCommand): readonly (string | Span)[] {
    const tenant = this.#tenantOfRecord(command.key);
    if (tenant === null) return [];
    const next =
      command.action === "update" ? this.#updatedRow(command) : (this.#decodeSent(command.value)?.row ?? null);
    const rows = [rowOf(this.#store.get(command.key)), next];
    const { prefix } = tenant;
    const recordKey = command.key.slice(prefix.length);
    return tenant.indexes.flatMap((index) => {
      const [old, entry] = rows.map((row) => oldEntryKeyOf(index, recordKey, row));
      if (old === entry) return [];
      const part = entry && uniquePartOf(index, entry, recordKey);
      return [
        ...[old, entry].flatMap((key) => (key ? prefix + key : [])),
        ...(part ? [prefixSpan(prefix + part)] : []),
      ];
    });
  }

  /** Makes the entries agree with the records after a salvage has lost rows. Returns the number of dropped entries. */
  rebuildEntries(): number {
    const store = this.#store;
    const wanted = new Map<string, KeyState>();
    const tenants = new Set<Tenant>();
    for (const state of store.statesIn(ALL_KEYS, "", false)) {
      const tenant = isOfTable(state) ? this.#tenantOfRecord(prefixOf(state.key) + RECORDS) : null;
      if (tenant === null) continue;
      tenants.add(tenant);
      const recordKey = state.key.slice(tenant.prefix.length);
      const row = recordKey.startsWith(RECORDS) ? rowOf(state) : null;
      for (const index of tenant.indexes) {
        const entry = oldEntryKeyOf(index, recordKey, row);
        const key = tenant.prefix + entry;
        if (entry !== null) wanted.set(key, { ...state, key, value: encodeKey(recordKey) });
      }
    }
    const dangling = [...tenants]
      .flatMap(({ prefix, indexes }) => indexes.map((index) => prefixSpan(prefix + entriesOf(index))))
      .flatMap((span) => [...store.statesIn(span, "", false)])
      .filter(({ key }) => !wanted.has(key));
    for (const { key } of dangling) store.delete(key);
    for (const [key, entry] of wanted) if (store.get(key) === null) store.put(entry);
    return dangling.length;
  }

  get #isInForce(): boolean {
    return rulesOf(this.#context.logVersion).keepsIndexes;
  }

  /** A tenant without a layout may get one later, so this applies to all keys of tables. */
  #limitValues({ value }: KeyState): void {
    const values = countExcessValues(value);
    if (values > 0 && rulesOf(this.#context.logVersion).limitsRecordValues)
      refuse(toReason(refused("TOO_MANY", "values in a record", values, VALUES_MAX)));
  }

  #decodeSent(value: Uint8Array): StoredRecord | null {
    const isRefused = countExcessValues(value) > 0 && rulesOf(this.#context.logVersion).limitsRecordValues;
    return isRefused ? null : decodeRecord(value);
  }

  #updatedRow({ key, value, migration }: RecordCommand): Row | null {
    const stored = this.#store.get(key);
    const [old, changes] = [stored && decodeRecord(stored.value), this.#decodeSent(value)];
    return old?.migration === migration && changes !== null ? withChanges(old.row, changes.row) : null;
  }

  #keepEntries(tenant: Tenant, state: KeyState, accesses: Access[], claimed: Claimed[]): void {
    const { prefix } = tenant;
    const recordKey = state.key.slice(prefix.length);
    const row = state.version === 0 ? null : this.#checkRecord(tenant, recordKey, state);
    const oldRow = tenant.indexes.length === 0 ? null : rowOf(nullIfDeleted(state.before));
    for (const index of tenant.indexes) {
      const oldEntry = oldEntryKeyOf(index, recordKey, oldRow);
      const entry = orRefuse(tenant, recordKey, () => entryKeyOf(index, recordKey, row));
      if (oldEntry === entry) continue;
      if (oldEntry !== null) this.#setEntry([prefix, oldEntry].join(""), null, accesses);
      if (entry === null) continue;
      // Unlike `+`, this makes one piece of memory, which the store compares faster.
      this.#setEntry([prefix, entry].join(""), recordKey, accesses);
      const part = uniquePartOf(index, entry, recordKey);
      if (part !== null) claimed.push({ tenant, index, recordKey, entry, span: prefixSpan(prefix + part) });
    }
  }

  #checkRecord(tenant: Tenant, recordKey: string, { value, expiresAtMs }: KeyState): Row {
    const fail = (why: string): never => refuseRecord(tenant, recordKey, why);
    const { row, migration } = decodeRecord(value) ?? fail("the value is no record. Use: quorate table put");
    if (expiresAtMs !== 0) fail("a record cannot expire, because its entries would stay");
    const { head, prefix } = tenant;
    if (head === null) return row;
    if (orRefuse(tenant, recordKey, () => recordKeyOf(head.key, fieldOf(row, head.key))) !== recordKey)
      fail(`the key of this tenant is the field ${JSON.stringify(head.key)}, which differs`);
    // A conversion that has not begun will find the record. So an export of such a tenant can be imported.
    if (
      migration !== head.migration &&
      (head.isMigrated || this.#store.get(prefix + MIGRATED + head.migration) !== null)
    )
      fail(`the writer lacks the migration ${JSON.stringify(head.migration)}, or has another`);
    if (
      tenant.indexes.some(stopsWrites) &&
      rulesOf(this.#context.logVersion).guardsUniqueIndexes &&
      !this.#isUpkeep(prefix)
    )
      fail("its unique indexes cannot be checked until the migration has ended. See: quorate table status");
    return row;
  }

  /** Each step of a migration or a build records its progress, or changes the layout. */
  #isUpkeep(prefix: string): boolean {
    const [progress, layout] = [prefix + PROGRESS, prefix + LAYOUT_KEY];
    return this.#step.changes.some(({ key }) => key === layout || key.startsWith(progress));
  }

  /** The transaction of a client may have done it already. */
  #setEntry(key: string, recordKey: string | null, accesses: Access[]): void {
    if ((this.#store.get(key) === null) === (recordKey === null)) return;
    accesses.push({ span: spanOfKey(key), writes: true });
    const refusal = recordKey === null ? this.#step.delete(key) : this.#step.put(key, encodeKey(recordKey), FOREVER);
    if (refusal !== null) refuse(toReason(refusal));
  }

  #requireUnique({ tenant, index, recordKey, entry, span }: Claimed): void {
    for (const { key } of this.#store.statesIn(span, "", false))
      if (key !== tenant.prefix + entry)
        refuseRecord(tenant, recordKey, describeDuplicate(index, RECORDS + key.slice(span.from.length)));
  }

  /** Returns null unless `key` is that of a record whose tenant has a layout, and lies wholly in this group. */
  #tenantOfRecord(key: string): Tenant | null {
    const prefix = prefixOf(key);
    const tenant = key.startsWith(RECORDS, prefix.length) && this.#owns(prefix) ? this.#layoutOf(prefix) : null;
    return tenant !== null && tenant.indexes.length <= INDEXES_MAX ? tenant : null;
  }

  #keeps({ prefix }: Tenant): boolean {
    return this.#tenantOfRecord(prefix + RECORDS) !== null;
  }

  #owns(prefix: string): boolean {
    return prefix !== "" && (this.#context.ranges?.owns(KEYSPACE_MACHINE, spanOfTenant(prefix)) ?? true);
  }

  #layoutOf(prefix: string): Tenant | null {
    const bytes = prefix === "" ? undefined : this.#store.get(prefix + LAYOUT_KEY)?.value;
    if (bytes === undefined) return null;
    let tenant = this.#layouts.get(bytes);
    if (tenant?.prefix !== prefix) {
      const layout = decodeLayout(bytes);
      this.#layouts.set(
        bytes,
        (tenant = layout && { head: layout.head, indexes: layout.indexes.filter(isKeptUp), prefix }),
      );
    }
    return tenant;
  }
}

/** Names a routing key for an operator. */
export function describeKey(key: string): string {
  const prefix = prefixOf(key);
  const rest = key.slice(prefix.length);
  return prefix !== "" && rest.startsWith(RECORDS) ? nameRecord(prefix, rest) : JSON.stringify(key);
}

function nameRecord(prefix: string, recordKey: string): string {
  const [, keyspace, tenant] = prefix.split("/");
  return namePlace(keyspace!.slice(TABLE_KEYSPACES.length), tenant!, recordKey);
}

function isOfTable({ key }: Pick<KeyState, "key">): boolean {
  return key.startsWith(TABLE_KEYSPACES, POSITION_LENGTH);
}

/** Returns `hhhh/table.NAME/TENANT/`; an empty text for a key of another keyspace. */
function prefixOf(key: string): string {
  return isOfTable({ key }) ? key.slice(0, key.indexOf("/", key.indexOf("/", POSITION_LENGTH) + 1) + 1) : "";
}

function isFilled({ state }: StoredIndex): boolean {
  return state === "filled" || state === "built";
}

function rowOf(state: KeyState | null): Row | null {
  return state && (decodeRecord(state.value)?.row ?? null);
}

function orRefuse<T>(tenant: Tenant, recordKey: string, encode: () => T): T {
  try {
    return encode();
  } catch (error) {
    if (error instanceof BadField) refuseRecord(tenant, recordKey, error.message);
    throw error;
  }
}

function refuseRecord({ prefix }: Tenant, recordKey: string, why: string): never {
  return refuse(`${nameRecord(prefix, recordKey)}: ${why}`);
}

/** `TextEncoder` gives each result a buffer of its own, outside of the heap. */
function encodeKey(key: string): Uint8Array {
  const bytes = new Uint8Array(key.length);
  for (let at = 0; at < key.length; at++) {
    if (key.charCodeAt(at) > 0x7f) return utf8.encode(key);
    bytes[at] = key.charCodeAt(at);
  }
  return bytes;
}
