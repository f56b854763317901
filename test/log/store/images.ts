import type { Image } from "@quorate/machine";
import type { SnapshotHead } from "../../../packages/log/src/wal/group-log.ts";
import { snapshotParts } from "../../../packages/log/src/store/snapshot-file.ts";
import type { SnapshotLimits } from "../../../packages/log/src/store/limits.ts";
import { CLUSTER, FORMED } from "../wal/logs.ts";

export const LIMITS: SnapshotLimits = {
  chunkBytes: 1_000,
  sendBytesPerSecond: 1e6,
  sendQueuedBytesMax: 4_000,
  retryMs: 100,
  giveUpMs: 1_000,
};

export function head(slot: number, group = 1): SnapshotHead {
  return {
    group,
    slot,
    membership: { ...FORMED, slot: Math.min(slot, 3), floor: 1_025 },
    orderState: { origin: 2_050, tookEffect: true },
    revision: slot * 10,
    digest: 0xfedcba98,
  };
}

/** An image of `bytes` bytes whose content depends on the slot. Records whether it was released. */
export class TextImage implements Image {
  released = false;
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(slot: number, bytes: number) {
    this.#bytes = imageBytes(slot, bytes);
  }

  next(bytesMax: number): Uint8Array | null {
    if (this.released) throw new Error("the image was released");
    if (this.#at === this.#bytes.length) return null;
    const chunk = this.#bytes.slice(this.#at, this.#at + bytesMax);
    this.#at += chunk.length;
    return chunk;
  }

  release(): void {
    this.released = true;
  }
}

export function imageBytes(slot: number, bytes: number): Uint8Array {
  return Uint8Array.from({ length: bytes }, (_, index) => (index * 7 + slot) % 256);
}

/** Returns the file of a snapshot whose image has `bytes` bytes. */
export function fileOf(slot: number, bytes: number, group = 1): Uint8Array {
  const parts = snapshotParts(CLUSTER, head(slot, group), new TextImage(slot, bytes), LIMITS.chunkBytes);
  return new Uint8Array(Buffer.concat([...parts].flat()));
}
