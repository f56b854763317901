import { contentsOf, hasMaps, isObject, isPersistentMap, type MapContents, partsOf } from "@quorate/base";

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

function findMaps(state: unknown): MapContents[] {
  // A `Set` also iterates over the members that are added meanwhile.
  const objects = new Set([state].filter(isObject));
  for (const object of objects) for (const part of partsOf(object)) if (hasMaps(part)) objects.add(part as object);
  return [...objects].filter(isPersistentMap).map(contentsOf);
}
