/**
 * Turns the named `commands` and `queries` of a reducer into one `apply` and one `query`, so that no other code knows them.
 *
 * A named message is the pair `[name, argument]`. Any other message goes to the reducer's own `apply` or `query`.
 * Schemas run where `checkCommand` does: the log stores none of their words, which differ between versions of a library.
 */
import { mistakeOfReducer, QuorateError, REFUSAL_MARK, requireSynchronous, type Schema, validate } from "@quorate/base";
import { refusalTextOf } from "../contract/refusal-text.ts";
import type { At, Shape } from "../contract/shape.ts";
import type { MachineDefinition } from "../contract/state-machine.ts";
import type { ReducerDefinition, Room, RoomView } from "./definition.ts";
import { missingState } from "./delete-state.ts";

export type AnyReducer = ReducerDefinition<unknown, unknown, unknown, unknown, unknown>;
type CommandHandler = (state: unknown, argument: unknown, at: At, room: Room) => readonly [unknown, unknown];
type QueryHandler = (state: unknown, argument: unknown, room: RoomView) => unknown;
type Pair = readonly [name: string, argument?: unknown];

/** The argument of `fromReducer`, without its types. */
export type GivenReducer = Omit<AnyReducer, "apply"> &
  Partial<Pick<AnyReducer, "apply">> & {
    readonly commands?: Readonly<Record<string, CommandHandler>>;
    readonly queries?: Readonly<Record<string, QueryHandler>>;
    readonly input?: Readonly<Record<string, Schema>>;
    readonly commandsSince?: Readonly<Record<string, number>>;
  };

/** A reducer with named queries has `checkQuery`, which is to `query` what `checkCommand` is to `apply`. */
export interface ChecksQueries {
  readonly checkQuery?: (value: unknown) => unknown;
}

/** Returns the names of the commands and queries of a machine; none if it is no reducer. */
export function namesOf(definition: Pick<MachineDefinition<Shape>, "name">): Record<"commands" | "queries", string[]> {
  const { commands = {}, queries = {} } = (definition as { readonly reducer?: GivenReducer }).reducer ?? {};
  return { commands: Object.keys(commands), queries: Object.keys(queries) };
}

/** Returns the name of the function that gets `command`, for messages. */
export function nameHandler(reducer: object, command: unknown): string {
  const { commands = {} } = reducer as GivenReducer;
  const name: unknown = Array.isArray(command) && command.length <= 2 ? command[0] : undefined;
  return typeof name === "string" && Object.hasOwn(commands, name) ? name : "apply";
}

/** Returns a reducer that has only `apply` and `query`. It inherits the other members from `given`. */
export function joinHandlers(given: GivenReducer): AnyReducer {
  if (given.commands === undefined && given.queries === undefined) return given as AnyReducer;
  const members = { ...(given.commands && joinCommands(given)), ...(given.queries && joinQueries(given)) };
  return Object.create(given, Object.getOwnPropertyDescriptors(members)) as AnyReducer;
}

function joinCommands(given: GivenReducer): Pick<GivenReducer, "apply" | "checkCommand" | "versionFor"> {
  const handlers = new Handlers("command", given.commands!, given.input);
  return {
    apply(state, command, at, room) {
      const handler = handlers.find(command);
      if (handler === undefined) return given.apply!(state, command, at, room);
      const [name, argument] = command as Pair;
      const returned = requireSynchronous(name, handler(state, argument, at, room));
      if (!Array.isArray(returned) || returned.length !== 2)
        throw mistakeOfReducer(
          `The command "${name}" must return an array of the next state and the result. Write [state, result], or [state, null] if there is no result.`,
        );
      if (returned[0] === undefined && state !== undefined) throw missingState(name);
      return returned;
    },
    checkCommand(command) {
      if (handlers.find(command) !== undefined) return handlers.check(command as Pair);
      if (given.apply === undefined) throw handlers.unknown(command);
      return given.checkCommand === undefined ? command : given.checkCommand(command);
    },
    versionFor(command) {
      const isNamed = handlers.find(command) !== undefined;
      return (isNamed ? given.commandsSince?.[(command as Pair)[0]] : given.versionFor?.(command)) ?? given.version;
    },
  };
}

function joinQueries(given: GivenReducer): Pick<GivenReducer, "query"> & ChecksQueries {
  const handlers = new Handlers("query", given.queries!, given.input);
  return {
    query(state, query, room) {
      const handler = handlers.find(query);
      if (handler === undefined) return given.query === undefined ? state : given.query(state, query, room);
      try {
        return handler(state, (query as Pair)[1], room);
      } catch (error) {
        const refusal = refusalTextOf(error);
        if (refusal === null) throw error;
        // A node of 0.9.0 may run this machine, and passes on only the message. Later nodes decode it in `queryError`.
        throw new QuorateError("REFUSED", REFUSAL_MARK + refusal, { outcome: "not-applied" });
      }
    },
    checkQuery(query) {
      if (handlers.find(query) !== undefined) return handlers.check(query as Pair);
      if (given.query === undefined && query !== null) throw handlers.unknown(query);
      return query;
    },
  };
}

class Handlers<Handler> {
  readonly #kind: string;
  readonly #handlers: ReadonlyMap<unknown, Handler>;
  readonly #schemas: ReadonlyMap<string, Schema>;

  constructor(kind: string, handlers: Readonly<Record<string, Handler>>, input: GivenReducer["input"] = {}) {
    this.#kind = kind;
    this.#handlers = new Map(Object.entries(handlers));
    this.#schemas = new Map(Object.entries(input));
  }

  find(message: unknown): Handler | undefined {
    return Array.isArray(message) && message.length <= 2 ? this.#handlers.get(message[0]) : undefined;
  }

  /** Returns the message with the output of its schema. */
  check(message: Pair): Pair {
    const [name, argument] = message;
    const schema = this.#schemas.get(name);
    if (schema === undefined) return message;
    const fail = (complaint: string): never => {
      throw new TypeError(`the argument of "${name}" is invalid: ${complaint}`);
    };
    return [name, validate(schema, argument, fail)];
  }

  unknown(message: unknown): TypeError {
    const name: unknown = Array.isArray(message) && message.length <= 2 ? message[0] : undefined;
    const what =
      typeof name === "string"
        ? `there is no ${this.#kind} ${JSON.stringify(name.slice(0, 64))}`
        : "expected [name, argument]";
    return new TypeError(`${what}. The names are: ${[...this.#handlers.keys()].join(", ")}`);
  }
}
