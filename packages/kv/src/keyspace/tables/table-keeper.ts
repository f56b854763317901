import { type Access, type MachineContext, refuse } from "@quorate/machine";
import { type Span, spanOfKey } from "@quorate/ranges";
import type { Delete, Put } from "../../machine/command.ts";
import { type KeyState, nullIfDeleted } from "../../machine/key-state.ts";
import type { Step } from "../../machine/step.ts";
import type { Store } from "../../machine/store.ts";
import { toReason } from "../machine/refusal-reason.ts";
import { KEYSPACE_MACHINE, prefixSpan } from "../routing.ts";
import {
  BadField,
  decodeLayout,
  decodeRecord,
  encodeRecord,
  entryKeyOf,
  fieldOf,
  type Head,
  isKeptUp,
  type Layout,
  LAYOUT_KEY,
  oldEntryKeyOf,
  recordKeyOf,
  RECORDS,
  type Row,
  type StoredIndex,
  TABLE_KEYSPACES,
  uniquePartOf,
  withChanges,
} from "./layout.ts";
import { type RecordCommand, TABLES_SINCE, toOperation } from "./record-command.ts";
import { describeDuplicate, namePlace } from "./words.ts";

/** The length of the position at the start of a routing key, with its slash. */
const POSITION_LENGTH = 5;
const FOREVER = { session: 0, expiresAtMs: 0 };
const NO_ACCESSES: readonly Access[] = [];
const utf8 = new TextEncoder();

/** A tenant that lies wholly in this group. */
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

/** Keeps up the indexes of tables, whoever writes a record (table rules 1 to 5). */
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
      return refuse("the tenant needs a transaction");
    if (action === "insert" && this.#store.get(key) !== null) return refuse("the record exists");
    if (action === "delete" && this.#store.get(key) === null) return refuse("the record is absent");
    if (action !== "update") return toOperation(command);
    const row = this.#updatedRow(command) ?? refuse("the record is absent, or has another form");
    return toOperation({ ...command, value: encodeRecord({ row, migration }) });
  }

  /** Changes the entries of the records that the present step has changed. Returns the further keys that it has used. */
  keepIndexes(): readonly Access[] {
    const { changes } = this.#step;
    if (!changes.some(isOfTable) || !this.#isInForce) return NO_ACCESSES;
    const [accesses, claimed, tenants]: [Access[], Claimed[], Set<Tenant>] = [[], [], new Set()];
    for (const state of changes.filter(isOfTable)) {
      const tenant = this.#tenantOfRecord(state.key);
      if (tenant === null) continue;
      tenants.add(tenant);
      try {
        this.#keepEntries(tenant, state, accesses, claimed);
      } catch (error) {
        if (!(error instanceof BadField)) throw error;
        refuseRecord(tenant, state.key.slice(tenant.prefix.length), error.message);
      }
    }
    // Only now, because two records may swap their values.
    for (const each of claimed) this.#requireUnique(each);
    for (const { span } of claimed) accesses.push({ span, writes: false });
    for (const { prefix } of tenants) accesses.push({ span: spanOfKey(prefix + LAYOUT_KEY), writes: false });
    return accesses;
  }

  /** Whether `span` is how a client of 0.3.0 reads a layout that neither it nor this group can keep up (table rule 4). */
  stopsOldWriter({ from, end }: Span): boolean {
    if (!from.endsWith(LAYOUT_KEY) || end !== `${from}\0` || !this.#isInForce) return false;
    const prefix = prefixOf(from);
    const tenant = from === prefix + LAYOUT_KEY && !this.#owns(prefix) ? this.#layoutOf(prefix) : null;
    if (tenant === null) return false;
    return Boolean(tenant.head?.migration) || tenant.indexes.some((index) => index.kind !== "plain" && isKeptUp(index));
  }

  /** Returns the keys that the command will use besides its record. It may be called outside of a step. */
  listReads(command: RecordCommand): readonly string[] {
    const tenant = this.#tenantOfRecord(command.key);
    if (tenant === null) return [];
    const next = command.action === "update" ? this.#updatedRow(command) : (decodeRecord(command.value)?.row ?? null);
    const rows = [rowOf(this.#store.get(command.key)), next];
    const recordKey = command.key.slice(tenant.prefix.length);
    return tenant.indexes.filter(isKeptUp).flatMap((index) => {
      const [old, entry] = rows.map((row) => oldEntryKeyOf(index, recordKey, row));
      return old === entry ? [] : [old, entry].flatMap((key) => (key ? tenant.prefix + key : []));
    });
  }

  get #isInForce(): boolean {
    return (this.#context.logVersion ?? TABLES_SINCE) >= TABLES_SINCE;
  }

  #updatedRow({ key, value, migration }: RecordCommand): Row | null {
    const stored = this.#store.get(key);
    const [old, changes] = [stored && decodeRecord(stored.value), decodeRecord(value)];
    return old?.migration === migration && changes !== null ? withChanges(old.row, changes.row) : null;
  }

  #keepEntries(tenant: Tenant, state: KeyState, accesses: Access[], claimed: Claimed[]): void {
    const { prefix } = tenant;
    const recordKey = state.key.slice(prefix.length);
    const row = state.version === 0 ? null : checkRecord(tenant, recordKey, state);
    const oldRow = tenant.indexes.length === 0 ? null : rowOf(nullIfDeleted(state.before));
    for (const index of tenant.indexes) {
      if (!isKeptUp(index)) continue;
      const [oldEntry, entry] = [oldEntryKeyOf(index, recordKey, oldRow), entryKeyOf(index, recordKey, row)];
      if (oldEntry === entry) continue;
      if (oldEntry !== null) this.#setEntry([prefix, oldEntry].join(""), null, accesses);
      if (entry === null) continue;
      // Unlike `+`, this makes one piece of memory, which the store compares faster.
      this.#setEntry([prefix, entry].join(""), recordKey, accesses);
      const part = uniquePartOf(index, entry, recordKey);
      if (part !== null) claimed.push({ tenant, index, recordKey, entry, span: prefixSpan(prefix + part) });
    }
  }

  /** The transaction of a client may have done it already. */
  #setEntry(key: string, recordKey: string | null, accesses: Access[]): void {
    if ((this.#store.get(key) === null) === (recordKey === null)) return;
    accesses.push({ span: spanOfKey(key), writes: true });
    if (recordKey === null) return this.#step.deleteUnchecked(key);
    const refusal = this.#step.put(key, encodeKey(recordKey), FOREVER);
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
    return prefix !== "" && key.startsWith(RECORDS, prefix.length) && this.#owns(prefix)
      ? this.#layoutOf(prefix)
      : null;
  }

  #owns(prefix: string): boolean {
    // "0" follows "/".
    return this.#context.ranges?.owns(KEYSPACE_MACHINE, { from: prefix, end: `${prefix.slice(0, -1)}0` }) ?? true;
  }

  #layoutOf(prefix: string): Tenant | null {
    const bytes = prefix === "" ? undefined : this.#store.get(prefix + LAYOUT_KEY)?.value;
    if (bytes === undefined) return null;
    let tenant = this.#layouts.get(bytes);
    if (tenant?.prefix !== prefix) {
      const layout = decodeLayout(bytes);
      this.#layouts.set(bytes, (tenant = layout && { ...layout, prefix }));
    }
    return tenant;
  }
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

function checkRecord(tenant: Tenant, recordKey: string, { value, expiresAtMs }: KeyState): Row {
  const record = decodeRecord(value);
  if (record === null) return refuseRecord(tenant, recordKey, "the value is no record. Use: quorate table put");
  if (expiresAtMs !== 0) refuseRecord(tenant, recordKey, "a record cannot expire, because its entries would stay");
  const head: Head | null = tenant.head;
  if (head !== null && recordKeyOf(head.key, fieldOf(record.row, head.key)) !== recordKey)
    refuseRecord(tenant, recordKey, `the key of this tenant is the field ${JSON.stringify(head.key)}, which differs`);
  if (head !== null && record.migration !== head.migration)
    refuseRecord(tenant, recordKey, `the writer lacks the migration ${JSON.stringify(head.migration)}, or has another`);
  return record.row;
}

function refuseRecord({ prefix }: Tenant, recordKey: string, why: string): never {
  const [, keyspace, tenant] = prefix.split("/");
  return refuse(`${namePlace(keyspace!.slice(TABLE_KEYSPACES.length), tenant!, recordKey)}: ${why}`);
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
