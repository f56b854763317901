/** The row of a room: the length of its head (u32, little-endian), the head with an empty key, and the state. */
import type { RowMemory } from "@quorate/machine";
import { decodeKeyHead, encodeKeyHead } from "./key-head.ts";
import type { StateCells } from "./state-cells.ts";
import type { KeyFacts, StoredKey } from "./stored-key.ts";

const LENGTH_BYTES = 4;
/** The key of an idle room, and its entry in the map. */
const KEY_BYTES = 90;
/** The facts of a room in the arena, beyond those in its row. */
const RECORD_BYTES = 40;
/** Most rows are encoded in this buffer. */
const smallRow = new Uint8Array(16 << 10);

export function decodeRoomRow(row: Uint8Array): [facts: KeyFacts, state: Uint8Array] {
  const stateFrom = LENGTH_BYTES + (row[0]! | (row[1]! << 8) | (row[2]! << 16) | (row[3]! << 24));
  return [decodeKeyHead(row.subarray(LENGTH_BYTES, stateFrom)), row.subarray(stateFrom)];
}

export function roomMemoryOf<State>(
  cells: StateCells<State>,
  isHeld: (key: string) => boolean,
  copyKey: (key: string) => string,
): RowMemory {
  return {
    bytes: () => cells.bytes + cells.size * KEY_BYTES,
    unusedBytes: () => cells.unusedBytes,
    overheadBytes: KEY_BYTES + RECORD_BYTES,
    keys: () => cells.entries,
    encode: (key) => encodeRow(cells.get(key), (stored) => cells.viewBytes(stored)),
    freeze() {
      const { names, keys, get, bytesOf, release } = cells.freeze();
      return {
        keys: names,
        encode: (key) => encodeRow(get(key), bytesOf),
        *rows() {
          for (const stored of keys()) yield [stored.key, encodeRow(stored, bytesOf)!];
        },
        release,
      };
    },
    load: (key, row) => cells.restore(copyKey(key), ...decodeRoomRow(row)),
    evict(key) {
      const stored = cells.get(key)!;
      if (stored.sessions.length > 0 || cells.isWatched(key) || isHeld(key) || cells.takeUse(stored)) return false;
      cells.delete(stored);
      return true;
    },
  };
}

function encodeRow<State>(
  stored: StoredKey<State> | undefined,
  viewState: (stored: StoredKey<State>) => Uint8Array,
): Uint8Array | undefined {
  if (stored === undefined) return undefined;
  const { version, dueMs, sessions, revision, extras } = stored;
  // The state may be encoded in the same buffer as the head.
  const head = new Uint8Array(encodeKeyHead({ key: "", version, dueMs, sessions, revision, extras }));
  const state = viewState(stored);
  const length = LENGTH_BYTES + head.length + state.length;
  const row = length <= smallRow.length ? smallRow.subarray(0, length) : new Uint8Array(length);
  for (let index = 0; index < LENGTH_BYTES; index++) row[index] = head.length >>> (8 * index);
  row.set(head, LENGTH_BYTES);
  row.set(state, LENGTH_BYTES + head.length);
  return row;
}
