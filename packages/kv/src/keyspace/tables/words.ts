/** What replicas and clients say about records. Logs store these texts, so they must never change. */
import { STORED_WORDS } from "@quorate/base";
import { type IndexShape, keyOfRecord } from "./layout.ts";

/** The layout of the tenant is missing, or is not what the writer's definition needs. */
export const NEEDS_TRANSACTION: string = STORED_WORDS["needs-transaction"];

/** Begins each message. `recordKey` is empty unless it is about one record. */
export function namePlace(table: string, tenant: string, recordKey: string): string {
  const place = `table "${table}", tenant ${JSON.stringify(tenant)}`;
  return recordKey === "" ? place : `${place}, key ${showKey(recordKey)}`;
}

export function showKey(recordKey: string): string {
  const key = keyOfRecord(recordKey);
  return typeof key === "number" ? String(key) : JSON.stringify(key);
}

export function describeDuplicate({ fields }: IndexShape, otherRecordKey: string): string {
  return `${STORED_WORDS["not-unique"]}: the record ${showKey(otherRecordKey)} has the same ${fields.join(" and ")}`;
}
