import { crc32c } from "@quorate/base";
import type { IdleTime } from "../replica/context/log-clock.ts";

export const IDLE_TIMES_FILE = "idle-times";
const FORMAT_VERSION = 1;
const HEAD_BYTES = 8;
const RECORD_BYTES = 32;

/** See "Idle times" in FORMAT.md. */
export function encodeIdleTimes(times: readonly IdleTime[]): Uint8Array {
  const bytes = new Uint8Array(HEAD_BYTES + times.length * RECORD_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(4, FORMAT_VERSION, true);
  times
    .flatMap(({ group, revision, batchMs, reachedMs }) => [group, revision, batchMs, reachedMs])
    .forEach((value, index) => view.setFloat64(HEAD_BYTES + index * 8, value, true));
  view.setUint32(0, crc32c(bytes.subarray(4)), true);
  return bytes;
}

/** Returns null if the file is damaged or has another format. */
export function decodeIdleTimes(bytes: Uint8Array): readonly IdleTime[] | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const isValid =
    bytes.length % RECORD_BYTES === HEAD_BYTES &&
    view.getUint32(0, true) === crc32c(bytes.subarray(4)) >>> 0 &&
    view.getUint32(4, true) === FORMAT_VERSION;
  if (!isValid) return null;
  const times: IdleTime[] = [];
  for (let at = HEAD_BYTES; at < bytes.length; at += RECORD_BYTES) {
    const field = (index: number): number => view.getFloat64(at + index * 8, true);
    times.push({ group: field(0), revision: field(1), batchMs: field(2), reachedMs: field(3) });
  }
  return times;
}
