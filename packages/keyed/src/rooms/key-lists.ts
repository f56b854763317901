import { Knob } from "@quorate/base";
import type { KeyedOutdatedAnswer, KeyedOutdatedQuery, StoppedTimersAnswer, StoppedTimersQuery } from "./definition.ts";
import type { KeyStates } from "./key-states.ts";
import type { StoredKey } from "./stored-key.ts";
import { countKeysBelow } from "./upgrade-proofs.ts";
import { RESULT_VERSION } from "./hidden-rows.ts";

/** These keep one query short, and the command that converts its keys. */
const SCANNED_KEYS_MAX = 20_000;
const OUTDATED_BYTES_MAX = /* @__PURE__ */ new Knob("rooms.outdatedBytesMax", 256 << 10);

export function listOutdatedKeys<State>(
  states: KeyStates<State>,
  version: number,
  { after, limit }: KeyedOutdatedQuery,
): KeyedOutdatedAnswer {
  const counts = [...states.versions].filter(([each]) => each !== RESULT_VERSION).sort(([one], [other]) => one - other);
  const keys: string[] = [];
  let next = after;
  let scanned = 0;
  let bytes = 0;
  const scannedMax = Math.min(SCANNED_KEYS_MAX, states.rows.pageRowsMax);
  for (const stored of countKeysBelow(states, version) === 0 ? [] : states.after(after)) {
    if (keys.length === limit || bytes > OUTDATED_BYTES_MAX.value || scanned++ === scannedMax)
      return { kind: "outdated", version, counts, keys, next };
    next = stored.key;
    if (stored.version === version) continue;
    keys.push(stored.key);
    bytes += states.cells.sizeOf(stored);
  }
  return { kind: "outdated", version, counts, keys, next: null };
}

/** `isStopped` decodes a state and runs code of the reducer, so `limit` counts all keys that are visited. */
export function listStoppedTimers<State>(
  states: KeyStates<State>,
  isStopped: (stored: StoredKey<State>) => boolean,
  { after, limit }: StoppedTimersQuery,
): StoppedTimersAnswer {
  const keys: string[] = [];
  let next = after;
  let scanned = 0;
  let bytes = 0;
  const scannedMax = Math.min(limit, states.rows.pageRowsMax);
  for (const stored of states.after(after)) {
    if (bytes > OUTDATED_BYTES_MAX.value || scanned++ === scannedMax) return { kind: "stopped", keys, next };
    next = stored.key;
    bytes += states.cells.sizeOf(stored);
    if (!isStopped(stored)) continue;
    keys.push(stored.key);
    states.noteStopped(stored.key);
  }
  return { kind: "stopped", keys, next: null };
}
