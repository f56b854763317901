import { argument, QuorateError } from "@quorate/base";
import { PARTS_MAX } from "@quorate/keyed";
import {
  CALL_OPTIONS,
  type CallOptions,
  callOptionsOf,
  clusterReplacedError,
  PARTICIPANT,
  type ReadOptions,
} from "@quorate/machine";
import { covers, intersect, type Span } from "@quorate/ranges";
import { type KvEntry, type KvRange, toEntries, toEntry, toKeyRange, type Value } from "../../client/entry.ts";
import { toKvError } from "../../client/errors.ts";
import { follow, type Loaded } from "../../client/follow.ts";
import type { KvRead } from "../../client/kv.ts";
import type { ExpectedState, TransactionResult } from "../../client/transaction.ts";
import {
  encodeRangeFlags,
  OPERATIONS,
  toOperationResult,
  toReadTransaction,
  TransactionBuilder,
} from "../../client/transaction-builder.ts";
import {
  type Delete,
  FLAG_COUNT_ONLY,
  type KeyTuple,
  type OperationDone,
  refused,
  type KvTransaction,
  type TransactionOperation,
} from "../../machine/command.ts";
import { KV_LIMITS } from "../../machine/limits.ts";
import { keyspaceCodecs } from "../machine/messages.ts";
import { spansOfCommand } from "../machine/spans.ts";
import { KEYSPACE_MACHINE, KEYSPACE_NAME_LENGTH_MAX, TENANT_LENGTH_MAX } from "../routing.ts";
import { KEYSPACE_ARGUMENTS } from "./arguments.ts";
import { Cursor, type Mark } from "./cursor.ts";
import type {
  Keyspace,
  KeyspaceFollowOptions,
  KeyspaceMap,
  KeyspacePage,
  KeyspaceRangeOptions,
  KeyspaceTransaction,
  KeyspaceTransactionResult,
  KeyspaceWatch,
  KeyspaceWatchOptions,
  KeyspaceWriteOptions,
  Tenants,
} from "./keyspace.ts";
import { createParticipant } from "./participant.ts";
import { hasKeys, readKey, readPage, readPages } from "./reads.ts";
import { countReplacements, type KeyspaceRouter } from "./router.ts";
import { Scope, unsupported } from "./scope.ts";
import { RangesWatch } from "./watch.ts";

const NAME_ARGUMENTS = { name: argument.pathPart(KEYSPACE_NAME_LENGTH_MAX) };
const LIST_ARGUMENTS = { options: argument.options(CALL_OPTIONS) };
const TENANT_ARGUMENTS = { tenant: argument.pathPart(TENANT_LENGTH_MAX) };

/** The methods of `Kv` that the type omits, for programs without types. */
const OMITTED_METHODS = {
  compact: () => Promise.reject(unsupported("compact", "Each group drops its old changes by itself")),
  status: () => Promise.reject(unsupported("status", "Use count, or quorate range list")),
};

export function keyspaceClient(router: KeyspaceRouter, name: string): Keyspace {
  argument.checkArguments("keyspace", NAME_ARGUMENTS, [name]);
  return findKeyspace(router, name, "");
}

export function tenantsClient(router: KeyspaceRouter, name: string): Tenants {
  argument.checkArguments("tenants", NAME_ARGUMENTS, [name]);
  return {
    name,
    at(tenant) {
      argument.checkArguments("tenants.at", TENANT_ARGUMENTS, arguments);
      return findKeyspace(router, name, tenant);
    },
    list(options = {}) {
      argument.checkArguments("tenants.list", LIST_ARGUMENTS, arguments);
      return router.tenantsOf(name, options);
    },
  };
}

type Methods = Omit<Keyspace, "name" | "tenant" | typeof PARTICIPANT>;

/** Applications ask for a keyspace in each request, and creating its client costs as much as sending a put. */
const recentKeyspaces = new WeakMap<KeyspaceRouter, Map<string, Keyspace>>();
const RECENT_KEYSPACES_MAX = 256;

function findKeyspace(router: KeyspaceRouter, name: string, tenant: string): Keyspace {
  const recent = recentKeyspaces.get(router) ?? new Map<string, Keyspace>();
  const id = `${name.length} ${name}${tenant}`;
  let keyspace = recent.get(id);
  if (keyspace === undefined) {
    if (recent.size >= RECENT_KEYSPACES_MAX) recent.clear();
    keyspace = createKeyspace(router, name, tenant);
    recentKeyspaces.set(router, recent.set(id, keyspace));
  }
  return keyspace;
}

function createKeyspace(router: KeyspaceRouter, name: string, tenant: string): Keyspace {
  const scope = new Scope(name, tenant);
  const client: Methods = new KeyspaceClient(router, scope, (...transaction) =>
    router.commit(keyspace, ...transaction),
  );
  const checked = argument.withCheckedArguments("keyspace", client, KEYSPACE_ARGUMENTS, [
    "watch",
    "scan",
    "transaction",
  ]);
  const keyspace: Keyspace = {
    ...checked,
    ...OMITTED_METHODS,
    name,
    tenant,
    [PARTICIPANT]: createParticipant(router, scope),
  };
  return keyspace;
}

type Commit = (transaction: KvTransaction, options: CallOptions) => Promise<KeyspaceTransactionResult>;
type Done<K> = Extract<OperationDone, { readonly kind: K }>;
type DeleteOptions = Parameters<Keyspace["deleteRange"]>[1];
type Deleted = Awaited<ReturnType<Keyspace["deleteRange"]>>;

class KeyspaceClient implements Methods {
  readonly #router: KeyspaceRouter;
  readonly #scope: Scope;
  readonly #commitOverGroups: Commit;

  constructor(router: KeyspaceRouter, scope: Scope, commitOverGroups: Commit) {
    this.#router = router;
    this.#scope = scope;
    this.#commitOverGroups = commitOverGroups;
  }

  async put(key: string, value: Value, options: KeyspaceWriteOptions = {}): ReturnType<Keyspace["put"]> {
    const [{ previous }, revision] = await this.#write("put", OPERATIONS.put(key, value, options).command, options);
    return { revision, previous: toEntry(previous) };
  }

  async touch(key: string, options: KeyspaceWriteOptions = {}): ReturnType<Keyspace["touch"]> {
    return { revision: (await this.#write("put", OPERATIONS.touch(key, options).command, options))[1] };
  }

  async get(key: string, options: ReadOptions = {}): Promise<KvEntry | null> {
    return (await this.read(key, options)).entry;
  }

  async read(key: string, options: ReadOptions = {}): Promise<KvRead> {
    return readKey(this.#router, this.#scope, this.#scope.routingKey(key), options);
  }

  async delete(key: string, options: DeleteOptions = {}): ReturnType<Keyspace["delete"]> {
    const { command } = OPERATIONS.delete(key, { previous: options.previous ?? false });
    const [{ count, previous }, revision] = await this.#write("delete", command, options);
    return { revision, deleted: count > 0, previous: toEntry(previous[0] ?? null) };
  }

  async deleteRange(range: KvRange, options: DeleteOptions = {}): Promise<Deleted> {
    const command = OPERATIONS.deleteRange(range, options).command as Delete;
    if (command.limit > 0) return this.#deleteFirst(command, options);
    const { results } = await this.#commit(
      { kind: "transaction", when: [], operations: [command], otherwise: [] },
      options,
    );
    const { count, previous } = this.#scope.expect("delete", results[0]!);
    return { count, previous, more: false };
  }

  async range(range: KvRange, options: KeyspaceRangeOptions = {}): Promise<KeyspacePage> {
    const { pageKeysMax, pageBytesMax } = KV_LIMITS;
    const limit = Math.min(options.limit || pageKeysMax, pageKeysMax);
    const entries: KvEntry[] = [];
    let bytes = 0;
    const span = this.#spanOf(range, options);
    for (let rest = span.from < span.end ? span : null; rest !== null;) {
      const page = await readPage(this.#router, rest, limit - entries.length, encodeRangeFlags(options), options);
      for (const tuple of page.entries) {
        entries.push(this.#scope.entry(tuple));
        bytes += tuple[0].length + (tuple[1]?.length ?? 0);
      }
      rest = page.rest;
      if (page.next === "" && entries.length < limit && bytes < pageBytesMax) continue;
      const hasMore = page.next !== "" || (await hasKeys(this.#router, rest, options));
      return { entries, next: hasMore ? entries.at(-1)!.key : "" };
    }
    return { entries, next: "" };
  }

  async *scan(range: KvRange, options: KeyspaceRangeOptions = {}): AsyncGenerator<KvEntry, void, undefined> {
    const span = this.#spanOf(range, options);
    for await (const page of readPages(this.#router, span, options.limit ?? 0, encodeRangeFlags(options), options))
      for (const tuple of page.entries) yield this.#scope.entry(tuple);
  }

  async count(range: KvRange, options: ReadOptions = {}): ReturnType<Keyspace["count"]> {
    const router = this.#router;
    const endMs = router.nowMs() + (options.timeoutMs || Infinity);
    const ask: KeyspaceRouter["ask"] = (key, given, send) =>
      router.ask(
        key,
        endMs < Infinity ? { ...given, timeoutMs: Math.max(1, Math.ceil(endMs - router.nowMs())) } : given,
        send,
      );
    let count = 0;
    for await (const page of readPages({ ask }, this.#spanOf(range), 0, FLAG_COUNT_ONLY, options)) count += page.count;
    return { count };
  }

  async compareAndSet(
    key: string,
    expected: ExpectedState,
    value: Value | null,
    options: KeyspaceWriteOptions = {},
  ): ReturnType<Keyspace["compareAndSet"]> {
    const { command } = OPERATIONS.compareAndSet(key, expected, value, options);
    const [{ swapped, found }, revision] = await this.#write("compareAndSet", command, options);
    return { revision, swapped, found: toEntry(found) };
  }

  async increment(key: string, by: number = 1, options: CallOptions = {}): ReturnType<Keyspace["increment"]> {
    const [{ value }, revision] = await this.#write("increment", OPERATIONS.increment(key, by).command, options);
    return { revision, value };
  }

  async append(key: string, tail: Value, options: CallOptions = {}): ReturnType<Keyspace["append"]> {
    const [{ bytes }, revision] = await this.#write("append", OPERATIONS.append(key, tail).command, options);
    return { revision, bytes };
  }

  transaction(): KeyspaceTransaction {
    // The builder only passes the result on, so it needs no revision.
    return new TransactionBuilder((...values) => this.#commit(...values) as Promise<TransactionResult>);
  }

  watch(range: KvRange, options: KeyspaceWatchOptions = {}): KeyspaceWatch {
    return new RangesWatch(this.#router, this.#scope, this.#scope.range(toKeyRange(range)), options);
  }

  follow(range: string | KvRange, options: KeyspaceFollowOptions = {}): Promise<KeyspaceMap> {
    const keys = typeof range === "string" ? { prefix: range } : range;
    return follow((callOptions) => this.#load(keys, callOptions), options);
  }

  #spanOf(range: KvRange, { after, descending }: KeyspaceRangeOptions = {}): Span {
    return this.#scope.span(toKeyRange(range), after, descending);
  }

  /** Sends an operation on one key. Returns its result and revision. */
  async #write<K extends OperationDone["kind"]>(
    kind: K,
    operation: TransactionOperation,
    options: CallOptions,
  ): Promise<readonly [Done<K>, number]> {
    const command = this.#scope.operation(operation);
    const bytes = keyspaceCodecs.command.encode(command);
    const reply = await this.#router.ask(
      "range" in command ? command.range.from : command.key,
      options,
      (caller, _, remaining) => caller.call(KEYSPACE_MACHINE, bytes, remaining),
    );
    return [this.#decode(kind, reply.bytes), reply.revision];
  }

  #decode<K extends OperationDone["kind"]>(kind: K, bytes: Uint8Array): Done<K> {
    return this.#scope.result(this.#scope.expect(kind, keyspaceCodecs.result.decode(bytes)) as Done<K>);
  }

  /** A transaction within one range is an ordinary command, or a query if it only reads. */
  async #commit(given: KvTransaction, options: CallOptions): Promise<KeyspaceTransactionResult> {
    const scope = this.#scope;
    const parts = given.when.length + given.operations.length + given.otherwise.length;
    if (parts > PARTS_MAX) throw toKvError(refused("TOO_MANY", "conditions and operations", parts, PARTS_MAX));
    const transaction: KvTransaction = {
      kind: "transaction",
      when: given.when.map((condition) => scope.condition(condition)),
      operations: given.operations.map((operation) => scope.operation(operation)),
      otherwise: given.otherwise.map((operation) => scope.operation(operation)),
    };
    const spans = spansOfCommand(transaction).map(({ span }) => span);
    const reads = toReadTransaction(transaction);
    const key = spans[0]?.from ?? scope.prefix;
    return this.#router.ask(key, options, async (caller, range, remaining): Promise<KeyspaceTransactionResult> => {
      if (!spans.every((span) => covers(range, span))) return this.#commitOverGroups(given, callOptionsOf(remaining));
      if (reads !== null) {
        const reply = await caller.read(KEYSPACE_MACHINE, keyspaceCodecs.query.encode(reads), remaining);
        const { succeeded, results } = scope.expect("transaction", keyspaceCodecs.answer.decode(reply.bytes));
        // An answer has only the results that fit into one page. A command may return more.
        if (results.length === (succeeded ? reads.operations : reads.otherwise).length)
          return { succeeded, results: results.map((result) => toOperationResult(scope.result(result))) };
      }
      const reply = await caller.call(KEYSPACE_MACHINE, keyspaceCodecs.command.encode(transaction), remaining);
      const { succeeded, results } = this.#decode("transaction", reply.bytes);
      return { succeeded, results: results.map(toOperationResult) };
    });
  }

  /** Deletes the first `command.limit` keys, range by range, and in smaller parts if a group cannot hold their values. */
  async #deleteFirst(command: Delete, options: CallOptions): Promise<Deleted> {
    const span = this.#scope.span(command.range);
    let [count, more, previous, from] = [0, false, [] as readonly KeyTuple[], span.from];
    let partKeysMax = Infinity;
    try {
      while (from < span.end && count < command.limit) {
        const rest = { from, end: span.end };
        const limit = Math.min(command.limit - count, partKeysMax);
        const asked = this.#router.ask(from, options, async (caller, range, remaining) => {
          const piece = intersect(rest, range);
          const bytes = keyspaceCodecs.command.encode({ ...command, range: { kind: "span", ...piece }, limit });
          return [
            this.#decode("delete", (await caller.call(KEYSPACE_MACHINE, bytes, remaining)).bytes),
            piece.end,
          ] as const;
        });
        const answer = await asked.catch((error: unknown) => void (partKeysMax = findSmallerLimit(error, limit)));
        if (answer === undefined) continue;
        const [done, end] = answer;
        [count, more, previous] = [count + done.count, done.more, previous.concat(done.previous)];
        if (!more || count >= command.limit) from = end;
      }
      more ||= await hasKeys(this.#router, { from, end: span.end }, options);
    } catch (error) {
      if (count === 0 || !(error instanceof QuorateError)) throw error;
      const message = `deleteRange has deleted ${count} keys, and then failed. ${error.message}`;
      const outcome = error.outcome === "unknown" ? "unknown" : "applied";
      throw new QuorateError(error.code, message, {
        outcome,
        detail: { ...error.detail, count },
        request: error.request,
        cause: error,
      });
    }
    return { count, previous: toEntries(previous), more };
  }

  /** Each page says at which group and revision the watch of its keys continues. */
  async #load(range: KvRange, options: CallOptions): Promise<Loaded> {
    const entries = new Map<string, KvEntry>();
    const marks: Mark[] = [];
    // Refuses an empty range, as `watch` does.
    this.watch(range);
    const cluster = countReplacements(this.#router);
    for await (const page of readPages(this.#router, this.#spanOf(range), 0, 0, options)) {
      for (const entry of page.entries.map(this.#scope.entry)) entries.set(entry.key, entry);
      marks.push({ ...page.covered, group: page.group, revision: page.revision });
    }
    if (cluster !== countReplacements(this.#router)) throw clusterReplacedError("The load of a followed map");
    const cursor = new Cursor(marks).toString();
    return { entries, revision: 0, watch: (signal) => this.watch(range, { cursor, signal }) };
  }
}

/** Throws `error`, unless it is `MEMORY_FULL`, which a delete gets only if it would read too much from disk (rule 55). */
export function findSmallerLimit(error: unknown, limit: number): number {
  if (!(error instanceof QuorateError) || error.code !== "MEMORY_FULL" || error.outcome !== "not-applied") throw error;
  if (limit === 1) throw error;
  // Half would often be just below the bound, and the history holds the deleted values too.
  return Math.ceil(limit / 4);
}
