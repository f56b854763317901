import { ignoreRejection } from "../synchronous.ts";
import { isObject, partsOf } from "./parts.ts";
import { isSealed } from "./sealed.ts";

/** Calls `ignoreRejection` for each promise in a value that was refused. Never throws. */
export function ignoreRejectionsIn(value: unknown): void {
  // A `Set` also iterates over the members that are added meanwhile.
  const found = new Set([value]);
  for (const each of found) {
    if (!isObject(each) || isSealed(each) || ArrayBuffer.isView(each)) continue;
    try {
      ignoreRejection(each);
      const parts = each instanceof Map || each instanceof Set ? partsOf(each) : storedValuesOf(each);
      for (const part of parts) if (isObject(part)) found.add(part);
    } catch {
      // A proxy threw. The caller reports the refusal of the whole value.
    }
  }
}

/** Calls no getter, since it could return new objects for ever. */
function storedValuesOf(object: object): unknown[] {
  return Object.values(Object.getOwnPropertyDescriptors(object)).map(({ value }): unknown => value);
}
