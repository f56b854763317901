import {
  cbor,
  checkInt,
  checkList,
  checkNullable,
  checkTuple,
  concatenate,
  encodePreparedAsView,
  expectList,
} from "@quorate/base";
import { corruptImage, type Image, recordImage, recordViewRestore, type Restore } from "@quorate/machine";
import { decodeKeyHead, encodeKeyHead, type KeyHead } from "./key-head.ts";
import type { KeyStates } from "./key-states.ts";
import { checkOpenUploads, type OpenUpload } from "./room-uploads.ts";
import type { FrozenKeyStates } from "./state-cells.ts";
import { checkUpgradeProofs, type UpgradeProof } from "./upgrade-proofs.ts";

/**
 * An image is a list of records:
 *
 * - the number of keys; or, if there are proofs (from log version 3 on), this number and the proofs;
 *   or, if there are open uploads (from log version 4 on), these two and the uploads
 * - the initial state
 * - for each key, in key order: its head, then its state
 *
 * If the rows are apart (from log version 5 on), only the keys with sessions are listed. The first record
 * then has a fourth item: the number of all keys in each version.
 */

const checkCount = checkInt(0, Number.MAX_SAFE_INTEGER);
const checkHead = checkTuple(
  checkCount,
  checkUpgradeProofs,
  checkOpenUploads,
  checkNullable(checkList(checkTuple(checkCount, checkCount), Infinity)),
);
const headCodec = cbor((value) => {
  const [count, proofs = [], uploads = [], versions = null] =
    typeof value === "number" ? [value] : expectList(value, 4);
  return checkHead([count, proofs, uploads, versions]);
});

/** What an image has besides the keys. */
export interface KeyedHead {
  /** The encoded state of every key that is not stored. */
  readonly initial: Uint8Array;
  readonly proofs: readonly UpgradeProof[];
  readonly uploads: readonly OpenUpload[];
}

export function keyedImage<State>(head: KeyedHead, states: FrozenKeyStates<State>): Image {
  return recordImage(imageRecords(head, states), () => states.release());
}

export function keyedImageWithoutRows<State>({ initial, proofs, uploads }: KeyedHead, all: KeyStates<State>): Image {
  const versions = [...all.versions].sort(([one], [other]) => one - other);
  const pinned = all.pinned.clone();
  const states = pinned.size === 0 ? null : all.cells.freeze();
  function* records(): Generator<Uint8Array> {
    yield encodePreparedAsView([pinned.size, proofs, uploads, versions]);
    yield initial;
    for (const key of pinned.keys()) {
      const stored = states!.get(key)!;
      yield encodeKeyHead(stored);
      yield states!.bytesOf(stored);
    }
  }
  return recordImage(records(), () => states?.release());
}

function* imageRecords<State>(
  { initial, proofs, uploads }: KeyedHead,
  states: FrozenKeyStates<State>,
): Generator<Uint8Array> {
  if (uploads.length > 0) yield encodePreparedAsView([states.size, proofs, uploads]);
  else yield encodePreparedAsView(proofs.length === 0 ? states.size : [states.size, proofs]);
  yield initial;
  for (const stored of states.keys()) {
    yield encodeKeyHead(stored);
    yield states.bytesOf(stored);
  }
}

/** Yields the two records of each key as one. Releases `states` at the end, or when `return` is called. */
export function keyedParts<State>(states: FrozenKeyStates<State>): IterableIterator<readonly [string, Uint8Array]> {
  const keys = states.keys();
  // A generator would not notice a `return` before its first `next`.
  const parts: Required<Omit<IterableIterator<readonly [string, Uint8Array]>, "throw">> = {
    [Symbol.iterator]: () => parts,
    next() {
      const { done, value } = keys.next();
      if (done === true) return parts.return();
      return { value: [value.key, concatenate([encodeKeyHead(value), states.bytesOf(value)])] };
    },
    return() {
      states.release();
      return { done: true, value: undefined };
    },
  };
  return parts;
}

/** Returns a reader that adds the keys of an image to `states`, and at the end calls `make`. */
export function restoreKeyStates<State, M>(states: KeyStates<State>, make: (head: KeyedHead) => M): Restore<M> {
  let keysLeft = -1;
  let proofs: readonly UpgradeProof[] = [];
  let uploads: readonly OpenUpload[] = [];
  let versions: readonly (readonly [version: number, count: number])[] | null = null;
  let initial: Uint8Array | null = null;
  let keyHead: KeyHead | null = null;
  let lastKey = "";
  return recordViewRestore(
    (bytes) => {
      if (keysLeft < 0) [keysLeft, proofs, uploads, versions] = headCodec.decode(bytes);
      else if (initial === null) initial = bytes.slice();
      else if (keyHead === null) keyHead = decodeKeyHead(bytes);
      else {
        const { key } = keyHead;
        if (key <= lastKey || keysLeft === 0) throw corruptImage("its keys are out of order, or more than it says");
        if (versions === null) states.restore(key, keyHead, bytes);
        else states.restorePinned(key, keyHead, bytes);
        keyHead = null;
        lastKey = key;
        keysLeft -= 1;
      }
    },
    () => {
      if (keysLeft !== 0 || initial === null) throw corruptImage("it has fewer keys than it says");
      for (const [version, count] of versions ?? []) {
        states.versions.set(version, count);
        states.size += count;
      }
      return make({ initial, proofs, uploads });
    },
  );
}
