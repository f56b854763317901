/** The service `KV`. */
import {
  arrange,
  countEntryBytes,
  type EtcdEntry,
  type EtcdOperation,
  type EtcdOperationDone,
  type EtcdPage,
  type EtcdRange,
  type EtcdTransaction,
  onlyReads,
} from "@quorate/kv";
import type { Call } from "../call.ts";
import { etcdError, isCompacted, ownError } from "../errors.ts";
import { textToKey } from "../keys.ts";
import { NO_BYTES, type Received, type Sent, withDefaults } from "../messages.ts";
import { allows } from "../rights.ts";
import { type Level, type Store, unlessRefused } from "../store.ts";
import { toDelete, toPut, toRange, toTransaction } from "./operations.ts";

/** For all responses that a node is putting together. */
export const COLLECTED_BYTES_MAX: number = 256 << 20;
const READ_ATTEMPTS = 3;
/** The store orders characters above U+FFFF by UTF-16, and etcd by their bytes. */
const ABOVE_FFFF = /[\u{10000}-\u{10ffff}]/u;

type DoneOf<O extends EtcdOperation> = Extract<EtcdOperationDone, { readonly kind: O["kind"] }>;

export async function range(call: Call, request: Received<"RangeRequest">): Promise<Sent<"RangeResponse">> {
  const read = toRange(request);
  return toRangeResponse(call.store, read, await run(call, read, request.serializable ? "session" : "linearizable"));
}

export async function put(call: Call, request: Received<"PutRequest">): Promise<Sent<"PutResponse">> {
  const operation = toPut(request);
  return toResponse(call.store, operation, await run(call, operation)).response_put!;
}

export async function deleteRange(call: Call, request: Received<"DeleteRequest">): Promise<Sent<"DeleteResponse">> {
  const { store, rights } = call;
  const operation = toDelete(request);
  if (!allows(rights, operation)) throw etcdError("permission denied");
  const result = await store.tryCommand({ kind: "write", operation, scope: rights.write });
  if (result.kind !== "refused" || result.code !== "RESULT_TOO_LARGE")
    return toResponse(store, operation, unlessRefused<"delete">(result)).response_delete_range!;
  // The old values exceed what the log keeps as a result, so they come from the history.
  const { revision, count } = await run(call, { ...operation, withPrevious: false });
  const before = withDefaults("RangeRequest", {
    key: request.key,
    range_end: request.range_end,
    revision: revision - 1,
  });
  try {
    return {
      header: store.header(revision),
      deleted: count,
      prev_kvs: count === 0 ? [] : (await range(call, before)).kvs!,
    };
  } catch (error) {
    throw ownError("unavailable", `${count} keys were deleted, but their values cannot be read: ${String(error)}`);
  }
}

export async function transact(call: Call, request: Received<"TxnRequest">): Promise<Sent<"TxnResponse">> {
  const operation = toTransaction(request);
  const all = [...request.success, ...request.failure];
  const isSerializable = all.length > 0 && all.every((each) => each.request_range?.serializable === true);
  return toResponse(call.store, operation, await run(call, operation, isSerializable ? "session" : "linearizable"))
    .response_txn!;
}

export async function compact(
  { store, rights }: Call,
  { revision }: Received<"CompactRequest">,
): Promise<Sent<"HeaderOnly">> {
  if (!rights.isAdmin) throw etcdError("permission denied");
  return { header: store.header((await store.command({ kind: "compact", revision })).revision) };
}

export function toKeyValue(
  [key, value, create_revision, mod_revision, version, lease]: EtcdEntry,
  withValue: boolean = true,
): Sent<"KeyValue"> {
  return { key: textToKey(key), create_revision, mod_revision, version, value: withValue ? value : NO_BYTES, lease };
}

function run<O extends EtcdOperation>(call: Call, operation: O, level: Level = "linearizable"): Promise<DoneOf<O>> {
  const { store, rights } = call;
  if (!allows(rights, operation)) throw etcdError("permission denied");
  let done: Promise<unknown>;
  if (operation.kind === "range" && isPlainGet(operation))
    done = store.query({ kind: "get", key: operation.range.from }, level, call.sender.connection);
  else if (onlyReads(operation)) done = read(call, operation, level);
  else done = store.command({ kind: "write", operation, scope: rights.write });
  return done as Promise<DoneOf<O>>;
}

/** Limit and order make no difference to one key. */
function isPlainGet({ range, revision, returns, filter }: EtcdRange): boolean {
  return range.kind === "key" && revision === 0 && returns === "entries" && filter.every((bound) => bound === 0);
}

async function read(call: Call, operation: EtcdOperation, level: Level): Promise<EtcdOperationDone> {
  const { store } = call;
  for (let attempt = 1; ; attempt++) {
    const first = await store.query<"range" | "transaction">(
      { kind: "read", operation },
      level,
      call.sender.connection,
    );
    if (first.kind === "range" && first.next === null) return first;
    const collected = { bytes: 0 };
    try {
      return await addLaterPages(call, operation, first, collected);
    } catch (error) {
      // A read of the present must not fail because a compaction came between its pages.
      if (!isCompacted(error) || attempt === READ_ATTEMPTS) throw error;
    } finally {
      store.collectedBytes -= collected.bytes;
    }
  }
}

async function addLaterPages(
  call: Call,
  operation: EtcdOperation,
  first: EtcdOperationDone,
  collected: { bytes: number },
): Promise<EtcdOperationDone> {
  if (first.kind === "transaction") {
    const results: EtcdOperationDone[] = [];
    for (const [index, each] of branchOf(operation, first.succeeded).entries())
      results.push(await addLaterPages(call, each, first.results[index]!, collected));
    return { ...first, results };
  }
  if (first.kind !== "range" || operation.kind !== "range") return first;
  const { limit, sortBy } = operation;
  const entries = [...first.entries];
  let { count, next } = first;
  const { store } = call;
  while (next !== null) {
    if (call.isEnded) throw ownError("unavailable", "the call has ended");
    const returns = sortBy === "key" && limit > 0 && entries.length > limit ? "count" : operation.returns;
    const rest = { ...operation, revision: operation.revision || first.revision, after: next, returns };
    const page = await store.query<"range">({ kind: "read", operation: rest }, "session", call.sender.connection);
    const bytes = page.entries.reduce((sum, entry) => sum + countEntryBytes(entry), 0);
    collected.bytes += bytes;
    store.collectedBytes += bytes;
    if (store.collectedBytes > COLLECTED_BYTES_MAX)
      throw ownError("resourceExhausted", `the ranges being read exceed ${COLLECTED_BYTES_MAX} bytes. Set a limit`);
    for (const entry of page.entries) entries.push(entry);
    count += page.count;
    next = page.next;
  }
  return { ...first, entries: arrange(operation, entries), count, next };
}

function branchOf(operation: EtcdOperation, succeeded: boolean): readonly EtcdOperation[] {
  return (operation as EtcdTransaction)[succeeded ? "operations" : "otherwise"];
}

function toResponse(store: Store, operation: EtcdOperation, done: EtcdOperationDone): Sent<"ResponseOp"> {
  if (done.kind === "range") return { response_range: toRangeResponse(store, operation as EtcdRange, done) };
  const header = store.header(done.revision);
  if (done.kind === "put") return { response_put: { header, prev_kv: done.previous && toKeyValue(done.previous) } };
  if (done.kind === "delete")
    return {
      response_delete_range: { header, deleted: done.count, prev_kvs: done.previous.map((entry) => toKeyValue(entry)) },
    };
  const responses = branchOf(operation, done.succeeded).map((each, index) =>
    toResponse(store, each, done.results[index]!),
  );
  return { response_txn: { header, succeeded: done.succeeded, responses } };
}

function toRangeResponse(
  store: Store,
  { limit, returns, sortBy, isDescending }: EtcdRange,
  { revision, entries, count }: EtcdPage,
): Sent<"RangeResponse"> {
  const more = limit > 0 && entries.length > limit;
  const kvs = (more ? entries.slice(0, limit) : entries).map((entry) => toKeyValue(entry, returns === "entries"));
  // A client asks for the next page by the last key, so only a complete answer may leave the order of the store.
  if (sortBy === "key" && !more && entries.some(([key]) => ABOVE_FFFF.test(key)))
    kvs.sort((one, other) => (isDescending ? -1 : 1) * compareBytes(one.key!, other.key!));
  return { header: store.header(revision), kvs, more, count };
}

function compareBytes(one: Uint8Array, other: Uint8Array): number {
  const place = one.findIndex((byte, index) => byte !== other[index]);
  return place < 0 ? one.length - other.length : one[place]! - (other[place] ?? -1);
}
