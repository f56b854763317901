import type { Image } from "@quorate/machine";
import { must } from "@quorate/paxos";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { Writes } from "./file-reads.ts";
import { encodeImage } from "./image-chunks.ts";
import type { Part } from "./part.ts";
import { type PartContent, writePart } from "./write-part.ts";

/** Generates the file of a snapshot, and returns its parts. Without `rows`, it has format 1, and no parts. */
export function* encodeSnapshot(
  cluster: string,
  head: SnapshotHead,
  image: Image,
  rows: Omit<PartContent, "image"> | null,
  chunkBytes: number,
): Writes<readonly Part[]> {
  let isEmpty = true;
  const next = (bytesMax: number): Uint8Array | null => {
    const chunk = image.next(bytesMax);
    // An image that was released too early may simply end. Its file would pass all checksums, and replace the log.
    must(chunk !== null || !isEmpty, "an image is not empty");
    isEmpty = false;
    return chunk;
  };
  const checked = { next, release: (): void => image.release() };
  if (rows !== null) return [yield* writePart(cluster, head, { ...rows, image: checked }, chunkBytes)];
  yield* encodeImage(cluster, head, checked, chunkBytes);
  return [];
}
