/** Checks a run record against its room, and applies it. It runs no code of the application. */
import { crc32c } from "@quorate/base";
import type { LeaderView } from "@quorate/keyed";
import { type CallRoom, notReady, repeatRefusal, OUTDATED } from "@quorate/machine";
import {
  applyChange,
  baseOf,
  type RunRecord,
  runRecordCodec,
  type Setting,
  type StampedRoom,
  type UploadedRunRecord,
} from "../run-records/run-record.ts";

/** A result that the runner has encoded; null if it was too large. */
export class EncodedResult {
  readonly bytes: Uint8Array | null;

  constructor(bytes: Uint8Array | null) {
    this.bytes = bytes;
  }
}

const utf8Decoder = new TextDecoder();

export function joinUploaded({ id, checksum }: UploadedRunRecord, { uploads }: LeaderView): RunRecord {
  const bytes = uploads.joinRunRecord(id);
  if (bytes.length === 0 || crc32c(bytes) >>> 0 !== checksum) throw OUTDATED;
  return runRecordCodec.decode(bytes) as RunRecord;
}

/** @param inForce - that of the log. */
export function applyRunRecord(
  stored: StampedRoom | null,
  { base, deploy, dateMs, ending, value, change, effects }: RunRecord,
  inForce: Setting,
  room: CallRoom,
): readonly [next: StampedRoom | null | undefined, result: EncodedResult] {
  if (base !== null && base !== baseOf(stored)) throw OUTDATED;
  if (deploy !== inForce.deploy) throw OUTDATED;
  if (dateMs > (inForce.dateMs ?? 0)) throw OUTDATED;
  if (ending === "refusal") repeatRefusal(utf8Decoder.decode(value));
  if (ending === "not-ready") notReady(utf8Decoder.decode(value));
  if (ending === "fault") throw new Error(utf8Decoder.decode(value));
  for (const effect of effects) room.forward(...effect);
  const result = new EncodedResult(ending === "too-large" ? null : value);
  return [change === null ? stored : applyChange(stored, change), result];
}
