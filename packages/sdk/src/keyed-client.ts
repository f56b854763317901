import { argument } from "@quorate/base";
import { type Client, type KeyLocation, type RangeRouter, routerOf } from "@quorate/client";
import {
  type FullKeyedShape,
  KEY_LENGTH_MAX,
  type KeyedMachineDefinition,
  type RoomsDefinition,
  withAllQueries,
} from "@quorate/keyed";
import {
  CALL_OPTIONS,
  type Caller,
  type CallOptions,
  type DeclaredReplies,
  type NamedMethods,
  namesOf,
  type IfReplying,
  machineAddress,
  type MachineCallOptions,
  PARTICIPANT,
  type PlannedCommand,
  READ_OPTIONS,
  type ReadCheck,
  type ReadOptions,
  readOptionsOf,
  type Replying,
  type ReplyTo,
  type Span,
  type Transactional,
  type TransactionScope,
} from "@quorate/machine";
import { ALL_KEYS, routingKeyOfRoom, spanOfKey } from "@quorate/ranges";
import { withLargeAnswers } from "./large-rooms.ts";
import {
  DEFINITION_RULE,
  machineClient,
  type MachineClient,
  prepare,
  READ_PARAMETERS,
  type RequestArguments,
} from "./machine-client.ts";
import { type Listing, listRooms } from "./room-pages.ts";
import {
  CALL_MARKS,
  findMisplacedOptions,
  READ_MARKS,
  refuseMisplacedOptions,
  refuseOptionsInTransaction,
} from "./misplaced-options.ts";
import { addNamedMethods, takesNoQuery } from "./named-methods.ts";
import { explainNewQuery } from "./new-queries.ts";
import { GroupsWatch, type RoomsWatch, type WatchAllOptions } from "./rooms-watch.ts";
import { misuse } from "./transactions/arguments.ts";
import { WATCH_QUERY, watchAnswers, type WatchesQueries } from "./watch-query.ts";

const AT_ARGUMENTS = { key: argument.anything };

/** Typed client of the state machine of one key. */
export interface KeyClient<State, Command, Result, Query, Answer> extends Transactional<
  Command,
  Result,
  RoomInTransaction<Command, Query, Answer>
> {
  readonly key: string;
  /**
   * Applies a command exactly once and returns its result. On a QuorateError, `outcome` says
   * whether the command was applied.
   */
  call(command: Command, options?: MachineCallOptions): Promise<Result>;
  /**
   * Answers a query without writing to the log. The answer is linearizable unless `options.level`
   * says otherwise. If the machine has no `query` function, call `read()` without a query. It then
   * returns the whole state of the key.
   */
  read(...query: RequestArguments<Query, ReadOptions>): Promise<Answer>;
  /**
   * Yields the present state of the key, then the latest state after each change. It continues
   * after lost connections, elections and outages, and ends when you leave the loop. `watchQuery` follows only the
   * answer to a query.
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
   * units. Keys that are added or removed during the iteration may be missing. The time limit applies
   * to each page.
   */
  keys(options?: KeysOptions): AsyncIterable<string>;
  /** Like `keys`, but yields each key with the answer that `query` declares by `WithReply`. */
  entries<Sent extends Replying<Query>>(
    options: KeysOptions & { readonly query: Sent },
  ): AsyncIterable<[key: string, answer: ReplyTo<Query, Sent, Answer>]>;
  /** Like `keys`, but yields each key with the answer to `query`. */
  entries(options: KeysOptions & { readonly query: Query }): AsyncIterable<[key: string, answer: Answer]>;
  /** Like `keys`, but yields each key with its state. */
  entries(options?: KeysOptions): AsyncIterable<[key: string, state: State]>;
  /**
   * Yields all rooms, and then each room that changes. It continues after lost connections, outages and moves, and
   * ends when you leave the loop. Changes of different rooms have no common order.
   */
  watchAll(options?: WatchAllOptions): RoomsWatch<State>;
}

/** A {@link KeyedClient}, whose rooms have a method for each named command and query, and `DeclaredReplies` if the machine uses `WithReply`. */
export type KeyedClientOf<State, Command, Result, Query, Answer> = IfReplying<
  Command | Query,
  {
    at(
      key: string,
    ): DeclaredReplies<Command, Result, Query, Answer> &
      NamedMethods<Command, Query> &
      KeyClient<State, Command, Result, Query, Answer>;
  }
> &
  KeyedClient<State, Command, Result, Query, Answer>;

/** Options of `keys` and `entries`. */
export interface KeysOptions extends ReadOptions {
  /** Only keys that begin with this. */
  readonly prefix?: string;
  /** Only keys after this one. To continue an iteration, pass the last key that it has yielded. */
  readonly after?: string;
}

/** A room within `transact`. */
export interface RoomInTransaction<Command, Query, Answer> {
  read<Sent extends Replying<Query>>(query: Sent): Promise<ReplyTo<Query, Sent, Answer>>;
  read(...query: null extends Query ? [query?: Query] : [query: Query]): Promise<Answer>;
  /** Applies a command at the commit. If the room refuses it, `transact` throws `REFUSED`. */
  call(command: Command): void;
}

const keyStart = argument.text(0, KEY_LENGTH_MAX);
const keysOptions = { ...READ_OPTIONS, prefix: keyStart, after: keyStart };
const LIST_ARGUMENTS = {
  keys: { options: argument.options(keysOptions) },
  entries: { options: argument.options({ ...keysOptions, query: argument.anything }) },
};
const WATCH_ALL_ARGUMENTS = {
  options: argument.options({ ...CALL_OPTIONS, prefix: keyStart, cursor: argument.text() }),
};

/** Creates a typed client of the state machines that `definition` defines. */
export function keyedClient<State, Command, Result, Query, Answer>(
  client: Pick<Client, "groups">,
  definition: KeyedMachineDefinition<State, Command, Result, Query, Answer>,
): KeyedClientOf<State, Command, Result, Query, Answer> {
  argument.checkArguments("keyedClient", { client: argument.fields({}), definition: DEFINITION_RULE }, arguments);
  return anyRoomsClient(client, definition);
}

/**
 * Also takes deployed rooms, whose definition is internal.
 *
 * @param wrap - returns the caller for reads.
 */
export function anyRoomsClient<State, Command, Result, Query, Answer>(
  { groups }: Pick<Client, "groups">,
  definition: RoomsDefinition<State, Command, Result, Query, Answer>,
  wrap: typeof withLargeAnswers = withLargeAnswers,
): KeyedClientOf<State, Command, Result, Query, Answer> {
  const [name, endsWithClient] = [definition.name, definition.reducer?.sessionEnded !== undefined];
  const hasNames = Object.values(namesOf(definition)).flat().length > 0;
  const typedClient = (caller: Caller): MachineClient<Shape> => machineClient(caller, withAllQueries(definition));
  type Shape = FullKeyedShape<State, Command, Result, Query, Answer>;
  async function* list(
    method: "keys" | "entries",
    values: readonly [options?: KeysOptions | undefined],
  ): ReturnType<typeof listRooms> {
    argument.checkArguments(method, LIST_ARGUMENTS[method], values);
    const [given = {}] = values;
    const { prefix = "", after = "", query } = given as KeysOptions & { readonly query?: Query };
    const options = readOptionsOf(given);
    const content = method === "keys" ? "keys" : query === undefined ? "states" : { query };
    const read: Listing["read"] = (group, page) =>
      typedClient(wrap(getRouter().callerOf(group), getRouter)).read(page as Shape["query"], options);
    yield* listRooms({ router: getRouter(), machine: name, options, prefix, content, read }, [ALL_KEYS], after);
  }
  const getRouter = (): RangeRouter => routerOf({ groups });
  const client: KeyedClient<State, Command, Result, Query, Answer> = {
    at(key) {
      argument.checkArguments("keyed.at", AT_ARGUMENTS, arguments);
      const caller = groups.callerOf(name, key, { endsWithClient });
      // Most handles make one call, or are a part of a transaction.
      let [forCalls, forReads]: (MachineClient<Shape> | undefined)[] = [];
      const reader = (): Caller => wrap(caller, getRouter);
      const handle: KeyClient<State, Command, Result, Query, Answer> & WatchesQueries = {
        key,
        [PARTICIPANT]: {
          connection: groups,
          plan: (command) => planCall(definition, key, command),
          view: (scope) => viewRoom(definition, key, reader, scope),
        },
        call(command, ...rest) {
          const error = findMisplacedOptions("call(", command, rest[0], CALL_MARKS);
          if (error !== null) return Promise.reject(error);
          return (forCalls ??= typedClient(caller)).call([key, command], ...rest);
        },
        async read(...request: [query?: Query, options?: ReadOptions]) {
          argument.refuseSurplus("read", READ_PARAMETERS, request);
          refuseMisplacedOptions("read(", request[0], request[1], READ_MARKS, takesNoQuery(definition));
          const [query = null, options = {}] = request;
          const reply = await (forReads ??= typedClient(reader())).read(
            { kind: "ask", key, query: query as Query },
            options,
          );
          if (reply.kind !== "ask") throw new TypeError(`asked for the state of a key, and got ${reply.kind}`);
          return reply.answer;
        },
        watch: (...values) => (forCalls ??= typedClient(caller)).watch(key, ...values),
        [WATCH_QUERY]: (query, options) => watchRoomQuery(caller, definition, key, query as Query, options),
        location: (...values) => groups.locate(name, key, ...values),
      };
      return hasNames ? addNamedMethods(handle, definition) : handle;
    },
    async *keys(...values) {
      for await (const [key] of list("keys", values)) yield key;
    },
    entries: (...values: [options?: KeysOptions]) => list("entries", values) as AsyncIterable<[string, never]>,
    watchAll(options = {}) {
      argument.checkArguments("watchAll", WATCH_ALL_ARGUMENTS, arguments);
      return new GroupsWatch(routerOf({ groups }), name, options);
    },
  };
  return client as KeyedClientOf<State, Command, Result, Query, Answer>;
}

async function* watchRoomQuery<State, Command, Result, Query, Answer>(
  caller: Caller,
  definition: RoomsDefinition<State, Command, Result, Query, Answer>,
  key: string,
  query: Query,
  options: CallOptions | undefined,
): AsyncGenerator<Answer, void> {
  const { name, codecs } = definition;
  const read = prepare(name, "query", () => codecs.query.encode({ kind: "ask", key, query }));
  for await (const bytes of watchAnswers(caller, definition, { read, prefix: key }, options)) {
    const reply = codecs.answer.decode(bytes);
    yield reply.answer;
  }
}

function planCall<State, Command, Result, Query, Answer>(
  definition: RoomsDefinition<State, Command, Result, Query, Answer>,
  key: string,
  command: Command,
): PlannedCommand<Result> {
  const { name, codecs } = definition;
  const bytes = prepare(name, "command", () => codecs.command.encode([key, command]));
  const address = prepare(name, "command", () => machineAddress(definition, [key, command]));
  return { address, span: spanOfRoom(key), encode: () => bytes, decode: ([result]) => codecs.result.decode(result!) };
}

function spanOfRoom(key: string): Span {
  return spanOfKey(routingKeyOfRoom(key));
}

function viewRoom<State, Command, Result, Query, Answer>(
  definition: RoomsDefinition<State, Command, Result, Query, Answer>,
  key: string,
  reader: () => Caller,
  scope: TransactionScope,
): RoomInTransaction<Command, Query, Answer> {
  const { name, codecs } = withAllQueries(definition);
  const peek = async (query: Query, options: ReadOptions): Promise<{ value: Answer; checks: ReadCheck[] }> => {
    const encoded = prepare(name, "query", () => codecs.query.encode({ kind: "peek", key, query }));
    const { bytes, revision } = await reader()
      .read(name, encoded, options)
      .catch((error: unknown) => {
        throw explainNewQuery(error, definition, encoded);
      });
    const reply = codecs.answer.decode(bytes);
    if (reply.kind !== "peek") throw new TypeError(`asked for the state of a key, and got ${reply.kind}`);
    return { value: reply.answer, checks: [{ span: spanOfRoom(key), keys: reply.isStored ? 1 : 0, revision }] };
  };
  return {
    read(query: Query | null = null) {
      argument.refuseSurplus("read", ["query"], arguments);
      return scope.read(name, spanOfRoom(key), (options) => peek(query as Query, options)) as Promise<never>;
    },
    call(command, options?: unknown) {
      if (options !== undefined)
        throw misuse("transact: call takes no options. Read first, or let the reducer refuse.");
      refuseOptionsInTransaction("call", command);
      scope.write(planCall(definition, key, command));
    },
  };
}
