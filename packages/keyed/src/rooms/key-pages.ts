import { compareKeys, Knob } from "@quorate/base";
import { isOneKey, positionOf, roomOfRoutingKey, routingKeyOfRoom, spanOfKey, spanOfPositions } from "@quorate/ranges";
import type { OwnedRanges } from "@quorate/machine";
import type { KeyedPageQuery } from "./definition.ts";
import type { KeyStates } from "./key-states.ts";
import type { StoredKey } from "./stored-key.ts";

/** These keep one query short. */
const SCANNED_KEYS_MAX = /* @__PURE__ */ new Knob("rooms.scannedKeysMax", 20_000);
const PAGE_BYTES_MAX = /* @__PURE__ */ new Knob("rooms.pageBytesMax", 512 << 10);

export interface RoomPage<State> {
  readonly rooms: readonly StoredKey<State>[];
  /** The `after` of the next page; null if this is the last one. */
  readonly next: string | null;
}

/** Returns a linearizable page: it ends before the first reserved room, or has this room alone. */
export function readPage<State>(
  machine: string,
  states: KeyStates<State>,
  ranges: OwnedRanges | null,
  query: Omit<KeyedPageQuery<unknown>, "kind">,
): RoomPage<State> {
  const { positions, prefix, after, limit, content } = query;
  const reserved = ranges === null ? undefined : findFirstReserved(machine, ranges, query);
  const rooms: StoredKey<State>[] = [];
  let next = after;
  let bytes = 0;
  let scanned = 0;
  const scannedMax = Math.min(SCANNED_KEYS_MAX.value, states.rows.pageRowsMax);
  for (const stored of prefix > after ? states.from(prefix) : states.after(after)) {
    const { key } = stored;
    if (!key.startsWith(prefix) || (reserved !== undefined && key >= reserved)) break;
    if (rooms.length === limit || bytes > PAGE_BYTES_MAX.value || scanned++ === scannedMax) return { rooms, next };
    next = key;
    const position = positionOf(key);
    if (!positions.some(([from, end]) => from <= position && position < end)) continue;
    rooms.push(stored);
    if (content !== "keys") bytes += states.cells.sizeOf(stored);
  }
  if (reserved === undefined) return { rooms, next: null };
  if (rooms.length > 0) return { rooms, next };
  ranges!.requireReadable(machine, spanOfKey(routingKeyOfRoom(reserved)));
  const stored = states.get(reserved);
  return { rooms: stored === undefined ? [] : [stored], next: reserved };
}

function findFirstReserved(
  machine: string,
  ranges: OwnedRanges,
  { positions, prefix, after }: Omit<KeyedPageQuery<unknown>, "kind">,
): string | undefined {
  const keys: string[] = [];
  for (const [from, end] of positions) {
    for (const span of ranges.listBlocked(machine, spanOfPositions({ from, end }))) {
      // The rooms of a moving slice may be anywhere in the order of keys, so the page waits.
      if (isOneKey(span)) keys.push(roomOfRoutingKey(span.from));
      else ranges.requireReadable(machine, span);
    }
  }
  return keys.filter((key) => key > after && key.startsWith(prefix)).sort(compareKeys)[0];
}
