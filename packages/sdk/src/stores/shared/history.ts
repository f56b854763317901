/**
 * Remembers the revisions of trimmed entries, so that a position can be checked after its entry is gone (log rule 15).
 *
 * A restore or a failover raises the revision by far more than the writes between two entries do. So the entries form
 * _eras_ without such a jump. A lost entry has the index of a later era, but a revision of an earlier one.
 */
import { REVISION_JUMP } from "@quorate/machine";
import type { Place } from "../../logs/entries.ts";
import { LOG_KEY } from "./key-names.ts";
import type { StoreKeys } from "./store-keys.ts";

/** A restore raises the revision to the time in microseconds, so this tells apart restores that are a second apart. */
const ERA_GAP = 1_000_000;
/** A quiet log in a busy group may have a gap after each entry. Older eras are forgotten. */
const ERAS_MAX = 200;

type Point = readonly [index: number, revision: number];
type Era = readonly [first: Point, last: Point];

/** Whether two entries were written so close together that no restore or failover lies between them. */
export function areOfOneEra(one: Place, other: Place): boolean {
  return Math.abs(one.revision! - other.revision!) < ERA_GAP;
}

/** Must be called before the entries below `kept` are trimmed. */
export async function recordHistory({ log, ofLog, persist }: StoreKeys, kept: Place): Promise<void> {
  const stored = await ofLog.readText(LOG_KEY.history);
  const first = await persist((options) => log.first(options));
  if (first.index === 0 || first.index >= kept.index) return;
  if ((await persist((options) => log.find(kept, options))) === null) return;
  const findEras = async (low: Point, high: Point): Promise<Era[]> => {
    if (Math.abs(high[1] - low[1]) < ERA_GAP) return [[low, high]];
    const index = Math.floor((low[0] + high[0]) / 2);
    const middle = index === low[0] ? null : await persist((options) => log.find({ index, revision: null }, options));
    if (middle === null) return [eraOf(low), eraOf(high)];
    return [...(await findEras(low, pointOf(middle))), ...(await findEras(pointOf(middle), high))];
  };
  const earlier = (JSON.parse(stored ?? "[]") as Era[]).filter(([[index]]) => index < first.index);
  const eras = join([...earlier, ...(await findEras(pointOf(first), pointOf(kept)))]);
  // If another writer was quicker, a few entries may stay unrecorded. Those are judged more strictly.
  await ofLog.swap(LOG_KEY.history, stored, JSON.stringify(eras.slice(-ERAS_MAX)));
}

/** Whether the log has had the entry at `place`, which is trimmed. In doubt, it has not. */
export async function wasInLog({ log, ofLog, persist }: StoreKeys, place: Place): Promise<boolean> {
  const first = await persist((options) => log.first(options));
  const eras = (await ofLog.read<Era[]>(LOG_KEY.history)) ?? [];
  const [[index, low], [, high]] = eras.find(([, [last]]) => last >= place.index) ?? eraOf(pointOf(first));
  // Nobody has recorded this entry, so only the next known one can vouch for it.
  if (index > place.index) return Math.abs(place.revision! - low) < REVISION_JUMP / 2;
  // The entries of a split log have the revisions of several groups, which need not rise.
  return place.revision! > Math.min(low, high) - ERA_GAP && place.revision! < Math.max(low, high) + ERA_GAP;
}

/** Joins the eras that touch without a jump. Where two overlap otherwise, a failover has replaced the earlier one's end. */
function join(eras: readonly Era[]): Era[] {
  const joined: Era[] = [];
  for (const [first, last] of eras) {
    const [start, end] = joined.at(-1) ?? [];
    if (start === undefined || end === undefined || end[0] < first[0] - 1) joined.push([first, last]);
    else if (first[1] > start[1] - ERA_GAP && first[1] < end[1] + ERA_GAP) joined.splice(-1, 1, [start, last]);
    else joined.splice(-1, 1, [start, [first[0] - 1, end[1]]], [first, last]);
  }
  return joined;
}

function pointOf({ index, revision }: Place): Point {
  return [index, revision ?? 0];
}

function eraOf(point: Point): Era {
  return [point, point];
}
