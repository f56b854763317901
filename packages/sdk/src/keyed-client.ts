import type { Client, KeyLocation } from "@quorate/client";
import {
  type Caller,
  type CallOptions,
  KEY_LIST_MAX,
  type KeyedMachineDefinition,
  type KeyedShape,
  type ReadOptions,
} from "@quorate/machine";
import { machineClient, type RequestArguments } from "./machine-client.ts";
import { mergeKeys, type ReadKeys } from "./merge-keys.ts";

/** Typed client of the state machine of one key. */
export interface KeyClient<State, Command, Result, Query, Answer> {
  readonly key: string;
  /**
   * Applies a command exactly once and returns its result. On a QuorateError, `outcome` says
   * whether the command was applied.
   */
  call(command: Command, options?: CallOptions): Promise<Result>;
  /**
   * Answers a query without writing to the log. The answer is linearizable unless `options.level`
   * says otherwise. If the machine has no `query` function, call `read()` without a query. It then
   * returns the whole state of the key.
   */
  read(...query: RequestArguments<Query, ReadOptions>): Promise<Answer>;
  /**
   * Yields the present state of the key, then the latest state after each change. It continues
   * after lost connections, elections and outages, and ends when you leave the loop.
   */
  watch(options?: CallOptions): AsyncIterable<State>;
  /**
   * Returns the group that owns the key, and the node that leads this group, for example to show
   * them to users. Calls find the right node by themselves.
   */
  location(options?: CallOptions): Promise<KeyLocation>;
}

/** Typed client of many small state machines, one for each key. */
export interface KeyedClient<State, Command, Result, Query, Answer> {
  /**
   * Returns the client of one key. You need not create the key first, and this call sends nothing.
   *
   * @param key - 1 to 512 UTF-16 code units.
   * @throws QuorateError `BAD_OPTION` for any other key.
   */
  at(key: string): KeyClient<State, Command, Result, Query, Answer>;
  /**
   * Yields the keys whose state is no longer the initial one, in the order of their UTF-16 code
   * units. Keys that are added or removed during the iteration may be missing.
   */
  keys(options?: ReadOptions): AsyncIterable<string>;
}

/**
 * The keys are spread over many groups, and `keys()` reads them in pages from each group. It keeps
 * about this many keys in memory. So with more groups, the pages are smaller, but they have at
 * least `PAGE_MIN` keys.
 */
const BUFFERED_KEYS = 4_000;
const PAGE_MIN = 16;

/** Creates a typed client of the state machines that `definition` defines. */
export function keyedClient<State, Command, Result, Query, Answer>(
  { groups }: Pick<Client, "groups">,
  definition: KeyedMachineDefinition<State, Command, Result, Query, Answer>,
): KeyedClient<State, Command, Result, Query, Answer> {
  const { name, reducer } = definition;
  const endsWithClient = reducer.sessionEnded !== undefined;
  const typedClient = (caller: Caller): ReturnType<typeof machineClient<Shape>> => machineClient(caller, definition);
  type Shape = KeyedShape<State, Command, Result, Query, Answer>;
  return {
    at(key) {
      const machine = typedClient(groups.callerOf(name, key, { endsWithClient }));
      return {
        key,
        call: (command, options) => machine.call([key, command], options),
        async read(...request) {
          const [query = null, options = {}] = request;
          const reply = await machine.read({ kind: "ask", key, query: query as Query }, options);
          if (reply.kind !== "ask") throw new TypeError(`asked for the state of a key, and got ${reply.kind}`);
          return reply.answer;
        },
        watch: (options = {}) => machine.watch(key, options),
        location: (options) => groups.locate(name, key, options),
      };
    },
    async *keys(options = {}) {
      const callers = await groups.callersOf(name, options);
      const limit = Math.min(KEY_LIST_MAX, Math.max(PAGE_MIN, Math.floor(BUFFERED_KEYS / callers.length)));
      yield* mergeKeys(
        callers.map((caller): ReadKeys => {
          const machine = typedClient(caller);
          return async (after) => {
            const reply = await machine.read({ kind: "list", after, limit }, options);
            if (reply.kind !== "list") throw new TypeError(`asked for keys, and got ${reply.kind}`);
            return reply;
          };
        }),
      );
    },
  };
}
