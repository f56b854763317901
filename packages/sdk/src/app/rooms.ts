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
  IDEMPOTENCY_KEY_LENGTH_MAX,
  keyOfRoom,
  nameRoom,
} from "@quorate/app";
import { argument, isFirstWarning, QuorateError, warnOfIgnored } from "@quorate/base";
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
import type { RoomEvent, RoomsWatch, WatchAllOptions } from "../rooms-watch.ts";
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
   * 1 to 200 characters. For 24 hours, a call of the same method of this room with the same key changes nothing, and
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

const AT_ARGUMENTS = { options: argument.options(READ_OPTIONS) };
const idempotencyKeyRule = argument.text(1, IDEMPOTENCY_KEY_LENGTH_MAX);
const keyStart = argument.text();
const LIST_ARGUMENTS = { options: argument.options({ ...READ_OPTIONS, prefix: keyStart, after: keyStart }) };
const WATCH_ARGUMENTS = { options: argument.options({ ...CALL_OPTIONS, prefix: keyStart, cursor: keyStart }) };

export function connectRooms(client: Client): AllRooms {
  // A client never creates or restores a machine.
  return anyRoomsClient(client, appProtocol() as AppMachineDefinition) as AllRooms;
}

export function roomsClient(all: AllRooms, room: AnyRoom): Rooms<unknown, unknown, unknown> {
  const start = `${room.name}/`;
  const listOptions = (method: string, options: KeysOptions = {}): KeysOptions => {
    argument.checkArguments(method, LIST_ARGUMENTS, [options]);
    return { ...options, prefix: start + (options.prefix ?? ""), after: start + (options.after ?? "") };
  };
  return {
    at(id, options?: RoomOptions) {
      const key = options?.idempotencyKey;
      const others = key === undefined ? options : { ...options, idempotencyKey: undefined };
      if (others !== undefined) argument.checkArguments("room.at", AT_ARGUMENTS, [others]);
      return roomHandle(all, room, id, others, readIdempotencyKey(key));
    },
    async *keys(options) {
      for await (const key of withRoomErrors(all.keys(listOptions("keys", options)), start))
        yield key.slice(start.length);
    },
    async *entries(options) {
      for await (const [key, state] of withRoomErrors(all.entries(listOptions("entries", options)), start))
        yield [key.slice(start.length), state];
    },
    watchAll(options = {}) {
      argument.checkArguments("watchAll", WATCH_ARGUMENTS, [options]);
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

/** Earlier releases take any value in this field, so a wrong one gets a warning. */
function readIdempotencyKey(given: unknown): string | undefined {
  if (given === undefined || given === null) return undefined;
  const key = Number.isFinite(given) ? (given as number).toString() : given;
  const expected = idempotencyKeyRule(key);
  if (expected === "") return key as string;
  if (isFirstWarning("room.at idempotencyKey"))
    warnOfIgnored(`room.at ignores an idempotencyKey that is not ${expected}, so a repetition is applied again.`);
  return undefined;
}

function roomHandle(
  all: AllRooms,
  room: AnyRoom,
  id: string,
  options: ReadOptions | undefined,
  idempotencyKey: string | undefined,
): RoomHandle<unknown, unknown, unknown> {
  const client = all.at(keyOfRoom(room.name, id));
  const callOptions: CallOptions | undefined = options && callOptionsOf(options);
  const explain = (error: unknown): never => explainRoomError(error, client.key);
  const ask = (query: AppQuery): Promise<unknown> =>
    client.read(query, options).then((answer) => valueOf(client.key, answer), explain);
  const handle = { id, read: () => ask(null), watch: () => withRoomErrors(client.watch(callOptions), client.key) };
  addCalls(handle, room.queries, (name, input) => ask([name, input]));
  const send = (call: AppCall): Promise<unknown> => client.call(call, callOptions);
  return addCalls(handle, room.methods, (name, input) => {
    if (idempotencyKey === undefined) return send([name, input, 0]).catch(explain);
    return sendWithKey(send, client.key, [name, input, 0, idempotencyKey]).catch(explain);
  });
}

/** A group that is not upgraded does not understand the key. Programs pass it to such groups, and must keep working. */
async function sendWithKey(send: (call: AppCall) => Promise<unknown>, room: string, call: AppCall): Promise<unknown> {
  try {
    return await send(call);
  } catch (error) {
    if (
      !(error instanceof QuorateError) ||
      error.reason !== "not-understood" ||
      error.outcome !== "not-applied" ||
      error.request === null
    )
      throw error;
  }
  const [method, input, deploy] = call;
  if (isFirstWarning(`idempotencyKey of ${method}`))
    warnOfIgnored(
      `"${method}" of ${nameRoom(room)} ignores its idempotencyKey until all nodes run release 0.5.0, so a repetition is applied again. See: quorate upgrade status`,
    );
  return send([method, input, deploy]);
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
  const handle = addCalls({ read: () => ask(null) }, room.queries, (name, input) => ask([name, input]));
  return addCalls(handle, room.methods, (name, input) => {
    try {
      view.call([name, input, 0]);
    } catch (error) {
      throw inUsersWords(error, key);
    }
  });
}

function valueOf(key: string, answer: AppAnswer): unknown {
  if ("value" in answer) return answer.value;
  throw refusedError(answer.refusal, `The query of ${nameRoom(key)}`, "not-applied", {});
}
