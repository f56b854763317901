/** Tries a definition on the stored records of a tenant. It writes nothing, and its scans are not snapshots. */
import { crc32c, QuorateError } from "@quorate/base";
import {
  decodeRecord,
  describeDuplicate,
  entryKeyOf,
  type IndexShape,
  KV_LIMITS,
  RECORDS,
  type Row,
  uniquePartOf,
} from "@quorate/kv";
import { encodeChecked, readRecord, requireTopLevel, requireValidMigrated } from "./record-values.ts";
import { demandsOf, type Place, tableError, withPlace } from "./tenant.ts";

const utf8 = new TextEncoder();

/** Whether an error says that a record does not fit the definition, so that a repetition would fail again. */
export function isMisfit(error: unknown): error is QuorateError {
  return error instanceof QuorateError && ["REFUSED", "BAD_OPTION"].includes(error.code) && "key" in error.detail;
}

/** Appends a sentence to the error about a record. Returns other errors as they are. */
export function withAdvice(error: unknown, advice: string): unknown {
  return isMisfit(error)
    ? new QuorateError(error.code, `${error.message} ${advice}`, {
        outcome: error.outcome,
        detail: error.detail,
        cause: error,
      })
    : error;
}

/** Throws for a record with a value that the index cannot have. */
export async function tryIndex(tenant: Place, index: IndexShape): Promise<void> {
  for await (const { key, value } of tenant.keyspace.scan({ prefix: RECORDS }, tenant.options)) {
    const { shown } = readRecord(tenant, key, value);
    requireTopLevel(tenant, key, shown);
    withPlace(tenant, key, () => entryKeyOf({ ...index, id: 1, state: "building" }, key, shown));
  }
}

/**
 * Throws for a record that cannot be migrated, stored or indexed, or would be a duplicate in a unique index.
 *
 * @param skipped - the keys of records that the caller is about to replace.
 */
export async function tryRecords(tenant: Place, skipped: readonly string[] = []): Promise<void> {
  // A tenant may exceed the memory, so this scan keeps only checksums.
  const checksums: number[] = [];
  for await (const { key, value } of tenant.keyspace.scan({ prefix: RECORDS }, tenant.options)) {
    if (skipped.includes(key)) continue;
    for (const part of uniquePartsOf(tenant, key, value).keys()) checksums.push(checksumOf(part));
  }
  const repeated = Float64Array.from(checksums)
    .sort()
    .filter((checksum, at, sorted) => checksum === sorted[at + 1]);
  if (repeated.length > 0) await requireNoDuplicate(tenant, new Set(repeated));
}

async function requireNoDuplicate(tenant: Place, suspects: ReadonlySet<number>): Promise<void> {
  const owners = new Map<string, string>();
  for await (const { key, value } of tenant.keyspace.scan({ prefix: RECORDS }, tenant.options)) {
    for (const [part, index] of uniquePartsOf(tenant, key, value)) {
      if (!suspects.has(checksumOf(part))) continue;
      const other = owners.get(part);
      if (other !== undefined && (await allHave(tenant, [other, key], part)))
        throw tableError(tenant, key, describeDuplicate(index, other), "REFUSED", "not-unique");
      owners.set(part, key);
    }
  }
}

/** A value may have passed from one record to another during the scan, so a transaction looks again. */
async function allHave(tenant: Place, keys: readonly string[], part: string): Promise<boolean> {
  const { keyspace, transact, options } = tenant;
  const entries = await transact((tx) => Promise.all(keys.map((key) => tx.in(keyspace).get(key))), options);
  return entries.every((entry) => entry !== null && uniquePartsOf(tenant, entry.key, entry.value).has(part));
}

/** Returns the values that the converted record would take in each unique index. */
function uniquePartsOf(tenant: Place, recordKey: string, bytes: Uint8Array): ReadonlyMap<string, IndexShape> {
  const row = convert(tenant, recordKey, bytes);
  const parts = new Map<string, IndexShape>();
  for (const [id, shape] of demandsOf(tenant.table).indexes.entries()) {
    if (shape.kind !== "unique") continue;
    const index = { ...shape, id, state: "built" } as const;
    const entry = withPlace(tenant, recordKey, () => entryKeyOf(index, recordKey, row)!);
    const part = uniquePartOf(index, entry, recordKey);
    if (part !== null) parts.set(part, shape);
  }
  return parts;
}

function convert(tenant: Place, recordKey: string, bytes: Uint8Array): Row {
  const { shown, isMigrated } = readRecord(tenant, recordKey, bytes);
  const converted = encodeChecked(tenant, recordKey, shown);
  if (converted.length > KV_LIMITS.valueBytesMax) {
    const why = `it would have ${converted.length} bytes, and ${KV_LIMITS.valueBytesMax} are allowed`;
    throw tableError(tenant, recordKey, `what is stored cannot be read: ${why}`, "REFUSED", "bad-record");
  }
  if (!isMigrated) requireValidMigrated(tenant, recordKey, shown);
  return decodeRecord(converted)!.row;
}

function checksumOf(text: string): number {
  return crc32c(utf8.encode(text));
}
