import { crc32c, QuorateError } from "@quorate/base";
import type { Composite } from "@quorate/machine";

const CHUNK_BYTES = 16 << 10;

export interface StateChecksum {
  /** Null if the state is too large, or if the machine cannot encode it. */
  readonly checksum: number | null;
  /** How much was read; Infinity if the machine cannot encode its state. */
  readonly bytes: number;
}

/** Reads the state of one machine within this call, unlike an `Audit`. Gives up once it has read more than `bytesMax`. */
export function checksumState(composite: Composite, machine: string, bytesMax: number): StateChecksum {
  const [frozen] = composite.freezeMachines?.(false, machine) ?? [];
  if (frozen === undefined) return { checksum: null, bytes: Infinity };
  const { image, sums } = frozen;
  try {
    let bytes = sums?.read(bytesMax + 1) ?? 0;
    let checksum = crc32c(sums?.totals ?? new Uint8Array(0));
    while (bytes <= bytesMax) {
      const chunk = image.next(CHUNK_BYTES);
      if (chunk === null) return { checksum: checksum >>> 0, bytes };
      checksum = crc32c(chunk, checksum);
      bytes += chunk.length;
    }
    return { checksum: null, bytes };
  } catch (thrown) {
    // The composite has reported the fault.
    if (!(thrown instanceof QuorateError)) throw thrown;
    return { checksum: null, bytes: Infinity };
  } finally {
    image.release();
    sums?.release();
  }
}
