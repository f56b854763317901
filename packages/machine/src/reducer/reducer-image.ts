/**
 * The image of a reducer has these records:
 *
 * 1. the state, in which each `PersistentMap` is empty
 * 2. the due time of its timer
 * 3. for each map, in the order of the first record: its pages, and then an empty record
 *
 * A page is encoded only when it is read, and decoded when it arrives. So the size of a map never holds the event loop.
 */
import {
  type AnyMap,
  contentsOf,
  decodeCbor,
  encodeCbor,
  MapContents,
  mapOf,
  type ReviveMap,
  tagAsMap,
} from "@quorate/base";
import { corruptImage, recordImage, recordRestore } from "../contract/record-image.ts";
import type { Image, Restore } from "../contract/state-machine.ts";
import { decodeDueMs, encodeDueMs, type TimedState } from "./timed-states.ts";
import { decodeSealed } from "../state/state-codec.ts";
import { encodeState } from "../state/state-rules.ts";

const EMPTY: Uint8Array = /* @__PURE__ */ new Uint8Array(0);

/** The state is immutable, so later steps cannot change the image. */
export function reducerImage(timed: TimedState<unknown>): Image {
  return recordImage(encodeRecords(timed));
}

function* encodeRecords({ state, dueMs }: TimedState<unknown>): Generator<Uint8Array, void> {
  const maps: AnyMap[] = [];
  const outline = encodeState(state, (map) => {
    maps.push(map);
    return tagAsMap(EMPTY);
  });
  yield new Uint8Array(outline);
  yield encodeCbor(encodeDueMs(dueMs));
  for (const map of maps) {
    yield* contentsOf(map).writePages();
    yield EMPTY;
  }
}

export function restoreReducer<State, Restored>(
  decode: (outline: Uint8Array, reviveMap: ReviveMap) => State,
  finish: (timed: TimedState<State>) => Restored,
): Restore<Restored> {
  const head: Uint8Array[] = [];
  const maps: AnyMap[] = [];
  let unfinished = new MapContents();
  const read = (record: Uint8Array): void => {
    if (head.length < 2) head.push(record);
    else if (record.length > 0) unfinished.appendPages(record);
    else {
      maps.push(mapOf(unfinished));
      unfinished = new MapContents();
    }
  };
  return recordRestore(read, () => {
    const [outline, dueMs] = head;
    if (outline === undefined || dueMs === undefined) throw corruptImage("it lacks the state or its timer");
    let used = 0;
    const state = decode(outline, () => {
      if (used === maps.length) throw corruptImage("it lacks entries of a map");
      return maps[used++]!;
    });
    if (used < maps.length || unfinished.size > 0) throw corruptImage("it has entries that belong to no map");
    return finish({ state, dueMs: decodeDueMs(decodeCbor(dueMs)) });
  });
}

/** Reads an image without the code of its reducer. */
export function restoreTimedState(): Restore<TimedState<unknown>> {
  return restoreReducer(decodeSealed, (timed) => timed);
}

/** Like `restoreTimedState`, in one step. */
export function decodeReducerImage(image: Uint8Array): TimedState<unknown> {
  const restore = restoreTimedState();
  restore.push(image);
  return restore.end();
}
