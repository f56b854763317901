import { checkInt, checkList, checkText, checkTuple, expectList } from "../check.ts";
import { concatenate } from "../concatenate.ts";
import { corruptImage, recordImage, recordViewRestore } from "../record-image.ts";
import { decodeDueMs, encodeDueMs } from "../reducer/timed-reducer.ts";
import type { Image, Restore } from "../state-machine.ts";
import { cbor, encodePreparedAsView } from "../value/cbor.ts";
import { prepareValue } from "../value/prepare.ts";
import { KEY_LENGTH_MAX } from "./definition.ts";
import type { KeyStates } from "./key-states.ts";
import { checkClockOffset, checkEnded, createExtrasPool } from "./room-extras.ts";
import type { FrozenKeyStates } from "./state-cells.ts";
import { NO_SESSIONS, type StoredKey } from "./stored-key.ts";
import { checkUpgradeProofs, type UpgradeProof } from "./upgrade-proofs.ts";

/**
 * An image is a list of records:
 *
 * - the number of keys; or, if there are proofs (from log version 3 on), this number and the proofs
 * - the initial state
 * - for each key, in key order: its head, then its state
 */

/**
 * The key, the version of its state, the time at which its timer fires, and its sessions. From log
 * version 3 on, its revision may follow, and then its clock offset and its ended sessions.
 */
const checkKeyHead = checkTuple(
  checkText(KEY_LENGTH_MAX),
  checkInt(1, Number.MAX_SAFE_INTEGER),
  decodeDueMs,
  checkList(checkInt(1, Number.MAX_SAFE_INTEGER), Infinity),
  checkInt(0, Number.MAX_SAFE_INTEGER),
  checkClockOffset,
  checkEnded,
);
const keyHeadCodec = cbor((value) => {
  const [key, version, dueMs, sessions, revision = 0, offsetMs = null, ended = []] = expectList(value, 7);
  return checkKeyHead([key, version, dueMs, sessions, revision, offsetMs, ended]);
});
const checkCount = checkInt(0, Number.MAX_SAFE_INTEGER);
const checkHead = checkTuple(checkCount, checkUpgradeProofs);
const headCodec = cbor((value) => checkHead(typeof value === "number" ? [value, []] : value));

/** What an image has besides the keys. */
export interface KeyedHead {
  /** The encoded state of every key that is not stored. */
  readonly initial: Uint8Array;
  readonly proofs: readonly UpgradeProof[];
}

export function keyedImage<State>(head: KeyedHead, states: FrozenKeyStates<State>): Image {
  return recordImage(imageRecords(head, states), () => states.release());
}

function* imageRecords<State>({ initial, proofs }: KeyedHead, states: FrozenKeyStates<State>): Generator<Uint8Array> {
  yield encodePreparedAsView(proofs.length === 0 ? states.size : [states.size, proofs]);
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

function encodeKeyHead<State>({ key, version, dueMs, sessions, revision, extras }: StoredKey<State>): Uint8Array {
  // `prepareValue` is slow for arrays. Only the due time needs it, because cbor-x writes −0 as 0.
  const head = [key, version, dueMs === 0 ? prepareValue(dueMs) : encodeDueMs(dueMs), sessions];
  if (extras.clockOffsetMs !== null || extras.ended.length > 0) head.push(revision, extras.clockOffsetMs, extras.ended);
  else if (revision > 0) head.push(revision);
  return encodePreparedAsView(head);
}

/** Returns a reader that adds the keys of an image to `states`, and at the end calls `make`. */
export function restoreKeyStates<State, M>(states: KeyStates<State>, make: (head: KeyedHead) => M): Restore<M> {
  let keysLeft = -1;
  let proofs: readonly UpgradeProof[] = [];
  let initial: Uint8Array | null = null;
  let keyHead: ReturnType<typeof keyHeadCodec.decode> | null = null;
  let lastKey = "";
  const extrasOf = createExtrasPool();
  return recordViewRestore(
    (bytes) => {
      if (keysLeft < 0) [keysLeft, proofs] = headCodec.decode(bytes);
      else if (initial === null) initial = bytes.slice();
      else if (keyHead === null) keyHead = keyHeadCodec.decode(bytes);
      else {
        const [key, version, dueMs, sessions, revision, offsetMs, ended] = keyHead;
        if (key <= lastKey || keysLeft === 0) throw corruptImage("its keys are out of order, or more than it says");
        states.restore(
          key,
          {
            version,
            dueMs,
            sessions: sessions.length === 0 ? NO_SESSIONS : sessions,
            revision,
            extras: extrasOf(offsetMs, ended),
          },
          bytes,
        );
        keyHead = null;
        lastKey = key;
        keysLeft -= 1;
      }
    },
    () => {
      if (keysLeft !== 0 || initial === null) throw corruptImage("it has fewer keys than it says");
      return make({ initial, proofs });
    },
  );
}
