import { argument, isSchema, QuorateError, type Schema, type Uninferred } from "@quorate/base";
import { checkDefinition, isPlainObject } from "./checks.ts";
import type {
  AnyRoom,
  Functions,
  QueryContext,
  RoomContext,
  RoomDefinition,
  Rules,
  Untyped,
  RoomCalls,
} from "./room-types.ts";

const FIELDS = ["name", "state", "input", "methods", "queries", "timer", "migrations"];
const RESERVED = ["id", "read", "watch", "then"];
const KEY_LENGTH_MAX = 512;

type Nothing = Record<never, never>;

/**
 * Describes a kind of room: an object with an id, a state and methods, which run on the nodes, one at a time. Export it
 * from the file that you deploy. All functions must be synchronous.
 *
 * @example
 * ```ts
 * import { refuse, room } from "quorate";
 *
 * export const accounts = room({
 *   name: "accounts",
 *   state: { balance: 0 },
 *   methods: {
 *     add: (c, cents: number) => (c.state.balance + cents < 0 ? refuse("overdrawn") : (c.state.balance += cents)),
 *   },
 * });
 * ```
 */
export function room<
  State,
  Inputs extends Record<string, Schema> = Nothing,
  Methods extends Functions<RoomContext<State>, Inputs> = Nothing,
  Queries extends Functions<QueryContext<State>, Inputs> = Nothing,
>(definition: {
  readonly name: string;
  /** The state of a new room. Use a function with a return type if a field is a union, null or an empty list. */
  readonly state: State | (() => State);
  /** Schemas for the arguments of methods and queries, by their names. */
  readonly input?: Inputs;
  readonly methods: Methods & Uninferred<Functions<RoomContext<State>, Inputs>> & Rules<Methods>;
  /** Functions that only read the state, and so need no write to the log. */
  readonly queries?: Queries & Uninferred<Functions<QueryContext<State>, Inputs>> & Rules<Queries>;
  /** Runs once at the date of `c.setTimer`. If it throws, it runs again after a minute. */
  readonly timer?: (c: RoomContext<State>) => void;
  /** Convert stored states, in the order in which they are written. Add new ones at the end. */
  readonly migrations?: Record<string, (old: Untyped) => unknown>;
}): RoomDefinition<State, RoomCalls<Methods, Inputs>, RoomCalls<Queries, Inputs>> {
  argument.checkArguments("room", { definition: argument.anything }, arguments);
  const fail = checkDefinition("room", definition, FIELDS);
  const {
    name,
    state,
    input = {},
    methods,
    queries = {},
    timer,
    migrations = {},
  } = definition as unknown as Partial<AnyRoom> & Pick<AnyRoom, "name" | "methods">;
  const described = { kind: "room", name, state, input, methods, queries, timer, migrations } as const;
  if (state === undefined) fail('"state" must be the state of a new room, or a function that returns it');
  for (const field of ["input", "methods", "queries", "migrations"] as const)
    if (!isPlainObject(described[field])) fail(`"${field}" must be an object`);
  checkFunctions(described, fail);
  return described;
}

function checkFunctions({ input, methods, queries, timer, migrations }: AnyRoom, fail: (why: string) => never): void {
  const called = [...Object.entries(methods), ...Object.entries(queries)];
  const timers = timer === undefined ? [] : [["timer", timer] as const];
  for (const [name, run] of [...called, ...Object.entries(migrations), ...timers]) {
    if (typeof run !== "function") fail(`"${name}" must be a function`);
    if (run.constructor.name.startsWith("Async"))
      fail(`"${name}" is async, but a room cannot wait. Add a job for such work`);
  }
  for (const [name, run] of called) {
    if (RESERVED.includes(name)) fail(`the name "${name}" is reserved`);
    if (Object.hasOwn(methods, name) && Object.hasOwn(queries, name)) fail(`"${name}" is a method and a query`);
    if (run.length > 2) fail(`"${name}" has several arguments. Put them into one object`);
  }
  for (const [name, schema] of Object.entries(input)) {
    if (!called.some(([other]) => other === name)) fail(`"input" has "${name}", which is no method or query`);
    if (!isSchema(schema)) fail(`the input of "${name}" must be a Standard Schema`);
  }
  // An object does not keep the order of keys that are numbers.
  const unordered = Object.keys(migrations).find((name) => /^\d*$/u.test(name));
  if (unordered !== undefined) fail(`the migration "${unordered}" needs a name with a letter in it`);
}

/** Returns the key of a room in the machine that has all rooms. */
export function keyOfRoom(name: string, id: string): string {
  const lengthMax = KEY_LENGTH_MAX - name.length - 1;
  if (typeof id === "string" && id.length >= 1 && id.length <= lengthMax) return `${name}/${id}`;
  const message = `room "${name}": the id must be a string of 1 to ${lengthMax} characters.`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

export function splitRoomKey(key: string): readonly [name: string, id: string] {
  const slash = key.indexOf("/");
  return slash < 0 ? [key, ""] : [key.slice(0, slash), key.slice(slash + 1)];
}

/** Names a room in a message: `room accounts "ann"`. */
export function nameRoom(key: string): string {
  const [name, id] = splitRoomKey(key);
  return `room ${name} ${JSON.stringify(id)}`;
}

/** Adds a function to `handle` for each of `functions`. It passes its name and its argument to `call`. */
export function addCalls<Handle extends object>(
  handle: Handle,
  functions: AnyRoom["methods"],
  call: (name: string, input: unknown) => unknown,
): Handle {
  for (const name in functions) {
    // V8 pretenures a function literal that is assigned to a property. It would keep its whole call or transaction
    // alive until the next full collection, and each scavenge would have to copy them all.
    const method = (input: unknown, ...more: readonly unknown[]): unknown => {
      if (more.length === 0) return call(name, input);
      const message = `"${name}" takes one argument. A client passes options to at(id, options). Nothing was sent.`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
    };
    (handle as Record<string, unknown>)[name] = method;
  }
  return handle;
}
