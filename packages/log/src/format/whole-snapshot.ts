import { QuorateError } from "@quorate/base";
import { follows } from "./part.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { type FileRead, runReadsNow } from "./file-reads.ts";
import { previousSlotOf, readOutline, readWhole, type SnapshotFile } from "./read-snapshot.ts";
import { snapshotPath } from "./snapshot-format.ts";

/**
 * Returns the header of a complete snapshot file; `null` if the file is damaged, incomplete, or not
 * named like its content. For tests and tools that have already read the whole file.
 *
 * @param path - path of the file, relative to the data folder.
 * @param bytes - content of the whole file.
 * @param push - gets the state of the machines in chunks, in order. The chunks may be views of
 * `bytes`. Discard them if the result is `null`.
 * @param contentOf - returns the content of an older file on which this one builds; null if it is missing.
 */
export function checkWholeSnapshot(
  cluster: string,
  path: string,
  bytes: Uint8Array,
  push: ((chunk: Uint8Array) => void) | null = null,
  contentOf: (path: string) => Uint8Array | null = () => null,
): SnapshotHead | null {
  const contents = new Map<string, Uint8Array>();
  const read = (each: FileRead): Uint8Array =>
    contents.get(each.path)!.subarray(each.position, each.position + each.bytes);
  const files: SnapshotFile[] = [];
  try {
    for (let next = path, content: Uint8Array | null = bytes; content !== null; content = contentOf(next)) {
      contents.set(next, content);
      const file = runReadsNow(readOutline(next, content.length, cluster), read);
      const newer = files.at(-1)?.parts.at(-1);
      if (next !== snapshotPath(file.head.group, file.head.slot)) return null;
      if (newer !== undefined && (file.parts.length === 0 || !follows(newer, file.parts[0]!))) return null;
      files.push(file);
      if (previousSlotOf(file) === 0) break;
      next = snapshotPath(file.head.group, previousSlotOf(file));
    }
    runReadsNow(readWhole(files, cluster, push), read);
  } catch (thrown) {
    if (thrown instanceof QuorateError) return null;
    throw thrown;
  }
  return files[0]!.head;
}
