import { argument, encodeCbor, sameBytes, type Uninferred } from "@quorate/base";
import {
  CALL_OPTIONS,
  type Caller,
  type CallOptions,
  type QueryWatchRequest,
  type Replying,
  type ReplyTo,
} from "@quorate/machine";
import { refuseMisplacedOptions, WAIT_MARKS } from "./misplaced-options.ts";
import { explainNewQuery, type QueriedMachine } from "./new-queries.ts";

/** The method behind `watchQuery`. */
export const WATCH_QUERY: unique symbol = Symbol.for("quorate.watchQuery");

export interface WatchesQueries {
  [WATCH_QUERY]?(query: unknown, options: CallOptions | undefined): AsyncIterable<unknown>;
}

/** What `q.machine(reducer)` or `q.keyed(rooms).at(key)` returns. */
export interface QueryTarget<Query, Answer> {
  call(command: never): Promise<unknown>;
  read(query: Query): Promise<Answer>;
}

const ARGUMENTS: argument.Signature = {
  target: (target) =>
    (target as WatchesQueries | null | undefined)?.[WATCH_QUERY] === undefined
      ? "q.machine(reducer), q.keyed(rooms).at(key) or one of their named queries, for a machine made by fromReducer"
      : "",
  query: argument.anything,
  options: argument.options(CALL_OPTIONS),
};

/**
 * Yields the answer to a query of a reducer or of one of its rooms, and then each answer that differs from the last
 * one. The node runs the query, so the state may have any size. A slow reader gets only the newest answer.
 *
 * It continues after lost connections, elections and moves, and ends when you leave the loop. There is no time limit
 * unless `options.timeoutMs` sets one.
 *
 * @throws QuorateError `REFUSED` if a named query calls `refuse`, `BAD_COMMAND` if a query throws, and `TOO_LARGE` for an answer above 4 MiB.
 * @example
 * ```ts
 * import { connect, fromReducer, watchQuery } from "quorate";
 *
 * const stock = fromReducer({
 *   name: "stock",
 *   version: 1,
 *   initial: 0,
 *   commands: { add: (count, amount: number) => [count + amount, null] },
 *   queries: { has: (count, wanted: number) => count >= wanted },
 * });
 * for await (const hasTen of watchQuery(connect().machine(stock).has, 10)) console.log(hasTen);
 * ```
 */
export function watchQuery<Argument, Answer>(
  method: (argument: Argument) => Promise<Answer>,
  argument: Uninferred<Argument>,
  options?: CallOptions,
): AsyncIterable<Answer>;
/** Follows a named query that has no argument. */
export function watchQuery<Answer>(method: () => Promise<Answer>): AsyncIterable<Answer>;
/** Follows the answer to any query of `target`. */
export function watchQuery<Query, Answer, const Sent extends Uninferred<Query>>(
  target: QueryTarget<Query, Answer>,
  query: Sent,
  options?: CallOptions,
): AsyncIterable<Sent extends Replying<Query> ? ReplyTo<Query, Sent, Answer> : Answer>;
export function watchQuery(target: unknown, query?: unknown, options?: CallOptions): AsyncIterable<unknown> {
  argument.checkArguments("watchQuery", ARGUMENTS, arguments);
  if (typeof target !== "function") refuseMisplacedOptions("watchQuery(target, ", query, options, WAIT_MARKS);
  return (target as WatchesQueries)[WATCH_QUERY]!(typeof target === "function" ? query : (query ?? null), options);
}

/** Yields the encoded answers, without repetitions. */
export async function* watchAnswers(
  caller: Caller,
  definition: QueriedMachine,
  request: QueryWatchRequest,
  options: CallOptions | undefined,
): AsyncGenerator<Uint8Array, void> {
  const encoded = encodeCbor(request);
  let last: Uint8Array | null = null;
  try {
    for await (const { bytes } of caller.watch(definition.name, () => encoded, { ...options, newestOnly: true })) {
      if (last !== null && sameBytes(last, bytes)) continue;
      last = bytes;
      // A copy, because the reader may change the byte arrays of its answer.
      yield new Uint8Array(bytes);
    }
  } catch (error) {
    throw explainNewQuery(error, definition, request.read);
  }
}
