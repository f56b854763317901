import { QuorateError } from "@quorate/base";
import type { RangeRouter } from "@quorate/client";
import { KEY_LIST_MAX, type KeyedPageQuery, type FullKeyedShape } from "@quorate/keyed";
import type { ReadOptions } from "@quorate/machine";
import { positionsOfSpan, type RangeHint, type Span, intersect } from "@quorate/ranges";

/** About this many rooms are in memory. With more groups, the pages are smaller, down to `PAGE_MIN`. */
const BUFFERED_KEYS = 4_000;
const PAGE_MIN = 16;

type AnyShape = FullKeyedShape<unknown, unknown, unknown, unknown, unknown>;
type Entry = readonly [key: string, value: unknown];
type Page = Extract<AnyShape["answer"], { kind: "page" }>;

export interface Listing extends Pick<KeyedPageQuery<unknown>, "prefix" | "content"> {
  readonly router: RangeRouter;
  readonly machine: string;
  readonly options: ReadOptions;
  read(group: number, query: AnyShape["query"]): Promise<AnyShape["answer"]>;
}

/** Yields the rooms in `spans` whose keys follow `after`, in key order, and each once even if it moves. */
export async function* listRooms(
  listing: Listing,
  spans: readonly Span[],
  after: string,
  buffered: number = BUFFERED_KEYS,
): AsyncGenerator<Entry, void> {
  const { router, machine, options } = listing;
  const byGroup = new Map<number, RangeHint[]>();
  for (const span of spans) {
    for (const range of await router.owners(machine, span, options)) {
      byGroup.getOrInsert(range.group, []).push({ ...range, ...intersect(range, span) });
    }
  }
  const limit = Math.min(KEY_LIST_MAX, Math.max(PAGE_MIN, Math.floor(buffered / byGroup.size)));
  yield* merge([...byGroup.values()].map((ranges) => listGroup(listing, ranges, after, limit)));
}

async function* listGroup(
  listing: Listing,
  ranges: readonly RangeHint[],
  first: string,
  limitMax: number,
): AsyncGenerator<Entry, void> {
  const { router, machine, prefix, content } = listing;
  const positions = ranges.map(positionsOfSpan).map(({ from, end }) => [from, end] as const);
  let limit = limitMax;
  for (let after: string | null = first; after !== null;) {
    let page: Page;
    try {
      page = await readPage(listing, ranges[0]!.group, { kind: "page", positions, prefix, after, limit, content });
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.code === "TOO_LARGE" && limit > 1) {
        limit = Math.ceil(limit / 4);
        continue;
      }
      if (error.code === "TOO_LARGE" && content !== "keys") {
        const query = { kind: "page", positions, prefix, after, limit, content: "keys" } as const;
        const [key] = (await readPage(listing, ranges[0]!.group, query)).keys;
        const message = `room ${JSON.stringify(key)} is too large to read: ${error.message}`;
        throw key === undefined
          ? error
          : new QuorateError(error.code, message, {
              outcome: error.outcome,
              detail: { ...error.detail, key },
              cause: error,
            });
      }
      if (error.code !== "WRONG_GROUP") throw error;
      for (const range of ranges) router.refused(machine, range);
      return yield* listRooms(listing, ranges, after, limitMax);
    }
    for (const [index, key] of page.keys.entries()) yield [key, page.values[index]];
    after = page.next;
  }
}

function readPage(listing: Listing, group: number, query: KeyedPageQuery<unknown>): Promise<Page> {
  return listing.read(group, query) as Promise<Page>;
}

async function* merge(sources: readonly AsyncGenerator<Entry, void>[]): AsyncGenerator<Entry, void> {
  /** The next entry of each source, the highest key first. */
  const heads: (readonly [Entry, AsyncGenerator<Entry, void>])[] = [];
  const advance = async (source: AsyncGenerator<Entry, void>): Promise<void> => {
    const { done, value } = await source.next();
    if (done === true) return;
    let low = 0;
    for (let high = heads.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (heads[middle]![0][0] > value[0]) low = middle + 1;
      else high = middle;
    }
    heads.splice(low, 0, [value, source]);
  };
  await Promise.all(sources.map(advance));
  for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
    yield head[0];
    await advance(head[1]);
  }
}
