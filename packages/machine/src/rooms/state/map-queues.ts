import { contentsOf, hasMaps, isObject, isPersistentMap, type MapContents, partsOf } from "@quorate/base";

/** Whether a `PersistentMap` has served as a queue between two sealed states: it is smaller, or has lost its first key. */
export function hasDequeued(before: unknown, after: unknown): boolean {
  const laterMaps = findMaps(after);
  return findMaps(before).some(({ tree }, index) => {
    const later = laterMaps[index]?.tree;
    if (later === undefined || later.size < tree.size) return true;
    return tree.size > 0 && later.get(tree.minKey()!) === undefined;
  });
}

function findMaps(state: unknown): MapContents[] {
  // A `Set` also iterates over the members that are added meanwhile.
  const objects = new Set([state].filter(isObject));
  for (const object of objects) for (const part of partsOf(object)) if (hasMaps(part)) objects.add(part as object);
  return [...objects].filter(isPersistentMap).map(contentsOf);
}
