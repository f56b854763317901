import type { Place, StoredEntry } from "../../logs/entries.ts";
import { PAGE_ENTRIES } from "../../logs/stored-log.ts";
import type { StoreKeys } from "./store-keys.ts";

/** Yields the entries up to the index `last`, in pages. */
export async function* readEntries(
  { log, persist }: StoreKeys,
  after: Place,
  last: number,
): AsyncGenerator<readonly StoredEntry[], void, undefined> {
  for (let place = after; place.index < last;) {
    const limit = Math.min(PAGE_ENTRIES.value, last - place.index);
    const { entries } = await persist(log.read.bind(log, place, limit));
    if (entries.length === 0) return;
    yield entries;
    place = entries.at(-1)!;
  }
}
