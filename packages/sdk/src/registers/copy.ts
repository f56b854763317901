/** Brings records to the stores that own them, and deletes them from the others. */
import { Knob } from "@quorate/base";
import type { Crew } from "./crew.ts";
import { isOlder, newestOf, type RegisterRecord } from "./record.ts";
import { ownersOf, type Ring } from "./ring.ts";
import type { Store, StorePage } from "./store.ts";

/** Small enough for stores with a low `commandBytesMax`. */
const BATCH_BYTES = new Knob("registers.batchBytes", 48 * 1024);
/** What the conditions of one write take, besides the key. */
const WRITE_OVERHEAD_BYTES = 256;

export async function readPages(crew: Crew, after: string): Promise<Map<Store, StorePage>> {
  const pages = new Map<Store, StorePage>();
  await crew.forEach(async (store) => {
    const page = await store.readPage(after, crew.request);
    crew.note(store, page);
    pages.set(store, page);
  });
  return pages;
}

/** Sends the newest record of each key to those of its owners in `rings` that lack it. */
export async function copyToOwners(crew: Crew, rings: readonly Ring[]): Promise<{ keys: number; copied: number }> {
  const done = { keys: 0, copied: 0 };
  for (let after: string | null = ""; after !== null;) {
    const pages: Map<Store, StorePage> = await readPages(crew, after);
    // Beyond the end of the shortest page, a store may have a newer record.
    const [end = null] = [...pages.values()].flatMap(({ last }) => last ?? []).sort();
    const newest = new Map<string, RegisterRecord>();
    for (const { records } of pages.values())
      for (const [key, record] of records)
        if (end === null || key <= end) newest.set(key, newestOf([newest.get(key) ?? null, record])!);
    const owners = new Map([...newest.keys()].map((key) => [key, rings.flatMap((ring) => ownersOf(ring, key))]));
    await crew.forEach(async (store) => {
      const { records } = pages.get(store)!;
      const owned = [...newest].filter(([key]) => owners.get(key)!.includes(store.name));
      const missing = owned.filter(([key, record]) => isOlder(records.get(key) ?? null, record));
      for (const batch of batchesOf(missing, ([key, { bytes }]) => 3 * key.length + bytes.length)) {
        crew.note(store, await store.write(batch, crew.request));
        done.copied += batch.length;
      }
    });
    done.keys += newest.size;
    after = end;
  }
  return done;
}

/** Deletes the copies that a store does not own, and returns their number. The stores must have the crew's layout. */
export async function deleteStrays(crew: Crew): Promise<number> {
  const { epoch, ring, next } = crew.layout;
  if (epoch === 0 || next !== undefined) return 0;
  let deleted = 0;
  await crew.forEach(async (store) => {
    for (let after: string | null = ""; after !== null;) {
      const page: StorePage = await store.readPage(after, crew.request);
      crew.note(store, page);
      const strays = [...page.records.keys()].filter((key) => !ownersOf(ring, key).includes(store.name));
      for (const batch of batchesOf(strays, (key) => 3 * key.length)) {
        crew.note(store, await store.delete(batch, crew.request));
        deleted += batch.length;
      }
      after = page.last;
    }
  });
  return deleted;
}

/** An item that is larger than a batch goes alone. */
function* batchesOf<T>(items: readonly T[], bytesOf: (item: T) => number): Generator<T[]> {
  let batch: T[] = [];
  let batchBytes = 0;
  for (const item of items) {
    const bytes = WRITE_OVERHEAD_BYTES + bytesOf(item);
    if (batch.length > 0 && batchBytes + bytes > BATCH_BYTES.value) {
      yield batch;
      [batch, batchBytes] = [[], 0];
    }
    batch.push(item);
    batchBytes += bytes;
  }
  if (batch.length > 0) yield batch;
}
