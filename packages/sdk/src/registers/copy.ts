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

/** Reads all stores in step. Each round has what they hold in one range of keys. */
async function* readRanges(crew: Crew): AsyncGenerator<Map<Store, StorePage["records"]>> {
  for (let after: string | null = ""; after !== null;) {
    const pages: Map<Store, StorePage> = await readPages(crew, after);
    // Beyond the end of the shortest page, a store may have a newer record.
    const [end = null] = [...pages.values()].flatMap(({ last }) => last ?? []).sort();
    const isInRange = ([key]: [string, RegisterRecord]): boolean => end === null || key <= end;
    yield new Map([...pages].map(([store, { records }]) => [store, new Map([...records].filter(isInRange))]));
    after = end;
  }
}

/** Sends the newest record of each key to those of its owners in `rings` that lack it. */
export async function copyToOwners(crew: Crew, rings: readonly Ring[]): Promise<{ keys: number; copied: number }> {
  const done = { keys: 0, copied: 0 };
  for await (const held of readRanges(crew)) {
    const newest = new Map<string, RegisterRecord>();
    for (const records of held.values())
      for (const [key, record] of records) newest.set(key, newestOf([newest.get(key) ?? null, record])!);
    const owners = new Map([...newest.keys()].map((key) => [key, rings.flatMap((ring) => ownersOf(ring, key))]));
    await crew.forEach(async (store) => {
      const records = held.get(store)!;
      const owned = [...newest].filter(([key]) => owners.get(key)!.includes(store.name));
      const missing = owned.filter(([key, record]) => isOlder(records.get(key) ?? null, record));
      for (const batch of batchesOf(missing, ([key, { bytes }]) => 3 * key.length + bytes.length)) {
        crew.note(store, await store.write(batch, crew.request));
        done.copied += batch.length;
      }
    });
    done.keys += newest.size;
  }
  return done;
}

/**
 * Deletes each copy that a store does not own, if all its owners have shown that record or a newer one. The stores must
 * have the crew's layout. `keepers` are the stores that have other such copies left.
 */
export async function deleteStrays(crew: Crew): Promise<{ deleted: number; keepers: Set<string> }> {
  const { epoch, ring, next } = crew.layout;
  const done = { deleted: 0, keepers: new Set<string>() };
  if (epoch === 0 || next !== undefined) return done;
  for await (const held of readRanges(crew)) {
    const byName = new Map([...held].map(([{ name }, records]) => [name, records]));
    await crew.forEach(async (store) => {
      const strays: string[] = [];
      for (const [key, record] of held.get(store)!) {
        const owners = ownersOf(ring, key);
        if (owners.includes(store.name)) continue;
        if (owners.some((name) => isOlder(byName.get(name)?.get(key) ?? null, record))) done.keepers.add(store.name);
        else strays.push(key);
      }
      for (const batch of batchesOf(strays, (key) => 3 * key.length)) {
        crew.note(store, await store.delete(batch, crew.request));
        done.deleted += batch.length;
      }
    });
  }
  return done;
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
