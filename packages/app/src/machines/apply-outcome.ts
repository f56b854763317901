/** Checks an outcome against its room, and applies it. It runs no code of the application. */
import { crc32c } from "@quorate/base";
import type { LeaderView } from "@quorate/keyed";
import { type CallRoom, notReady, repeatRefusal, STALE } from "@quorate/machine";
import {
  applyChange,
  baseOf,
  type Outcome,
  outcomeCodec,
  type Setting,
  type StampedRoom,
  type UploadedOutcome,
} from "../outcomes/outcome.ts";

/** A result that the runner has encoded; null if it was too large. */
export class EncodedResult {
  readonly bytes: Uint8Array | null;

  constructor(bytes: Uint8Array | null) {
    this.bytes = bytes;
  }
}

const utf8Decoder = new TextDecoder();

export function joinUploaded({ id, checksum }: UploadedOutcome, { uploads }: LeaderView): Outcome {
  const bytes = uploads.joinOutcome(id);
  if (bytes.length === 0 || crc32c(bytes) >>> 0 !== checksum) throw STALE;
  return outcomeCodec.decode(bytes) as Outcome;
}

/** @param inForce - that of the log. */
export function applyOutcome(
  stored: StampedRoom | null,
  { base, deploy, dateMs, ending, value, change, effects }: Outcome,
  inForce: Setting,
  room: CallRoom,
): readonly [next: StampedRoom | null | undefined, result: EncodedResult] {
  if (base !== null && base !== baseOf(stored)) throw STALE;
  if (deploy !== inForce.deploy) throw STALE;
  if (dateMs > (inForce.dateMs ?? 0)) throw STALE;
  if (ending === "refusal") repeatRefusal(utf8Decoder.decode(value));
  if (ending === "not-ready") notReady(utf8Decoder.decode(value));
  if (ending === "fault") throw new Error(utf8Decoder.decode(value));
  for (const effect of effects) room.forward(...effect);
  const result = new EncodedResult(ending === "too-large" ? null : value);
  return [change === null ? stored : applyChange(stored, change), result];
}
