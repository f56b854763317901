/** The clients of deployed rooms. They only name the room and the method; `keyedClient` does the rest. */
import {
  addCalls,
  type AnyRoom,
  type AppAnswer,
  type AppCall,
  type AppMachineDefinition,
  appProtocol,
  type AppQuery,
  type Deferred,
  keyOfRoom,
  nameRoom,
} from "@quorate/app";
import { argument, idempotencyKeyIn, QuorateError, splitRefusal } from "@quorate/base";
import type { Client } from "@quorate/client";
import {
  CALL_OPTIONS,
  type CallOptions,
  callOptionsOf,
  READ_OPTIONS,
  type ReadOptions,
  refusedError,
} from "@quorate/machine";
import { anyRoomsClient, type KeyedClient, type KeysOptions, type RoomInTransaction } from "../keyed-client.ts";
import {
  CALL_MARKS,
  findOptionsIn,
  misplacedOptions,
  READ_MARKS,
  refuseOptionsInTransaction,
  takesOnlyState,
} from "../misplaced-options.ts";
import type { RoomEvent, RoomsWatch, WatchAllOptions } from "../rooms-watch.ts";
import { storedKeyOf, USABLE_KEY } from "./idempotency-key.ts";
import { explainRoomError, inUsersWords, withRoomErrors } from "./room-errors.ts";

type Awaitable<Calls> = {
  [Name in keyof Calls]: Calls[Name] extends (...input: infer Input) => infer Result
    ? (...input: Input) => Promise<Result>
    : never;
};

/** One room. Each method is applied exactly once, and resolves to its result. */
export type RoomHandle<State, Calls, Reads> = Awaitable<Calls> &
  Awaitable<Reads> & {
    readonly id: string;
    read(): Promise<State>;
    /** Yields the state, and then the newest one after each change. It continues through outages and deploys. */
    watch(): AsyncIterable<State>;
  };

/** One room within `transact`. Its methods run at the commit; if one refuses, `transact` throws `REFUSED`. */
export type DeferredRoom<State, Calls, Reads> = Deferred<Calls> & Awaitable<Reads> & { read(): Promise<State> };

/** Options of one room. */
export interface RoomOptions extends ReadOptions {
  /**
   * Not empty, of any length. For 24 hours, a call of the same method of this room with the same key changes nothing, and
   * returns the first result. With another argument, it is refused. An error is not stored.
   */
  readonly idempotencyKey?: string | undefined;
}

/** All rooms of one name. A room is listed once a method has changed it. */
export interface Rooms<State, Calls, Reads> {
  /**
   * Returns one room. You need not create it first, and this call sends nothing.
   *
   * @param options - for all calls of the result. `level` and `at` apply only to reads.
   */
  at(id: string, options?: ReadOptions | RoomOptions): RoomHandle<State, Calls, Reads>;
  /** Yields the ids in order. The time limit applies to each page. */
  keys(options?: KeysOptions): AsyncIterable<string>;
  entries(options?: KeysOptions): AsyncIterable<[id: string, state: State]>;
  /** Yields all rooms, and then each room that changes. The `key` of an event is the id. A deploy causes a `reset`. */
  watchAll(options?: WatchAllOptions): RoomsWatch<State>;
}

/** The rooms of all names. Watches and lists yield the states that users know, so the state has no type here. */
export type AllRooms = KeyedClient<unknown, AppCall, unknown, AppQuery, AppAnswer>;

const AT_ARGUMENTS = {
  id: argument.anything,
  options: argument.options({ ...READ_OPTIONS, idempotencyKey: argument.anything }),
};
const keyStart = argument.text();
const LIST_ARGUMENTS = { options: argument.options({ ...READ_OPTIONS, prefix: keyStart, after: keyStart }) };
const WATCH_ARGUMENTS = { options: argument.options({ ...CALL_OPTIONS, prefix: keyStart, cursor: keyStart }) };

export function connectRooms(client: Client): AllRooms {
  // A client never creates or restores a machine.
  return anyRoomsClient(client, appProtocol() as AppMachineDefinition) as AllRooms;
}

export function roomsClient(all: AllRooms, room: AnyRoom): Rooms<unknown, unknown, unknown> {
  const start = `${room.name}/`;
  const listOptions = (method: string, values: readonly [options?: KeysOptions | undefined]): KeysOptions => {
    argument.checkArguments(method, LIST_ARGUMENTS, values);
    const [options = {}] = values;
    return { ...options, prefix: start + (options.prefix ?? ""), after: start + (options.after ?? "") };
  };
  return {
    at(id, options?: RoomOptions) {
      argument.checkArguments("room.at", AT_ARGUMENTS, arguments);
      return roomHandle(all, room, id, options);
    },
    async *keys(...values) {
      for await (const key of withRoomErrors(all.keys(listOptions("keys", values)), start))
        yield key.slice(start.length);
    },
    async *entries(...values) {
      for await (const [key, state] of withRoomErrors(all.entries(listOptions("entries", values)), start))
        yield [key.slice(start.length), state];
    },
    watchAll(options = {}) {
      argument.checkArguments("watchAll", WATCH_ARGUMENTS, arguments);
      const watch = all.watchAll({ ...options, prefix: start + (options.prefix ?? "") });
      return {
        get cursor() {
          return watch.cursor;
        },
        async *[Symbol.asyncIterator]() {
          for await (const event of withRoomErrors(watch, start)) yield withId(start, event);
        },
      };
    },
  };
}

/** Takes `start` off the key of an event. */
export function withId(start: string, event: RoomEvent<unknown>): RoomEvent<unknown> {
  if (event.kind === "reset") return { kind: "reset", includes: (id) => event.includes(start + id) };
  return event.kind === "synced" ? event : { ...event, key: event.key.slice(start.length) };
}

function roomHandle(
  all: AllRooms,
  room: AnyRoom,
  id: string,
  options: RoomOptions | undefined,
): RoomHandle<unknown, unknown, unknown> {
  const client = all.at(keyOfRoom(room.name, id));
  const callOptions: CallOptions | undefined = options && callOptionsOf(options);
  const explain = (error: unknown): never => explainRoomError(error, client.key);
  const given = idempotencyKeyIn(options);
  const idempotencyKey = given === undefined ? undefined : storedKeyOf(given);
  const readOptions = options?.idempotencyKey === undefined ? options : { ...options, idempotencyKey: undefined };
  const ask = (query: AppQuery): Promise<unknown> =>
    client.read(query, readOptions).then((answer) => valueOf(client.key, answer), explain);
  const handle = {
    id,
    read() {
      argument.checkArguments("room.read", {}, arguments);
      return ask(null);
    },
    watch() {
      argument.checkArguments("room.watch", {}, arguments);
      return withRoomErrors(client.watch(callOptions), client.key);
    },
  };
  addCalls(
    handle,
    room.queries,
    (name, input) => refuseOptions(room, "queries", name, input, options) ?? ask([name, input]),
  );
  const send = (call: AppCall): Promise<unknown> => client.call(call, callOptions);
  return addCalls(handle, room.methods, (name, input) => {
    const refusal = refuseOptions(room, "methods", name, input, options);
    if (refusal !== null) return refusal;
    if (idempotencyKey === undefined) return send([name, input, 0]).catch(explain);
    // Only methods fail, because a read needs no key.
    if (idempotencyKey === null) return Promise.reject(unusableKeyError(client.key, name));
    return send([name, input, 0, idempotencyKey]).catch((error: unknown) =>
      explain(explainOldGroup(error, client.key)),
    );
  });
}

/** Returns a rejection if `input` has only options, unless `at` has got each of them too. */
function refuseOptions(
  room: AnyRoom,
  kind: "methods" | "queries",
  name: string,
  input: unknown,
  options: RoomOptions = {},
): Promise<never> | null {
  if (typeof input !== "object") return null;
  const takesNoArgument = takesOnlyState(room[kind][name]) && room.input[name] === undefined;
  const given = findOptionsIn(input, kind === "methods" ? CALL_MARKS : READ_MARKS, takesNoArgument);
  if (given === "" || Object.keys(input!).every((option) => option in options)) return null;
  const advice = `Write at(id, ${given}).${name}(). If that object is the argument, also give these options to at, where they may be undefined`;
  return Promise.reject(misplacedOptions(`${name}(${given})`, advice));
}

function unusableKeyError(room: string, method: string): QuorateError {
  const message = `"${method}" of ${nameRoom(room)}: idempotencyKey must be ${USABLE_KEY}. For a call without a key, pass undefined. Nothing was sent.`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { argument: "options" } });
}

/** A group whose log has an old version does not understand a call with a key. */
function explainOldGroup(error: unknown, room: string): unknown {
  if (!(error instanceof QuorateError) || error.reason !== "not-understood") return error;
  if (error.outcome !== "not-applied" || error.request === null) return error;
  const message =
    `A call to ${nameRoom(room)} with an idempotencyKey needs a version that is not in force yet. ` +
    "Complete the upgrade (see: quorate upgrade status), or call the room within q.transact(run, { idempotencyKey, request }).";
  return new QuorateError("NOT_ACTIVE", message, {
    outcome: "not-applied",
    detail: error.detail,
    request: error.request,
    cause: error,
  });
}

export function deferredRoom(
  room: AnyRoom,
  key: string,
  view: RoomInTransaction<AppCall, AppQuery, AppAnswer>,
): DeferredRoom<unknown, unknown, unknown> {
  const ask = (query: AppQuery): Promise<unknown> =>
    view.read(query).then(
      (answer) => valueOf(key, answer),
      (error: unknown) => Promise.reject(inUsersWords(error, key)),
    );
  const read = (...values: readonly unknown[]): Promise<unknown> => {
    argument.checkArguments("room.read", {}, values);
    return ask(null);
  };
  const handle = addCalls({ read }, room.queries, (name, input) => ask([name, input]));
  return addCalls(handle, room.methods, (name, input) => {
    refuseOptionsInTransaction(name, input);
    try {
      view.call([name, input, 0]);
    } catch (error) {
      throw inUsersWords(error, key);
    }
  });
}

function valueOf(key: string, answer: AppAnswer): unknown {
  if ("value" in answer) return answer.value;
  throw refusedError(splitRefusal(answer.refusal), `The query of ${nameRoom(key)}`, { outcome: "not-applied" });
}
