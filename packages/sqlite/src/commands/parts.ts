/** Cuts a command that exceeds one entry into parts, in the caller's process (docs/internals/protocol-sqlite.md). */
import { randomUUID } from "node:crypto";
import { argument, encodeCbor, QuorateError, SizeExceeded } from "@quorate/base";
import { RESULT } from "../driver.ts";
import { requireResults } from "../errors.ts";
import type { SqlCommand, SqlCommandResult } from "../types.ts";
import { RecordWriter } from "./records.ts";

export const BODY_BYTES_MAX: number = 64 << 20;
/** The limit of a log's entries, less the field that releases the lock. */
export const ENTRY_BYTES_MAX: number = 1_000_000 - 64;

/** This is a stored format. */
export interface PartCommand {
  readonly sqlite: 3;
  readonly upload: string;
  /** Counts from 0. */
  readonly part: number;
  readonly dateMs: number;
  readonly bytes: Uint8Array;
}

/** How the last entry names its parts. This is a stored format. */
export interface Upload {
  readonly id: string;
  readonly count: number;
}

/** The last entry of a call that exceeds one entry. Its `sql` is the only record in the uploaded parts. This is a stored format. */
export interface LargeCall extends Omit<SqlCommand, "sqlite"> {
  readonly sqlite: 3;
  readonly parts: Upload;
}

/** The entries of one command. */
export interface Entries<Last> {
  /** Each gets its date when it is sent. */
  readonly parts: readonly Omit<PartCommand, "dateMs">[];
  readonly last: Last;
}

export const UPLOAD_RULE: argument.ArgumentRule = argument.exactFields({
  id: argument.text(1),
  count: argument.wholeNumber(1),
});
const PART_RULE = argument.exactFields({
  sqlite: argument.wholeNumber(3, 3),
  upload: argument.text(1),
  part: argument.wholeNumber(0),
  dateMs: argument.wholeNumber(0),
  bytes: (bytes) => (bytes instanceof Uint8Array ? "" : "bytes"),
});

export function isPart(value: unknown): value is PartCommand {
  return (value as Partial<PartCommand> | null | undefined)?.sqlite === 3 && PART_RULE(value) === "";
}

export function splitCall(command: SqlCommand): Entries<SqlCommand | LargeCall> {
  if (!exceedsEntry(command)) return { parts: [], last: command };
  const body = new RecordWriter();
  body.add(command.sql);
  requireWithinLimit(body);
  return split({ ...command, sqlite: 3 as const, sql: [] }, body);
}

export function split<Last>(last: Last, { chunks }: RecordWriter): Entries<Last & { readonly parts: Upload }> {
  const id = randomUUID();
  return {
    parts: chunks.map((bytes, part) => ({ sqlite: 3, upload: id, part, bytes })),
    last: { ...last, parts: { id, count: chunks.length } },
  };
}

/** Sends one part at a time, so that renewals of the lock and the cluster's other writes do not queue behind all of them. */
export async function sendParts(
  parts: Entries<unknown>["parts"],
  send: (part: PartCommand) => Promise<SqlCommandResult>,
): Promise<void> {
  for (const part of parts) {
    try {
      requireResults(await send({ ...part, dateMs: Date.now() }));
    } catch (error) {
      if (!(error instanceof QuorateError) || error.outcome === "not-applied") throw error;
      // The replica has got the part within a snapshot. If it was refused, so is the next entry.
      if (error.code === "RESULT_LOST") continue;
      const message = `The transaction is not committed, because the upload of its statements has failed: ${error.message}`;
      throw new QuorateError(error.code, message, { outcome: "not-applied", detail: error.detail, cause: error });
    }
  }
}

export function exceedsEntry(command: object): boolean {
  try {
    encodeCbor(command, ENTRY_BYTES_MAX);
    return false;
  } catch (error) {
    // The append reports a value that cannot be encoded.
    return error instanceof SizeExceeded;
  }
}

export function requireWithinLimit(body: RecordWriter): void {
  if (body.byteLength <= BODY_BYTES_MAX) return;
  const message = `The statements and values of a transaction may have ${BODY_BYTES_MAX >> 20} MiB, and this one has more. Nothing of it is committed. Split it into several transactions.`;
  throw new QuorateError("TOO_LARGE", message, {
    outcome: "not-applied",
    detail: { bytesMax: BODY_BYTES_MAX, sqliteCode: RESULT.tooBig },
  });
}
