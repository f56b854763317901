/** The meta table has a row for each range of the keyspaces. Its key is "!" and the end of the range. */
import { messageCodec, QuorateError } from "@quorate/base";
import { hintField, routerOf } from "@quorate/client";
import { kvMachine } from "@quorate/kv";
import type { CallOptions, ReadOptions } from "@quorate/machine";
import { hasKey, KEYSPACE_MACHINE, META_KEYS, type RangeHint } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";

/** The keyspaces understand the plain commands and queries of the key-value store. */
const { codecs } = kvMachine();
const rowCodec = messageCodec(hintField);
/** Keeps the key of a row below the limit for keys. Ranges whose ends differ only later share a row. */
const END_LENGTH_MAX = 300;

type Client = Pick<Quorate, "client">;

/** Returns the row for a routing key; null if there is none. */
export async function findMetaRow(quorate: Client, key: string, options: ReadOptions): Promise<RangeHint | null> {
  for await (const hint of readRows(quorate, keyOfRow(key), 2, options))
    if (hint.end > key) return hasKey(hint, key) ? hint : null;
  return null;
}

export async function readMetaTable(quorate: Client, options: ReadOptions): Promise<readonly RangeHint[]> {
  const hints: RangeHint[] = [];
  for await (const hint of readRows(quorate, META_KEYS.from, 0, options)) hints.push(hint);
  return hints;
}

/** Makes the table list exactly `ranges`. Rows are only hints, so this need not be atomic. */
export async function writeMetaTable(quorate: Client, ranges: readonly RangeHint[], limit: CallOptions): Promise<void> {
  const old = new Map((await readMetaTable(quorate, limit)).map((hint) => [keyOfRow(hint.end), hint]));
  const rows = new Map(ranges.map((hint) => [keyOfRow(hint.end), hint]));
  const send = async (key: string, command: Parameters<typeof codecs.command.encode>[0]): Promise<void> => {
    const bytes = codecs.command.encode(command);
    const reply = await routerOf(quorate.client).ask(KEYSPACE_MACHINE, key, limit, (caller, _range, remaining) =>
      caller.call(KEYSPACE_MACHINE, bytes, remaining),
    );
    const result = codecs.result.decode(reply.bytes);
    if (result.kind === "refused")
      throw new QuorateError("TOO_LARGE", `a row of the meta table was refused: ${result.code}`, {
        outcome: "not-applied",
      });
  };
  for (const [key, hint] of rows) {
    const row = old.get(key);
    if (row?.from !== hint.from || row.end !== hint.end || row.group !== hint.group)
      await send(key, { kind: "put", key, value: rowCodec.encode(hint), flags: 0, ttlMs: 0 });
  }
  for (const key of old.keys())
    if (!rows.has(key))
      await send(key, { kind: "delete", range: { kind: "key", from: key, end: "" }, limit: 0, flags: 0 });
}

function keyOfRow(end: string): string {
  // Half a surrogate pair cannot be stored.
  return META_KEYS.from + end.slice(0, END_LENGTH_MAX).replace(/[\uD800-\uDFFF].*/su, "\uFFFF");
}

/** The table may lie in several groups. */
async function* readRows(
  quorate: Client,
  first: string,
  limit: number,
  options: ReadOptions,
): AsyncGenerator<RangeHint> {
  const router = routerOf(quorate.client);
  const remaining = router.limitTime(options);
  for (let from = first; from < META_KEYS.end;) {
    const start = from;
    const { page, end } = await router.ask(KEYSPACE_MACHINE, start, remaining(), async (caller, range, left) => {
      const span = { from: start, end: range.end < META_KEYS.end ? range.end : META_KEYS.end };
      const query = codecs.query.encode(rangeQuery(span, limit));
      return { page: codecs.answer.decode((await caller.read(KEYSPACE_MACHINE, query, left)).bytes), end: span.end };
    });
    if (page.kind !== "range") throw new TypeError(`asked for rows of the meta table, and got ${page.kind}`);
    for (const [, value] of page.entries) yield rowCodec.decode(value!);
    from = page.next === "" ? end : `${page.next}\0`;
  }
}

function rangeQuery(span: { from: string; end: string }, limit: number): Parameters<typeof codecs.query.encode>[0] {
  return { kind: "range", range: { kind: "span", ...span }, after: "", limit, flags: 0, atRevision: 0 };
}
