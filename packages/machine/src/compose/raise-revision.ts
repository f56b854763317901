import { concatenate } from "@quorate/base";
import { emptyHeadRecord, machinesInHeadRecord, restoredHeadRecord } from "./composite-image.ts";
import { corruptImage, readWholeImage, recordImage } from "../contract/record-image.ts";

const LENGTH_BYTES = 4;

/**
 * Returns the image of a log's state machines with a higher revision. Only the head of the image
 * changes.
 *
 * Use it before restoring an old image, for instance a backup. Revisions identify sessions and
 * serve as fencing tokens, so they must never be reused.
 *
 * @param chunks - the image (the state of the machines as bytes) in chunks.
 * @param revision - must be above all revisions that were used since the image was made.
 *
 * @throws QuorateError `LOG_CORRUPT` for an image without a head, `LOG_NEWER` for one of a newer
 * format.
 */
export function raiseRevision(chunks: readonly Uint8Array[], revision: number): readonly Uint8Array[] {
  const { record, rest, chunksRead } = splitHead(chunks);
  const raised = restoredHeadRecord(record, revision);
  const length = new Uint8Array(LENGTH_BYTES);
  new DataView(length.buffer).setUint32(0, raised.length, true);
  return [concatenate([length, raised, rest]), ...chunks.slice(chunksRead)];
}

/** Returns the machines that a program needs to restore an image, with their versions. Throws like `raiseRevision`. */
export function machinesInImage(chunks: readonly Uint8Array[]): readonly (readonly [name: string, version: number])[] {
  return machinesInHeadRecord(splitHead(chunks).record);
}

/**
 * Returns the image of a log whose entries are all lost. Its first leader adds the machines, as to a new log.
 *
 * @param other - the image of another log of the same cluster.
 * @param needsRepair - whether the machines then learn of the loss, so that the group closes (rule 44).
 */
export function lostImage(other: readonly Uint8Array[], needsRepair: boolean): Uint8Array {
  return readWholeImage(recordImage([emptyHeadRecord(splitHead(other).record, needsRepair)].values()));
}

/** `rest` is what follows the head in the chunks that were read. */
function splitHead(chunks: readonly Uint8Array[]): { record: Uint8Array; rest: Uint8Array; chunksRead: number } {
  let beginning: Uint8Array = new Uint8Array(0);
  let chunksRead = 0;
  const headEnd = (): number =>
    beginning.length < LENGTH_BYTES ? LENGTH_BYTES : LENGTH_BYTES + new DataView(beginning.buffer).getUint32(0, true);
  while (beginning.length < LENGTH_BYTES || beginning.length < headEnd()) {
    const chunk = chunks[chunksRead];
    if (chunk === undefined) throw corruptImage("it ends inside its head");
    beginning = concatenate([beginning, chunk]);
    chunksRead += 1;
  }
  return { record: beginning.slice(LENGTH_BYTES, headEnd()), rest: beginning.subarray(headEnd()), chunksRead };
}
