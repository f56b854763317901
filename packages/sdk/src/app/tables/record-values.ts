/** Converts between the records of a program and stored ones, by the schema and the migrations of its definition. */
import { checksNothing, isPlainObject, MISSING, validate } from "@quorate/app";
import { argument, decodeCbor, encodeCbor, reasonOf, sameBytes, tooManyValues } from "@quorate/base";
import {
  countExcessValues,
  decodeRecord,
  encodeField,
  encodeRecord,
  entryKeyOf,
  fieldOf,
  keyOfRecord,
  recordKeyOf,
  type Row,
  withChanges,
} from "@quorate/kv";
import { demandsOf, type Place, tableError, withPlace } from "./tenant.ts";

/** A record that has passed its schema. */
export interface Checked {
  readonly recordKey: string;
  readonly bytes: Uint8Array;
  /** What the caller gave, if the schema has converted or dropped a part of it. */
  readonly given: unknown;
}

const TEXT = argument.text();

export function keyOf(tenant: Place, key: unknown): string {
  const expected = typeof key === "string" ? TEXT(key) : "";
  if (expected !== "") throw tableError(tenant, "", `the key must be ${expected}`);
  return withPlace(tenant, "", () => recordKeyOf(tenant.table.key, key));
}

export function checkRecord(tenant: Place, record: unknown): Checked {
  const marked = isPlainObject(record) ? Object.keys(record).find((field) => record[field] === MISSING) : undefined;
  if (marked !== undefined)
    throw tableError(tenant, "", `${JSON.stringify(marked)} is MISSING, which only update takes. Leave the field out`);
  const row = checkBySchema(tenant, "", record);
  const recordKey = keyOf(tenant, row[tenant.table.key]);
  const bytes = encodeChecked(tenant, recordKey, row);
  return { recordKey, bytes, given: isAltered(record, row) ? tryToCopy(record) : null };
}

/** Throws if the record has an object where the name of an indexed field, read as a path, would lead into it. */
export function requireTopLevel(tenant: Place, recordKey: string, row: Row): void {
  for (const field of demandsOf(tenant.table).dotted) {
    const isParent = (name: string): boolean =>
      field.startsWith(`${name}.`) &&
      (isPlainObject(row[name]) || Array.isArray(row[name]) || row[name] instanceof Map);
    const parent = Object.hasOwn(row, field) ? undefined : Object.keys(row).find(isParent);
    if (parent === undefined) continue;
    const what = `an index takes only top-level fields, so ${JSON.stringify(field)} does not reach into ${JSON.stringify(parent)}`;
    const advice =
      "Copy the value into a top-level field, and index that one. A migration can do so for stored records";
    throw tableError(tenant, recordKey, `${what}. ${advice}`);
  }
}

/** Checks what can be checked without the record. Returns the CBOR of the changes, in which undefined removes a field. */
export function checkChanges(tenant: Place, recordKey: string, changes: unknown): Uint8Array {
  const { table } = tenant;
  if (!isPlainObject(changes)) throw tableError(tenant, recordKey, "update needs an object with the fields to change");
  const entries = Object.entries(changes);
  for (const [field, value] of entries) {
    if (value !== undefined) continue;
    const advice = "To keep the stored value, leave the field out. To remove it, pass MISSING, which quorate exports";
    throw tableError(tenant, recordKey, `update got undefined for ${JSON.stringify(field)}. ${advice}`);
  }
  if (Object.hasOwn(changes, table.key) && changes[table.key] !== keyOfRecord(recordKey))
    throw tableError(tenant, recordKey, "update cannot change the key. Delete the record, and insert another");
  const sent = Object.fromEntries(entries.map(([field, value]) => [field, value === MISSING ? undefined : value]));
  const seen = new Set<unknown>();
  for (const [field, value] of entries) {
    const path = findAbsent(value, field, seen);
    if (path === undefined) continue;
    const advice = `It replaces all of ${JSON.stringify(field)}, so pass each value that must stay, and leave out the others`;
    throw tableError(tenant, recordKey, `update got no value for ${JSON.stringify(path)}. ${advice}`);
  }
  if (checksNothing(table.record))
    for (const index of demandsOf(table).indexes)
      for (const field of index.fields)
        withPlace(tenant, recordKey, () => encodeField(index, field, fieldOf(sent, field)));
  return encodeOrFail(tenant, recordKey, () => encodeCbor(sent));
}

/** Returns the path of a field that is undefined or `MISSING` in these nested objects. */
function findAbsent(value: unknown, path: string, seen: Set<unknown>): string | undefined {
  if (!isPlainObject(value) || seen.has(value)) return undefined;
  seen.add(value);
  for (const [field, inner] of Object.entries(value)) {
    const innerPath = `${path}.${field}`;
    const found = inner === undefined || inner === MISSING ? innerPath : findAbsent(inner, innerPath, seen);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The schema checks the whole record, but converts only what the caller has changed, and what it derives from that. */
export function applyChanges(tenant: Place, recordKey: string, old: Row, encodedChanges: Uint8Array): Uint8Array {
  const changes = decodeCbor(encodedChanges) as Record<string, unknown>;
  const before = tryToCheck(tenant, old);
  const checked = checkBySchema(tenant, recordKey, withChanges(old, changes));
  const isDerived = (field: string): boolean =>
    !Object.hasOwn(changes, field) &&
    !isSame(before![field], checked[field]) &&
    // Otherwise it comes from the clock or from random numbers.
    isSame(before![field], tryToCheck(tenant, old)?.[field]);
  const derived = before === null ? [] : Object.keys({ ...before, ...checked }).filter(isDerived);
  for (const [field, given] of Object.entries(changes)) {
    const value = fieldOf(checked, field);
    if (value === undefined && given !== undefined && !Object.hasOwn(checked, field))
      throw tableError(tenant, recordKey, `the schema has no field ${JSON.stringify(field)}`);
    const isContainer = isPlainObject(given) || Array.isArray(given);
    if (field !== tenant.table.key)
      changes[field] = isContainer ? keepStored(fieldOf(old, field), given, value, () => undefined) : value;
  }
  for (const field of derived) {
    if (!isSame(before![field], fieldOf(old, field)))
      throw tableError(
        tenant,
        recordKey,
        `the schema derives ${JSON.stringify(field)} from a value that it has converted. Use put`,
      );
    changes[field] = checked[field];
  }
  return encodeChecked(tenant, recordKey, withChanges(old, changes));
}

/**
 * Returns what replaces `old`. What the caller passes back unchanged is neither dropped nor converted again.
 *
 * @param wasRead - whether this transaction has read the record. Otherwise, an equal value may also be new input.
 */
export function replaceRecord(
  tenant: Place,
  { recordKey, bytes, given }: Checked,
  old: Row,
  wasRead: boolean,
): Uint8Array {
  const onConverted = (field: string): void => {
    if (wasRead) return;
    const what = `${JSON.stringify(field)} has its stored value, which the schema would convert a second time`;
    throw tableError(tenant, recordKey, `${what}. Use update, or read the record in the same transaction`);
  };
  return encodeChecked(tenant, recordKey, keepStored(old, given, decodeRecord(bytes)!.row, onConverted) as Row);
}

/** Returns a stored record as it is, and as the definition sees it: migrated, and with the defaults of its schema. */
export function readRecord(
  tenant: Place,
  recordKey: string,
  bytes: Uint8Array,
): { readonly stored: Row; readonly shown: Row; readonly isMigrated: boolean } {
  const { table } = tenant;
  const record = decodeRecord(bytes);
  if (record === null) throw badRecord(tenant, recordKey, "it is no record. Replace it by put, or delete it");
  const { row: stored, migration } = record;
  const isMigrated = migration === demandsOf(table).migration;
  const key = keyOfRecord(recordKey);
  if (stored[table.key] !== key)
    throw tableError(
      tenant,
      recordKey,
      `its field ${JSON.stringify(table.key)} is not its key, as the definition says`,
    );
  const row = isMigrated ? stored : migrate(tenant, recordKey, decodeRecord(bytes)!.row, migration);
  if (row[table.key] !== key) throw badRecord(tenant, recordKey, "a migration has changed its key");
  return { stored, shown: checksNothing(table.record) ? row : addDefaults(tenant, row), isMigrated };
}

/** Throws unless the definition has this migration, or it is empty. */
export function requireKnown(tenant: Place, recordKey: string, migration: string): void {
  if (migration === "" || demandsOf(tenant.table).migrations.includes(migration)) return;
  const what = `it has passed the migration "${migration}", which this client's definition lacks. Update the client`;
  throw tableError(tenant, recordKey, what, "NOT_ACTIVE");
}

export function encodeChecked(tenant: Place, recordKey: string, row: Row): Uint8Array {
  const { indexes, migration } = demandsOf(tenant.table);
  requireTopLevel(tenant, recordKey, row);
  for (const index of indexes)
    withPlace(tenant, recordKey, () => entryKeyOf({ ...index, id: 1, state: "built" }, recordKey, row));
  return encodeOrFail(tenant, recordKey, () => encodeRecord({ row, migration }));
}

function encodeOrFail(tenant: Place, recordKey: string, encode: () => Uint8Array): Uint8Array {
  let bytes: Uint8Array;
  try {
    bytes = encode();
  } catch (error) {
    throw tableError(tenant, recordKey, `the record is invalid: ${reasonOf(error).replace(/\.$/u, "")}`);
  }
  const values = countExcessValues(bytes);
  if (values > 0) throw tooManyValues(`A record of table "${tenant.table.name}"`, values);
  return bytes;
}

function checkBySchema(tenant: Place, recordKey: string, record: unknown): Row {
  const fail = (why: string): never => {
    const key = (record as Row | null | undefined)?.[tenant.table.key];
    const place = recordKey || (typeof key === "string" || Number.isFinite(key) ? keyOf(tenant, key) : "");
    throw tableError(tenant, place, `the record is invalid: ${why}`);
  };
  const row = validate(tenant.table.record, record, fail);
  return typeof row === "object" && row !== null ? (row as Row) : fail("it must be an object");
}

function migrate(tenant: Place, recordKey: string, stored: Row, passed: string): Row {
  requireKnown(tenant, recordKey, passed);
  const { migrations } = demandsOf(tenant.table);
  return migrations.slice(migrations.indexOf(passed) + 1).reduce((old, name) => {
    try {
      const row = tenant.table.migrations![name]!(old);
      if (!isPlainObject(row)) throw new TypeError("it must return the record");
      // The next migration would convert a shared object twice.
      return decodeCbor(encodeCbor(row)) as Row;
    } catch (error) {
      throw badRecord(tenant, recordKey, `the migration "${name}" has failed: ${reasonOf(error)}`);
    }
  }, stored);
}

/** A migration cannot be undone, and `update` would fail on a record that the schema does not accept. */
export function requireValidMigrated(tenant: Place, recordKey: string, row: Row): void {
  try {
    validate(tenant.table.record, row, (complaint) => {
      throw new TypeError(complaint);
    });
  } catch (error) {
    const what = `the schema does not accept the migrated record (${reasonOf(error)})`;
    throw badRecord(tenant, recordKey, `${what}. A schema that converts values must also accept its own output`);
  }
}

function badRecord(tenant: Place, recordKey: string, why: string): Error {
  return tableError(tenant, recordKey, `what is stored cannot be read: ${why}`, "REFUSED", "bad-record");
}

/** A schema has no list of its defaults, so this looks at what it adds. */
function addDefaults(tenant: Place, row: Row): Row {
  return withAdded(row, tryToCheck(tenant, row)) as Row;
}

/** Returns null if the schema does not accept a stored record, as it need not if it has converted it. */
function tryToCheck({ table }: Place, row: Row): Row | null {
  try {
    const result = table.record["~standard"].validate(row);
    return "then" in result || result.issues !== undefined ? null : (result.value as Row);
  } catch {
    return null;
  }
}

function withAdded(stored: unknown, checked: unknown): unknown {
  if (areListsAlike(stored, checked)) return stored.map((item, at) => withAdded(item, (checked as unknown[])[at]));
  if (!isPlainObject(stored) || !isPlainObject(checked)) return stored === undefined ? checked : stored;
  const all = { ...stored };
  for (const [field, value] of Object.entries(checked))
    if (value !== undefined) all[field] = withAdded(fieldOf(stored, field), value);
  return all;
}

/** Returns `checked`, with the stored value wherever `given` has it. */
function keepStored(
  stored: unknown,
  given: unknown,
  checked: unknown,
  onConverted: (field: string) => void,
  field: string = "",
): unknown {
  if (!isAltered(given, checked)) return checked;
  if (isPlainObject(stored) && isPlainObject(given) && isPlainObject(checked)) {
    const kept = { ...checked };
    for (const name of Object.keys(given).filter((each) => Object.hasOwn(stored, each))) {
      if (Object.hasOwn(checked, name))
        kept[name] = keepStored(stored[name], given[name], checked[name], onConverted, name);
      else if (isSame(stored[name], given[name])) kept[name] = stored[name];
    }
    return kept;
  }
  if (Array.isArray(stored) && areListsAlike(given, checked)) {
    const olds = findOldItems(stored, given);
    return (checked as unknown[]).map((item, at) => keepStored(olds[at], given[at], item, onConverted, field));
  }
  if (stored === undefined || !isSame(stored, given)) return checked;
  onConverted(field);
  return stored;
}

/**
 * Returns the stored item that each given one stems from: an equal one, else the one with which it shares most of the
 * values that no other has, else the one in its place.
 */
function findOldItems(stored: readonly unknown[], given: readonly unknown[]): readonly unknown[] {
  const places = new Map(stored.map((item, at) => [fingerprintOf(item), at]));
  const equal = given.map((item) => places.get(fingerprintOf(item)));
  const unchanged = new Set(equal);
  const fieldsOf = (item: unknown): string[] =>
    isPlainObject(item) ? Object.entries(item).flatMap((field) => fingerprintOf(field) ?? []) : [];
  /** Undefined for a value that several items have. */
  const owners = new Map<string, number | undefined>();
  for (const [at, item] of stored.entries())
    if (!unchanged.has(at)) for (const each of fieldsOf(item)) owners.set(each, owners.has(each) ? undefined : at);
  const findSimilar = (item: unknown): number | undefined => {
    const votes = fieldsOf(item).flatMap((each) => owners.get(each) ?? []);
    const countOf = (at: number): number => votes.filter((each) => each === at).length;
    return [...new Set(votes)].sort((one, other) => countOf(other) - countOf(one))[0];
  };
  const from = given.map((item, at) => equal[at] ?? findSimilar(item));
  const taken = new Set(from);
  return from.map((place, at) => stored[place ?? (taken.has(at) ? -1 : at)]);
}

/** Whether a schema has converted or dropped a part of its input. What it has added does not count. */
function isAltered(given: unknown, checked: unknown): boolean {
  if (given === undefined || Object.is(given, checked)) return false;
  if (areListsAlike(given, checked)) return given.some((item, at) => isAltered(item, (checked as unknown[])[at]));
  if (!isPlainObject(given) || !isPlainObject(checked)) return !isSame(given, checked);
  return Object.keys(given).some((field) => isAltered(given[field], fieldOf(checked, field)));
}

function areListsAlike(one: unknown, other: unknown): one is readonly unknown[] {
  return Array.isArray(one) && Array.isArray(other) && one.length === other.length;
}

function isSame(one: unknown, other: unknown): boolean {
  if (typeof one !== "object" || typeof other !== "object") return Object.is(one, other);
  const [first, second] = [tryToEncode(one), tryToEncode(other)];
  return first !== null && second !== null && sameBytes(first, second);
}

function fingerprintOf(value: unknown): string | undefined {
  return tryToEncode(value)?.join();
}

function tryToCopy(value: unknown): unknown {
  const bytes = tryToEncode(value);
  return bytes === null ? value : decodeCbor(bytes);
}

/** The input of a schema may be anything. What cannot be stored does not come from a stored record. */
function tryToEncode(value: unknown): Uint8Array | null {
  try {
    return encodeCbor(value);
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}
