import {
  argument,
  cbor,
  cborWithMaps,
  type Check,
  checkInt,
  checkList,
  checkText,
  checkTuple,
  expectInt,
  expectTuple,
  isObject,
} from "@quorate/base";
import { positionOf, POSITIONS, routingKeyOfRoom, type Span, spanOfKey } from "@quorate/ranges";
import {
  type Access,
  checkRoomParameters,
  type CommandCodec,
  createCommandCheck,
  createCommandCodec,
  createQueryCheck,
  type MachineContext,
  type ReducerMachineDefinition,
  rulesOf,
  type Shardable,
  type TimedStates,
} from "@quorate/machine";
import { ReducerLogic } from "./reducer-logic.ts";
import {
  type FullKeyedDefinition,
  type FullKeyedShape,
  KEY_LENGTH_MAX,
  KEY_LIST_MAX,
  type KeyedMachineDefinition,
  type KeyedOptions,
  type RoomKind,
  type RoomMessages,
  type RoomsDefinition,
} from "./definition.ts";
import { restoreKeyStates } from "./image.ts";
import { BusyKeys } from "./key-memory.ts";
import { KeyStates } from "./key-states.ts";
import { encodeCopy, KeyedMachine, type KeyedMachineParts } from "./keyed-machine.ts";
import { checkMachineCommand, machineCommandVersions } from "./machine-commands.ts";
import { isRoomEdit } from "./room-edits.ts";
import { checkFeedRequest, type FeedRequest, spansOfFeed } from "./room-feed.ts";
import { checkRunRecordPiece, isRunRecordPiece, isRoomUpload } from "./room-uploads.ts";
import { StateCells, type StateCodec } from "./state-cells.ts";

const checkKeyLength = checkText(KEY_LENGTH_MAX);
const checkPiece = checkTuple(checkInt(0, 2 ** 32), checkInt(0, 2 ** 32));
const checkPositions = checkList(checkTuple(checkInt(0, POSITIONS - 1), checkInt(1, POSITIONS)), POSITIONS);
const ARGUMENTS = {
  machine: (value: unknown) => (isObject(value) && "reducer" in value ? "" : "a machine made by fromReducer"),
  options: argument.options({ endsSessionsOnMove: argument.flag }),
};

function spanOfRoom(key: string): Span {
  return spanOfKey(routingKeyOfRoom(key));
}

function spansOfCommand([key, command]: readonly [string, unknown]): readonly Access[] {
  if (key !== "") return [{ span: spanOfRoom(key), writes: true }];
  const edited = editedRoomOf(command);
  return edited === null ? [] : [{ span: spanOfRoom(edited), writes: true }];
}

function editedRoomOf(command: unknown): string | null {
  if (isRoomEdit(command)) return command.replaceRoom;
  return isRoomUpload(command) ? command.uploadRoom : null;
}

function checkKey(value: unknown): string {
  if (value === "") throw new TypeError("expected a key, not an empty text");
  return checkKeyLength(value);
}

/**
 * Makes many small state machines out of one: each key, such as the name of a chat room or the id
 * of a game, has a state of its own. You need not create a key. It begins with the initial state,
 * and takes memory only once a command has changed that state. To remove a key, return `DELETE_STATE`
 * from `apply` as the next state.
 *
 * Everything that `fromReducer` offers works for each key: results, queries, watches, timers and
 * versions. When a session ends, `sessionEnded` is called for each stored key to which the session
 * has sent a command.
 *
 * When a new version comes into force, the stored states keep their old format. `upgrade` converts
 * the state of a key only when the key is next used. By then, several newer versions may have come
 * into force. `upgrade` is then called once for each of them, in order. A release that has lost a
 * conversion which a stored state needs does not start: run `quorate upgrade convert` before. If `upgrade` throws for a key, commands for this key
 * fail with `MACHINE_FAULT`, and its timer does not fire.
 *
 * @param machine - a machine made by `fromReducer`. A log can have either that machine or the keyed
 * one, not both: they have the same name.
 * @example
 * ```ts
 * import { connect, fromReducer, keyed } from "quorate";
 *
 * export const visits = keyed(
 *   fromReducer({ name: "visits", version: 1, initial: 0, apply: (sum, add: number) => [sum + add, sum + add] }),
 * );
 * await connect().keyed(visits).at("home page").call(1);
 * ```
 */
export function keyed<State, Command, Result, Query, Answer>(
  machine: ReducerMachineDefinition<State, Command, Result, Query, Answer>,
  options: KeyedOptions = {},
): KeyedMachineDefinition<State, Command, Result, Query, Answer> {
  argument.checkArguments("keyed", ARGUMENTS, arguments);
  const { reducer } = machine;
  const rooms = keyedBy({
    ...machine,
    takesMaps: true,
    hasUpgrade: reducer.upgrade !== undefined,
    endsSessionsOnMove: options.endsSessionsOnMove ?? false,
    takesRunRecordPieces: false,
    checkCommand: createCommandCheck(reducer),
    checkQuery: createQueryCheck(reducer),
    logicOf: (log) => new ReducerLogic(reducer, log),
  });
  return {
    ...rooms,
    reducer,
    restore(context, versionInForce) {
      checkRoomParameters(reducer, context);
      return rooms.restore(context, versionInForce);
    },
  };
}

/** Defines the keyed machine of any kind of rooms. */
export function keyedBy<State, Command, Result, Query, Answer>(
  kind: RoomKind<State, Command, Result, Query, Answer>,
): RoomsDefinition<State, Command, Result, Query, Answer> {
  const { name, version, versionMin } = kind;
  const busyKeys = new BusyKeys();
  const createParts = (context: MachineContext): KeyedMachineParts<State, Command, Result, Query, Answer> => {
    const codec = stateCodecOf(kind.logicOf(context), context);
    const states = new KeyStates(new StateCells(codec, busyKeys, context.resultBytesMax));
    return { kind, context, states, warn: (what) => busyKeys.warn(what) };
  };
  const codecs = keyedCodecs<State, Command, Result, Query, Answer>(kind);
  const commandCodec: Partial<CommandCodec<readonly [string, Command]>> = codecs.command;
  const keyedDefinition: FullKeyedDefinition<State, Command, Result, Query, Answer> = {
    name,
    version,
    ...(versionMin === undefined ? {} : { versionMin }),
    versionFor: ([key, command]) => (key === "" ? 1 : (kind.versionFor?.(command) ?? version)),
    logVersionFor(message) {
      const [key, command] = message;
      const own = key !== "" ? (kind.logVersionFor?.(command) ?? 1) : machineCommandVersions.versionOf(command, "log");
      return Math.max(own, commandCodec.logVersionFor?.(message) ?? 1);
    },
    keyMemory: busyKeys,
    codecs,
    positions: {
      ofCommand: ([key, command]) => {
        const room = key === "" ? editedRoomOf(command) : key;
        return room === null ? null : positionOf(room);
      },
      ofQuery: (query) => ("key" in query ? positionOf(query.key) : null),
      ofWatch: (key: string | FeedRequest) => (typeof key === "string" ? positionOf(key) : null),
    },
    sharding: {
      spansOfCommand,
      spansOfQuery: (query) => ("key" in query ? [spanOfRoom(query.key)] : []),
      spansOfWatch: (key: string | FeedRequest) => (typeof key === "string" ? [spanOfRoom(key)] : spansOfFeed(key)),
      endsSessionsOnMove: kind.endsSessionsOnMove,
      // `create` and `restore` return no other machine.
      shardable: (rooms: KeyedMachine<State, Command, Result, Query, Answer>) =>
        rooms.shardable() as Shardable<FullKeyedShape<State, Command, Result, Query, Answer>>,
    },
    create(context) {
      const parts = createParts(context);
      const initial = encodeCopy(parts.states.cells.codec, kind.logicOf(context).initialState());
      return new KeyedMachine(parts, { initial, proofs: [], uploads: [] }, version);
    },
    restore(context, versionInForce) {
      const parts = createParts(context);
      return restoreKeyStates(parts.states, (head) => new KeyedMachine(parts, head, versionInForce));
    },
  };
  return keyedDefinition as RoomsDefinition<State, Command, Result, Query, Answer>;
}

/** Returns the codecs of a keyed machine. A client needs nothing else of it. */
export function keyedCodecs<State, Command, Result, Query, Answer>(
  kind: RoomMessages<State, Command, Result, Query>,
): FullKeyedDefinition<State, Command, Result, Query, Answer>["codecs"] {
  const { checkCommand, codecs, takesMaps = false } = kind;
  const commandCodecOf = takesMaps ? createCommandCodec : cbor;
  const codecOf = takesMaps ? cborWithMaps : cbor;
  return {
    command: commandCodecOf((value) => {
      const [key, command] = expectTuple(value, 2);
      if (key !== "") return [checkKey(key), checkCommand(command)];
      const isPiece = kind.takesRunRecordPieces && isRunRecordPiece(command);
      return [key, (isPiece ? checkRunRecordPiece(command) : checkMachineCommand(command, checkKey)) as Command];
    }),
    result: codecs.result,
    query: codecOf(createKeyedQueryCheck(kind.checkQuery)),
    answer: codecOf((value) => value as FullKeyedShape<State, Command, Result, Query, Answer>["answer"]),
    watch: codecOf(checkWatch),
    event: codecs.event,
  };
}

function stateCodecOf<State>(reducer: TimedStates<State>, log: MachineContext): StateCodec<State> {
  return {
    encode: (state) => reducer.encode(state),
    decode: (bytes) => reducer.decodeOwn(bytes),
    weigh: (state) => reducer.weigh(state),
    // Otherwise an encoding loses shared references, so changed keys must stay decoded for old entries to replay alike.
    isLossless: () => rulesOf(log.logVersion).sealsStates,
  };
}

/** The public types know only the watch of one room. */
function checkWatch(value: unknown): string {
  return typeof value === "object" && value !== null ? (checkFeedRequest(value) as never) : checkKey(value);
}

function createKeyedQueryCheck<Query>(
  check: Check<Query>,
): Check<FullKeyedShape<unknown, unknown, unknown, Query, unknown>["query"]> {
  return (value) => {
    const { kind, key, query, after, limit, positions, prefix, content, afterRevision, piece, ignoresTimer } = (value ??
      {}) as Readonly<Record<string, unknown>>;
    const inPieces = piece === undefined ? null : { piece: checkPiece(piece) };
    const options = { ...inPieces, ...(ignoresTimer === true && { ignoresTimer }) };
    if (kind === "ask") return { kind, key: checkKey(key), query: check(query), ...options };
    if (kind === "peek") return { kind, key: checkKey(key), query: check(query), ...options };
    if (kind === "stopped") return { kind, after: checkKeyLength(after), limit: expectInt(limit, 1, KEY_LIST_MAX) };
    if (kind === "outdated") return { kind, after: checkKeyLength(after), limit: expectInt(limit, 0, KEY_LIST_MAX) };
    if (kind === "ranking")
      return {
        kind,
        after: checkKeyLength(after),
        afterRevision: expectInt(afterRevision, 0, Number.MAX_SAFE_INTEGER),
      };
    if (kind === "page") {
      return {
        kind,
        ...inPieces,
        positions: checkPositions(positions),
        prefix: checkKeyLength(prefix),
        after: checkKeyLength(after),
        limit: expectInt(limit, 1, KEY_LIST_MAX),
        content:
          content === "keys" || content === "states" || content === "records"
            ? content
            : { query: check((content as { readonly query: unknown }).query) },
      };
    }
    throw new TypeError(`expected a query of kind "ask", "peek", "page" or "outdated", not ${String(kind)}`);
  };
}
