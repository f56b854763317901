/**
 * Starts Drizzle's raw queries, such as `orm.run(sql)`, without waiting for an `await`, as its drivers for files do.
 *
 * The proxy driver leaves them lazy, so that they can be the items of a batch. So each is deferred: it starts before the next
 * call of its database, or in a microtask, unless a batch has taken it by then.
 *
 * Invariant: no batch takes a write that has started, and none that a batch has taken starts by itself.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { QuorateError } from "@quorate/base";
import type { DeferredCalls } from "../transactions/deferred-calls.ts";
import { parseQuery } from "./connection.ts";
import type { SqlInput } from "../types.ts";

/** A raw query of Drizzle. Its `then` calls `execute`. */
interface RawQuery {
  execute(): Promise<unknown>;
  getQuery(): { readonly sql: string; readonly params: SqlInput[] };
}

const RAW_METHODS = ["run", "all", "get", "values"] as const;

/** Drizzle's database, or one of its transactions. */
type Handle = Record<(typeof RAW_METHODS)[number], (query: unknown) => RawQuery> & {
  transaction(work: (tx: object) => unknown, config?: unknown): unknown;
};

interface Start {
  readonly call: () => void;
  result: Promise<unknown> | null;
}

export class RawQueries {
  readonly #deferred: DeferredCalls;
  readonly #findUnawaited: () => Set<Promise<unknown>> | undefined;
  readonly #starts = new WeakMap<object, Start>();

  /** @param findUnawaited - returns the results that the enclosing transaction awaits in place of its function. */
  constructor(deferred: DeferredCalls, findUnawaited: () => Set<Promise<unknown>> | undefined) {
    this.#deferred = deferred;
    this.#findUnawaited = findUnawaited;
  }

  /** Covers the raw queries of `handle`, and those of its transactions at any depth. */
  adopt<Given extends object>(given: Given): Given {
    const handle = given as unknown as Handle;
    for (const method of RAW_METHODS) {
      const create = handle[method].bind(handle);
      handle[method] = (query) => this.#defer(create(query));
    }
    const transaction = handle.transaction.bind(handle);
    handle.transaction = (work, config) => transaction((tx) => work(this.adopt(tx)), config);
    return given;
  }

  /** Keeps the raw queries among `items` from starting alone. Throws if a write has started already. */
  takeForBatch(items: readonly object[]): void {
    const raws = items.filter((item): item is RawQuery => this.#starts.has(item));
    for (const raw of raws) this.#deferred.cancel(this.#starts.get(raw)!.call);
    for (const raw of raws) {
      if (this.#starts.get(raw)!.result === null) continue;
      const { sql, params } = raw.getQuery();
      if (parseQuery(sql, params).isRead) continue;
      const message =
        "The batch was not run, because one of its raw writes has already run alone. Create raw queries within the call of batch, with no await or other query in between.";
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
    }
  }

  #defer(raw: RawQuery): RawQuery {
    const execute = raw.execute.bind(raw);
    const unawaited = this.#findUnawaited();
    const start: Start = {
      result: null,
      call: AsyncLocalStorage.bind(() => {
        start.result = execute();
        unawaited?.add(start.result);
        // The error reaches the function if that awaits the query, and otherwise fails the transaction.
        if (unawaited !== undefined) start.result.catch(() => undefined);
      }),
    };
    raw.execute = () => {
      this.#deferred.startAll();
      start.result ??= execute();
      unawaited?.delete(start.result);
      return start.result;
    };
    this.#starts.set(raw, start);
    this.#deferred.add(start.call);
    return raw;
  }
}
