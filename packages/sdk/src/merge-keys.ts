/** Some keys of one group, in ascending order. */
export interface KeyPage {
  readonly keys: readonly string[];
  /** Whether the group has more keys after these. */
  readonly more: boolean;
}

/** Returns the first keys of one group after `after`, in ascending order. */
export type ReadKeys = (after: string) => Promise<KeyPage>;

/**
 * The keys of one group that were read, but not yielded yet: those from `index` on, at least one.
 */
interface Source {
  readonly read: ReadKeys;
  readonly page: KeyPage;
  readonly index: number;
}

/**
 * Yields the keys of all groups in the order of their UTF-16 code units. Keeps at most one page of
 * keys per group in memory.
 */
export async function* mergeKeys(groups: readonly ReadKeys[]): AsyncGenerator<string, void> {
  const firstSources = await Promise.all(groups.map((read) => readSource(read, "")));
  /** Sorted by the next key of each source, the highest one first. */
  const sources: Source[] = [];
  for (const source of firstSources) insert(sources, source);
  for (let source = sources.pop(); source !== undefined; source = sources.pop()) {
    const { read, page, index } = source;
    const key = nextKey(source);
    yield key;
    if (index + 1 < page.keys.length) insert(sources, { read, page, index: index + 1 });
    else if (page.more) insert(sources, await readSource(read, key));
  }
}

/** Returns null if there are no more keys. */
async function readSource(read: ReadKeys, after: string): Promise<Source | null> {
  const page = await read(after);
  return page.keys.length === 0 ? null : { read, page, index: 0 };
}

function nextKey({ page, index }: Source): string {
  return page.keys[index]!;
}

function insert(sources: Source[], source: Source | null): void {
  if (source === null) return;
  const key = nextKey(source);
  let low = 0;
  let high = sources.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (nextKey(sources[middle]!) > key) low = middle + 1;
    else high = middle;
  }
  sources.splice(low, 0, source);
}
