import { argument, QuorateError } from "@quorate/base";
import {
  addressOf,
  type Caller,
  type CallOptions,
  callOptionsOf,
  clusterReplacedError,
  defaultTimeoutOf,
  lineageOf,
  NEEDED_REVISION,
  type ReadOptions,
  readOptionsOf,
  type Reply,
} from "@quorate/machine";
import { kvCodecs, kvCommands } from "../machine/codecs.ts";
import {
  type Answer,
  type Command,
  FLAG_COUNT_ONLY,
  type Query,
  type RangeDone,
  type ReadTransaction,
  type Result,
} from "../machine/command.ts";
import { KV_NAME } from "../machine/machine.ts";
import { KV_ARGUMENTS } from "./arguments.ts";
import {
  checkKey,
  toEntries,
  toEntry,
  toKeyRange,
  type KvEntry,
  type KvRange,
  type KvReadOptions,
  type LifetimeOptions,
  type PutOptions,
  type RangeOptions,
  type Value,
} from "./entry.ts";
import { KvError, toKvError } from "./errors.ts";
import { follow, loadAtRevision } from "./follow.ts";
import type { FollowedMap, FollowOptions } from "./followed-map.ts";
import type { BoundWriteResult, Kv, KvPage, KvRead, KvStatus, WriteResult } from "./kv.ts";
import { type ScanSource, SnapshotScan } from "./snapshot-scan.ts";
import type { ExpectedState, TransactionResult } from "./transaction.ts";
import {
  OPERATIONS,
  encodeRangeFlags,
  toReadTransaction,
  toOperationResult,
  TransactionBuilder,
} from "./transaction-builder.ts";
import { KvWatch, type WatchOptions } from "./watch.ts";

/** How often a read of several pages begins, if the history drops its revision before the last page. */
const READ_ATTEMPTS_MAX = 10;

/**
 * Creates a typed client for the key-value store.
 *
 * @param machine - name of the state machine that contains the store. The default is `kv`.
 */
export function kv(caller: Caller, machine: string = KV_NAME): Kv {
  return argument.withCheckedArguments("kv", new KvClient(caller, machine) as Kv, KV_ARGUMENTS, [
    "watch",
    "scan",
    "transaction",
  ]);
}

type ResultOf<K extends Command["kind"]> = Extract<Result, { readonly kind: K }>;
type AnswerOf<K extends Answer["kind"]> = Extract<Answer, { readonly kind: K }>;

/** Implements `Kv` by commands and queries to the key-value machine. */
class KvClient implements Kv {
  readonly #caller: Caller;
  readonly #machine: string;
  /** Called after each read. See `#inOneCluster`. */
  readonly #checkCluster: (() => void) | null;

  constructor(caller: Caller, machine: string, checkCluster: (() => void) | null = null) {
    this.#caller = caller;
    this.#machine = machine;
    this.#checkCluster = checkCluster;
  }

  async put(
    key: string,
    value: Value,
    options: PutOptions = {},
  ): Promise<BoundWriteResult & { previous: KvEntry | null }> {
    const { command } = OPERATIONS.put(key, value, options);
    const sessionEnd = options.ephemeral === true ? this.#getSessionEnd(options) : null;
    const reply = await this.#send(command, options);
    return {
      revision: reply.revision,
      ...(sessionEnd && (await sessionEnd)),
      previous: toEntry(decodeResult("put", reply).previous),
    };
  }

  async touch(key: string, options: LifetimeOptions & CallOptions = {}): Promise<BoundWriteResult> {
    const { command } = OPERATIONS.touch(key, options);
    const sessionEnd = options.ephemeral === true ? this.#getSessionEnd(options) : null;
    const reply = await this.#send(command, options);
    decodeResult("put", reply);
    return { revision: reply.revision, ...(sessionEnd && (await sessionEnd)) };
  }

  async get(key: string, options: KvReadOptions = {}): Promise<KvEntry | null> {
    return (await this.read(key, options)).entry;
  }

  async read(key: string, options: KvReadOptions = {}): Promise<KvRead> {
    const query: Query = { kind: "get", key: checkKey(key), atRevision: options.atRevision ?? 0 };
    const [{ entry }, reply] = await this.#read("get", query, options);
    return { entry: toEntry(entry), revision: getReadRevision(reply, options), logTimeMs: reply.logTimeMs };
  }

  async delete(
    key: string,
    options: CallOptions & { readonly previous?: boolean } = {},
  ): Promise<WriteResult & { deleted: boolean; previous: KvEntry | null }> {
    const { revision, count, previous } = await this.deleteRange({ key }, options);
    return { revision, deleted: count > 0, previous: previous[0] ?? null };
  }

  async deleteRange(
    range: KvRange,
    options: CallOptions & { readonly previous?: boolean; readonly limit?: number } = {},
  ): Promise<WriteResult & { count: number; previous: readonly KvEntry[]; more: boolean }> {
    const reply = await this.#send(OPERATIONS.deleteRange(range, options).command, options);
    const { count, previous, more } = decodeResult("delete", reply);
    return { revision: reply.revision, count, previous: toEntries(previous), more };
  }

  async range(range: KvRange, options: RangeOptions = {}): Promise<KvPage> {
    const [{ entries, next }, reply] = await this.#readPage(range, options, encodeRangeFlags(options));
    return { revision: getReadRevision(reply, options), entries: toEntries(entries), next };
  }

  async *scan(range: KvRange, options: RangeOptions = {}): AsyncGenerator<KvEntry, void, undefined> {
    const { atRevision = 0, allowMixedRevisions = false } = options;
    const isPlain = atRevision !== 0 || allowMixedRevisions;
    const parts = isPlain ? this.#readPages(range, options) : new SnapshotScan(this.#sourceOf(range), options).parts();
    for await (const { entries } of parts) yield* entries;
  }

  /** Reads each page at the revision of the one before. Unless the caller has named it, a dropped one gives way to the present. */
  async *#readPages(range: KvRange, options: RangeOptions): AsyncGenerator<KvPage, void, undefined> {
    let remaining = options.limit ?? 0;
    let reader = this.#inOneCluster();
    let page = await reader.range(range, options);
    for (;;) {
      yield page;
      if (remaining > 0) remaining -= page.entries.length;
      if (page.next === "" || (options.limit !== undefined && options.limit > 0 && remaining <= 0)) return;
      const rest = { ...options, limit: remaining, after: page.next };
      try {
        page = await reader.range(range, { ...rest, atRevision: page.revision });
      } catch (error) {
        if (!mayGoOn(error, options)) throw error;
        // The caller has the earlier entries, so the scan cannot begin again.
        reader = this.#inOneCluster();
        page = await reader.range(range, rest);
      }
    }
  }

  async count(range: KvRange, options: KvReadOptions = {}): Promise<{ revision: number; count: number }> {
    try {
      return await repeatIfCompacted(options, () => this.#inOneCluster().#countAtOneRevision(range, options));
    } catch (error) {
      if (!mayGoOn(error, options)) throw error;
    }
    // The history is shorter than a count takes. A scan outlasts it, but must transfer the keys.
    const total = { revision: 0, count: 0 };
    const scan = new SnapshotScan(this.#sourceOf(range), { ...readOptionsOf(options), keysOnly: true });
    for await (const { revision, entries } of scan.parts()) {
      total.revision = revision;
      total.count += entries.length;
    }
    return total;
  }

  async #countAtOneRevision(range: KvRange, options: KvReadOptions): Promise<{ revision: number; count: number }> {
    let count = 0;
    let pageOptions: RangeOptions = options;
    for (;;) {
      const [page, reply] = await this.#readPage(range, pageOptions, FLAG_COUNT_ONLY);
      const revision = getReadRevision(reply, pageOptions);
      count += page.count;
      if (page.next === "") return { revision, count };
      pageOptions = { ...options, after: page.next, atRevision: revision };
    }
  }

  async compareAndSet(
    key: string,
    expected: ExpectedState,
    value: Value | null,
    options: LifetimeOptions & CallOptions = {},
  ): Promise<BoundWriteResult & { swapped: boolean; found: KvEntry | null }> {
    const { command } = OPERATIONS.compareAndSet(key, expected, value, options);
    const sessionEnd = options.ephemeral === true ? this.#getSessionEnd(options) : null;
    const reply = await this.#send(command, options);
    const { swapped, found } = decodeResult("compareAndSet", reply);
    return { revision: reply.revision, ...(sessionEnd && (await sessionEnd)), swapped, found: toEntry(found) };
  }

  async increment(key: string, by: number = 1, options: CallOptions = {}): Promise<WriteResult & { value: number }> {
    const reply = await this.#send(OPERATIONS.increment(key, by).command, options);
    return { revision: reply.revision, value: decodeResult("increment", reply).value };
  }

  async append(key: string, tail: Value, options: CallOptions = {}): Promise<WriteResult & { bytes: number }> {
    const reply = await this.#send(OPERATIONS.append(key, tail).command, options);
    return { revision: reply.revision, bytes: decodeResult("append", reply).bytes };
  }

  transaction(): TransactionBuilder {
    return new TransactionBuilder(async (command, options): Promise<TransactionResult> => {
      const reads = toReadTransaction(command);
      if (reads !== null) return repeatIfCompacted({}, () => this.#inOneCluster().#readTransaction(reads, options));
      const reply = await this.#send(command, options);
      const { succeeded, results } = decodeResult("transaction", reply);
      return { revision: reply.revision, succeeded, results: results.map(toOperationResult) };
    });
  }

  watch(range: KvRange, options: WatchOptions = {}): KvWatch {
    return new KvWatch(this.#caller, this.#machine, range, options);
  }

  follow(range: string | KvRange, options: FollowOptions = {}): Promise<FollowedMap> {
    const keys = typeof range === "string" ? { prefix: range } : range;
    return follow((callOptions) => loadAtRevision(this.#sourceOf(keys), callOptions), options);
  }

  async compact(revision: number, options: CallOptions = {}): Promise<WriteResult & { compactedTo: number }> {
    const reply = await this.#send({ kind: "compact", revision }, options);
    return { revision: reply.revision, compactedTo: decodeResult("compact", reply).compactedTo };
  }

  async status(options: ReadOptions = {}): Promise<KvStatus> {
    const [{ kind: _, ...status }, reply] = await this.#read("status", { kind: "status" }, options);
    return { revision: reply.revision, ...status };
  }

  /** Returns a client for a read of several pages. It throws `COMPACTED` if a page is from another cluster than the first. */
  #inOneCluster(): KvClient {
    const lineage = lineageOf(this.#caller);
    let first: number | undefined;
    return new KvClient(this.#caller, this.#machine, () => {
      first ??= lineage.replacements;
      if (first !== lineage.replacements)
        throw new KvError("COMPACTED", clusterReplacedError("A read of several pages").message, "cluster", 0, 0);
    });
  }

  #sourceOf(range: KvRange): ScanSource {
    const reader = this.#inOneCluster();
    return {
      read: (options) => reader.range(range, options),
      watch: (options) => this.watch(range, options),
      defaultTimeoutMs: defaultTimeoutOf(this.#caller),
      sleep: (ms, signal) => this.#sleep(range, ms, signal),
    };
  }

  /** A `Caller` has no timer but the time limits of its requests. So this awaits that of a watch that never reports. */
  async #sleep(range: KvRange, timeoutMs: number, signal: AbortSignal): Promise<void> {
    const silent = this.watch(range, { fromRevision: Number.MAX_SAFE_INTEGER, timeoutMs, signal });
    try {
      for await (const _ of silent);
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "DEADLINE") throw error;
    }
  }

  /**
   * Runs a read-only transaction. If some ranges did not fit into the first answer, reads them
   * afterwards, one by one, at the revision of that answer.
   */
  async #readTransaction(query: ReadTransaction, options: CallOptions): Promise<TransactionResult> {
    const [{ succeeded, results: firstResults }, { revision }] = await this.#read("transaction", query, options);
    const results = [...firstResults];
    const ranges = succeeded ? query.operations : query.otherwise;
    for (const range of ranges.slice(firstResults.length)) {
      const at = { atRevision: revision };
      const [answer] = await this.#read("range", { ...range, ...at }, { ...options, ...at });
      results.push(answer);
    }
    return { revision, succeeded, results: results.map(toOperationResult) };
  }

  /**
   * Returns a signal that aborts when the current session ends. The store then deletes the
   * ephemeral keys of this session. Must be called before the write. After the write, the session
   * might already have ended, and this method would return the signal of the next session. The
   * caller would then not learn that the key was deleted.
   *
   * The write must not wait for the result, or later commands would overtake it. It never rejects: without a session,
   * the write fails with its own error. If the write succeeds all the same, its session counts as ended.
   */
  async #getSessionEnd(options: CallOptions): Promise<{ readonly sessionEnded: AbortSignal }> {
    try {
      return { sessionEnded: (await this.#caller.session(callOptionsOf(options))).ended };
    } catch (error) {
      const unknownSession = new AbortController();
      unknownSession.abort(error);
      return { sessionEnded: unknownSession.signal };
    }
  }

  #send(command: Command, options: CallOptions): Promise<Reply> {
    const bytes = kvCodecs.command.encode(command);
    return this.#caller.call(
      addressOf(this.#machine, kvCommands.versionOf(command, "kv")),
      bytes,
      callOptionsOf(options),
    );
  }

  #readPage(range: KvRange, options: RangeOptions, flags: number): Promise<readonly [RangeDone, Reply]> {
    const { after = "", limit = 0, atRevision = 0 } = options;
    return this.#read("range", { kind: "range", range: toKeyRange(range), after, limit, flags, atRevision }, options);
  }

  async #read<K extends Exclude<Answer["kind"], "refused">>(
    kind: K,
    query: Query,
    options: KvReadOptions,
  ): Promise<readonly [AnswerOf<K>, Reply]> {
    const { atRevision = 0 } = options;
    const readOptions = readOptionsOf(options);
    if (atRevision > 0 && options.level === "stale") Object.assign(readOptions, { [NEEDED_REVISION]: atRevision });
    const reply = await this.#caller.read(this.#machine, kvCodecs.query.encode(query), readOptions);
    this.#checkCluster?.();
    const answer = kvCodecs.answer.decode(reply.bytes);
    expectKind(kind, answer);
    if (reply.revision < atRevision) {
      throw new QuorateError(
        "TOO_STALE",
        `Cannot read at revision ${atRevision}: the replica has applied the log only up to revision ${reply.revision}. Read at that revision, or with the level "linearizable".`,
        { outcome: "not-applied", detail: { atRevision, revision: reply.revision } },
      );
    }
    return [answer as AnswerOf<K>, reply];
  }
}

/** Whether the history has dropped a revision that the read itself has chosen, and not its caller. */
function mayGoOn(error: unknown, { atRevision = 0 }: KvReadOptions): boolean {
  return atRevision === 0 && error instanceof QuorateError && error.code === "COMPACTED";
}

async function repeatIfCompacted<T>(options: KvReadOptions, read: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await read();
    } catch (error) {
      if (!mayGoOn(error, options) || attempt === READ_ATTEMPTS_MAX) throw error;
    }
  }
}

/** Decodes the result of a command. Throws KvError if the store refused it. */
function decodeResult<K extends Command["kind"]>(kind: K, reply: Reply): ResultOf<K> {
  const result = kvCodecs.result.decode(reply.bytes);
  expectKind(kind, result);
  return result as ResultOf<K>;
}

/** Returns the revision that a read reflects. */
function getReadRevision(reply: Reply, options: KvReadOptions): number {
  const { atRevision = 0 } = options;
  return atRevision === 0 ? reply.revision : atRevision;
}

/** Throws KvError for a refusal, and TypeError for a message of another kind than expected. */
function expectKind(kind: string, message: Result | Answer): void {
  if (message.kind === "refused") throw toKvError(message);
  if (message.kind !== kind) {
    throw new TypeError(`The key-value store sent a result of kind ${message.kind}, but ${kind} was expected.`);
  }
}
