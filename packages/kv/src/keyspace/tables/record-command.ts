/** The command that writes one record of a table, without a read by the client. */
import type { Delete, Put } from "../../machine/command.ts";

export interface RecordCommand {
  readonly kind: "record";
  /** The routing key of the record. */
  readonly key: string;
  readonly action: "put" | "insert" | "update" | "delete";
  /** The record as it is stored; for `update`, the CBOR of the changes. */
  readonly value: Uint8Array;
  /** What the client's definition says. See `Head`. */
  readonly keyField: string;
  readonly migration: string;
  /** The fields of each of its unique indexes. */
  readonly unique: readonly (readonly string[])[];
}

/** Returns the operation that writes the record, if `value` is what the command makes of it. */
export function toOperation({ key, action, value }: RecordCommand): Put | Delete {
  if (action !== "delete") return { kind: "put", key, value, flags: 0, ttlMs: 0 };
  return { kind: "delete", range: { kind: "key", from: key, end: "" }, limit: 0, flags: 0 };
}
