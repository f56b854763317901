import type { ReadOptions } from "@quorate/machine";
import type { Span } from "@quorate/ranges";
import type { KvRead } from "../../client/kv.ts";
import { FLAG_COUNT_ONLY } from "../../machine/command.ts";
import { isDescending } from "../../machine/range.ts";
import { keyspaceCodecs, type PageAnswer } from "../machine/messages.ts";
import { KEYSPACE_MACHINE } from "../routing.ts";
import type { KeyspaceRouter } from "./router.ts";
import type { Scope } from "./scope.ts";

export async function readKey(
  router: Pick<KeyspaceRouter, "ask">,
  scope: Scope,
  key: string,
  options: ReadOptions,
): Promise<KvRead> {
  const query = keyspaceCodecs.query.encode({ kind: "get", key, atRevision: 0 });
  const reply = await router.ask(key, options, (caller, _, remaining) =>
    caller.read(KEYSPACE_MACHINE, query, remaining),
  );
  const { entry } = scope.expect("get", keyspaceCodecs.answer.decode(reply.bytes));
  return { entry: entry === null ? null : scope.entry(entry), revision: reply.revision, logTimeMs: reply.logTimeMs };
}

/** A page of routing keys, as one group had them at one revision. */
export interface Page extends PageAnswer {
  readonly group: number;
  readonly revision: number;
  readonly logTimeMs: number;
  /** The page has all keys of this span. */
  readonly covered: Span;
  /** What is left of the span after this page; null if nothing is. */
  readonly rest: Span | null;
}

/** Reads the first page of `span`, which must not be empty. In descending order, that has the highest keys. */
export async function readPage(
  router: Pick<KeyspaceRouter, "ask">,
  span: Span,
  limit: number,
  flags: number,
  options: ReadOptions,
): Promise<Page> {
  const descending = isDescending(flags);
  const query = keyspaceCodecs.query.encode({ kind: "page", from: span.from, end: span.end, limit, flags });
  for (let anchor = descending ? findAnchor(span) : span.from; ;) {
    const page = await router.ask(anchor, options, async (caller, { group, end }, remaining) => {
      if (descending && end < span.end) return end;
      const reply = await caller.read(KEYSPACE_MACHINE, query, remaining);
      const answer = keyspaceCodecs.answer.decode(reply.bytes);
      if (answer.kind !== "page") throw new TypeError(`A keyspace sent an answer of kind ${answer.kind} for a page.`);
      const covered = { from: answer.from, end: answer.end };
      if (answer.next !== "" && descending) covered.from = answer.next;
      if (answer.next !== "" && !descending) covered.end = `${answer.next}\0`;
      const rest = descending ? { from: span.from, end: covered.from } : { from: covered.end, end: span.end };
      const { revision, logTimeMs } = reply;
      return { ...answer, group, revision, logTimeMs, covered, rest: rest.from < rest.end ? rest : null };
    });
    if (typeof page !== "string") return page;
    anchor = page;
  }
}

/**
 * Yields the pages of `span`, with at most `limit` keys in all; 0 means no limit. The next page is on
 * its way while the caller handles one.
 */
export async function* readPages(
  router: Pick<KeyspaceRouter, "ask">,
  span: Span,
  limit: number,
  flags: number,
  options: ReadOptions,
): AsyncGenerator<Page, void, undefined> {
  let count = 0;
  let next = span.from < span.end ? readPage(router, span, limit, flags, options) : null;
  while (next !== null) {
    const page: Page = await next;
    count += page.count;
    const isLast = page.rest === null || (limit > 0 && count >= limit);
    next = isLast ? null : readPage(router, page.rest!, Math.max(0, limit - count), flags, options);
    // The loop throws this error, unless the caller has left by then.
    next?.catch(() => undefined);
    yield page;
  }
}

export async function hasKeys(
  router: Pick<KeyspaceRouter, "ask">,
  span: Span | null,
  options: ReadOptions,
): Promise<boolean> {
  if (span === null) return false;
  for await (const { count } of readPages(router, span, 1, FLAG_COUNT_ONLY, options)) if (count > 0) return true;
  return false;
}

/** Returns a key of `span` that is so close to its end that hardly any range begins above it. */
function findAnchor({ from, end }: Span): string {
  const characters = Array.from(end);
  const code = characters.pop()!.codePointAt(0)!;
  // In the order of UTF-16, surrogate pairs lie between U+D7FF and U+E000.
  const before = code === 0x1_0000 ? 0xd7ff : code === 0xe000 ? 0x10_ffff : code - 1;
  const anchor = characters.join("") + (code === 0 ? "" : `${String.fromCodePoint(before)}\uffff\uffff`);
  return anchor > from ? anchor : from;
}
