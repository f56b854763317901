import { Knob } from "@quorate/base";
import { POSITIONS } from "@quorate/ranges";
import type { OwnedRanges } from "../../contract/shardable.ts";
import { readPage } from "./key-pages.ts";
import type { KeyedListQuery, KeyedOutdatedAnswer, KeyedOutdatedQuery } from "./definition.ts";
import type { KeyStates } from "./key-states.ts";
import { countKeysBelow } from "./upgrade-proofs.ts";

/** These keep one query short, and the command that converts its keys. */
const SCANNED_KEYS_MAX = 20_000;
const OUTDATED_BYTES_MAX = new Knob("rooms.outdatedBytesMax", 256 << 10);

/** Answers the clients of releases that know no moves. For them, an empty page is the last one. */
export function listKeys<State>(
  machine: string,
  states: KeyStates<State>,
  ranges: OwnedRanges | null,
  { after, limit }: KeyedListQuery,
): { readonly kind: "list"; readonly keys: readonly string[]; readonly more: boolean } {
  const positions = ranges?.unmovedPositions(machine) ?? [[0, POSITIONS] as const];
  for (let cursor = after; ;) {
    const { rooms, next } = readPage(machine, states, ranges, {
      positions,
      prefix: "",
      after: cursor,
      limit,
      content: "keys",
    });
    if (rooms.length > 0 || next === null)
      return { kind: "list", keys: rooms.map(({ key }) => key), more: next !== null };
    cursor = next;
  }
}

export function listOutdatedKeys<State>(
  states: KeyStates<State>,
  version: number,
  { after, limit }: KeyedOutdatedQuery,
): KeyedOutdatedAnswer {
  const counts = [...states.versions].sort(([one], [other]) => one - other);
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
