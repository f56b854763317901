import { checkInt, checkList, checkText, checkTuple } from "../check.ts";
import { corruptImage, recordViewRestore } from "../record-image.ts";
import { decodeDueMs, type TimedReducer, encodeDueMs } from "../reducer/timed-reducer.ts";
import type { Restore } from "../state-machine.ts";
import { cbor, decodeCbor, encodePreparedAsView } from "../value/cbor.ts";
import { prepareValue } from "../value/prepare.ts";
import { KEY_LENGTH_MAX } from "./definition.ts";
import { type FrozenKeyStates, KeyStates } from "./key-states.ts";

/**
 * The first record of each key: the key, the version of its state, the log time at which its timer
 * fires, and its sessions.
 */
const keyCodec = cbor(
  checkTuple(
    checkText(KEY_LENGTH_MAX),
    checkInt(1, Number.MAX_SAFE_INTEGER),
    (value) => encodeDueMs(decodeDueMs(value)),
    checkList(checkInt(1, Number.MAX_SAFE_INTEGER), Infinity),
  ),
);
const countCodec = cbor(checkInt(0, Number.MAX_SAFE_INTEGER));

/**
 * Yields the records of an image. The first two are the number of keys and the initial state. Then
 * each key has two records, in key order: the key with its version, due time and sessions, and then
 * its state.
 */
export function* keyStateRecords<State>(
  reducer: Pick<TimedReducer<State, never, never, never, never>, "prepare">,
  initial: State,
  states: FrozenKeyStates<State>,
): Generator<Uint8Array> {
  yield countCodec.encode(states.size);
  yield encodePreparedAsView(reducer.prepare(initial));
  for (const { key, version, dueMs, sessions, state } of states.values()) {
    // `prepareValue` is slow for arrays. Only the due time needs it, because cbor-x writes −0 as 0.
    yield encodePreparedAsView([key, version, prepareValue(encodeDueMs(dueMs), Infinity), sessions]);
    yield encodePreparedAsView(reducer.prepare(state));
  }
}

/**
 * Returns a reader for an image. At the end of the image, the reader passes the content to `make`,
 * which builds the machine.
 */
export function restoreKeyStates<State, M>(make: (states: KeyStates<State>, initial: State) => M): Restore<M> {
  const states = new KeyStates<State>();
  let keysLeft = -1;
  let initial: { readonly state: State } | null = null;
  let pendingKey: ReturnType<typeof keyCodec.decode> | null = null;
  return recordViewRestore(
    (bytes) => {
      if (keysLeft < 0) keysLeft = countCodec.decode(bytes);
      else if (initial === null) initial = { state: decodeCbor(bytes) as State };
      else if (pendingKey === null) pendingKey = keyCodec.decode(bytes);
      else {
        const [key, version, dueMs, sessions] = pendingKey;
        pendingKey = null;
        states.set(key, { key, version, dueMs: decodeDueMs(dueMs), sessions, state: decodeCbor(bytes) as State });
        keysLeft -= 1;
      }
    },
    () => {
      if (keysLeft !== 0 || initial === null) throw corruptImage("it has fewer keys than it says, or more");
      return make(states, initial.state);
    },
  );
}
