import { contentsOf, hasMaps, isObject, isPersistentMap, type MapContents, partsOf, weightOf } from "@quorate/base";

/** Whether a `PersistentMap` has served as a queue between two sealed states: it is smaller, or has lost its first key. */
export function hasDequeued(before: unknown, after: unknown): boolean {
  const laterMaps = findMaps(after);
  return findMaps(before).some((earlier, index) => {
    const later = laterMaps[index];
    if (later === undefined || later.size < earlier.size) return true;
    const [first] = earlier.read();
    return first !== undefined && later.get(first[0]) === undefined;
  });
}

/** The rough weight of a sealed state without its maps. */
export function weighBesideMaps(state: unknown): number {
  if (!hasMaps(state)) return weightOf(state);
  const parts = findHolders(state).flatMap(partsOf);
  return parts.reduce<number>((sum, part) => sum + weightOf(hasMaps(part) ? null : part), 0);
}

function findMaps(state: unknown): MapContents[] {
  return findHolders(state).filter(isPersistentMap).map(contentsOf);
}

/** Returns the state, its maps, and the objects between them. */
function findHolders(state: unknown): object[] {
  // A `Set` also iterates over the members that are added meanwhile.
  const objects = new Set([state].filter(isObject));
  for (const object of objects) for (const part of partsOf(object)) if (hasMaps(part)) objects.add(part as object);
  return [...objects];
}
