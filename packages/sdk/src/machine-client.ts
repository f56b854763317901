import { argument, describeThrown, QuorateError, refuseIdempotencyKey } from "@quorate/base";
import {
  type Caller,
  type CallOptions,
  type DeclaredReplies,
  hasImmutableStates,
  idempotentAddress,
  type IfReplying,
  machineAddress,
  type MachineCallOptions,
  type MachineDefinition,
  type NamedMethods,
  type ReadOptions,
  type Reply,
  type Shape,
  withSortedFields,
} from "@quorate/machine";
import { CALL_MARKS, READ_MARKS, refuseMisplacedOptions, WAIT_MARKS } from "./misplaced-options.ts";
import { addNamedMethods, takesNoQuery } from "./named-methods.ts";
import { explainNewQuery } from "./new-queries.ts";
import { WATCH_QUERY, watchAnswers, type WatchesQueries } from "./watch-query.ts";
import { encodeWithKey, explainOldLog } from "./idempotent-call.ts";

/** Accepts what `fromReducer` and `keyed` return, and a hand-written definition. */
export const DEFINITION_RULE: argument.ArgumentRule = argument.fields({
  name: argument.text(1),
  codecs: argument.fields({}),
});
const CLIENT_ARGUMENTS = { caller: argument.fields({}), definition: DEFINITION_RULE };
const CALL_PARAMETERS: readonly string[] = ["command", "options"];
export const READ_PARAMETERS: readonly string[] = ["query", "options"];

/**
 * The arguments of a method: a request and its options. The request is optional if its type
 * includes `null`.
 */
export type RequestArguments<Request, Options> = null extends Request
  ? [request?: Request, options?: Options]
  : [request: Request, options?: Options];

/** Returns the request for a watch of all events after a revision; 0 means from the beginning. */
export type WatchRequest<S extends Shape> = (afterRevision: number) => S["watch"];

/** Typed client of an application's own state machine. */
export interface MachineClient<S extends Shape> {
  /**
   * Applies a command exactly once and returns its result. On a QuorateError, `outcome` says
   * whether the command was applied.
   */
  call(command: S["command"], options?: MachineCallOptions): Promise<S["result"]>;
  /**
   * Answers a query without writing to the log. Linearizable unless `options.level` says otherwise.
   * A machine made by `fromReducer` returns its whole state: `await client.read()`.
   */
  read(...query: RequestArguments<S["query"], ReadOptions>): Promise<S["answer"]>;
  /**
   * Yields the events of a watch. It continues after lost connections, elections and outages, and
   * ends when you leave the loop. There is no time limit unless `options.timeoutMs` sets one.
   *
   * A machine made by `fromReducer` yields its present state, then the latest state after each
   * change: `for await (const state of client.watch())`. `watchQuery` follows only the answer to a query.
   *
   * @param request - the request, or a function that returns it. The function is called again after
   * each lost connection. It gets the last revision whose events were all delivered, so the watch
   * can continue there. With a fixed request, events may be delivered again after a lost
   * connection.
   * @throws QuorateError `COMPACTED` if the request depends on that revision, and another cluster has
   * replaced this one, as after a restore.
   */
  watch(...request: RequestArguments<S["watch"] | WatchRequest<S>, CallOptions>): AsyncIterable<S["event"]>;
}

/** A {@link MachineClient}, with a method for each named command and query, and `DeclaredReplies` if the machine uses `WithReply`. */
export type MachineClientOf<S extends Shape> = IfReplying<
  S["command"] | S["query"],
  DeclaredReplies<S["command"], S["result"], S["query"], S["answer"]>
> &
  NamedMethods<S["command"], S["query"]> &
  MachineClient<S>;

/** Creates a typed client of the state machine that `definition` defines. */
export function machineClient<S extends Shape>(caller: Caller, definition: MachineDefinition<S>): MachineClientOf<S> {
  argument.checkArguments("machineClient", CLIENT_ARGUMENTS, arguments);
  const { name, codecs } = definition;
  const isKeyed = definition.positions !== undefined;
  const callWithKey = (
    command: S["command"],
    address: string,
    bytes: Uint8Array,
    options: MachineCallOptions,
  ): Promise<Reply> => {
    const { idempotencyKey, ...others } = options;
    if (idempotencyKey === null) return caller.call(address, bytes, others);
    // The keys of any other machine that is spread over groups could not move with its data.
    if (isKeyed && !("reducer" in definition)) refuseIdempotencyKey("call", options);
    const sorted = withSortedFields(command);
    const sortedBytes = sorted === command ? bytes : prepare(name, "command", () => codecs.command.encode(sorted));
    return caller
      .call(idempotentAddress(address), encodeWithKey(name, idempotencyKey, bytes, sortedBytes), others)
      .catch((error: unknown) => explainOldLog(error, name));
  };
  const client: MachineClient<S> & WatchesQueries = {
    async call(command: S["command"], options?: MachineCallOptions) {
      argument.refuseSurplus("call", CALL_PARAMETERS, arguments);
      refuseMisplacedOptions("call(", command, options, CALL_MARKS);
      const bytes = prepare(name, "command", () => codecs.command.encode(command));
      const address = prepare(name, "command", () => machineAddress(definition, command));
      const reply = await (options?.idempotencyKey === undefined
        ? caller.call(address, bytes, options)
        : callWithKey(command, address, bytes, options));
      return codecs.result.decode(reply.bytes);
    },
    async read(query: S["query"] = null, options?: ReadOptions) {
      argument.refuseSurplus("read", READ_PARAMETERS, arguments);
      refuseMisplacedOptions("read(", query, options, READ_MARKS, takesNoQuery(definition));
      const bytes = prepare(name, "query", () => codecs.query.encode(query));
      try {
        return codecs.answer.decode((await caller.read(name, bytes, options === undefined ? {} : options)).bytes);
      } catch (error) {
        throw explainNewQuery(error, definition, bytes);
      }
    },
    async *watch(request = null, options = {}) {
      argument.refuseSurplus("watch", ["request", "options"], arguments);
      refuseMisplacedOptions("watch(", request, arguments[1], WAIT_MARKS, hasImmutableStates(definition));
      const requestAfter = typeof request === "function" ? (request as WatchRequest<S>) : (): unknown => request;
      const encodeRequest = (afterRevision: number): Uint8Array =>
        prepare(name, "watch", () => codecs.watch.encode(requestAfter(afterRevision)));
      // Each event of a reducer is its whole state. The caller refuses options that are not an object.
      const isObject = typeof options === "object" && options !== null && !Array.isArray(options);
      const watchOptions = isObject && hasImmutableStates(definition) ? { ...options, newestOnly: true } : options;
      for await (const { bytes } of caller.watch(name, encodeRequest, watchOptions)) yield codecs.event.decode(bytes);
    },
  };
  if (!isKeyed && hasImmutableStates(definition)) {
    client[WATCH_QUERY] = async function* (query, options) {
      const read = prepare(name, "query", () => codecs.query.encode(query));
      for await (const bytes of watchAnswers(caller, definition, { read }, options)) yield codecs.answer.decode(bytes);
    };
    addNamedMethods(client, definition);
  }
  return client as MachineClientOf<S>;
}

/** Runs code of `machine` on a request that is about to be sent. Its errors become `BAD_COMMAND`. */
export function prepare<T>(machine: string, what: string, run: () => T): T {
  try {
    return run();
  } catch (cause) {
    if (cause instanceof QuorateError) throw cause;
    const message = `The ${what} for machine "${machine}" was not sent: ${cause instanceof Error ? cause.message : describeThrown(cause)}`;
    throw new QuorateError("BAD_COMMAND", message, { outcome: "not-applied", detail: { machine }, cause });
  }
}
