/** Runs the methods, queries and timers of an application. This code is a part of each bundle (deploy rule 2). */
import { argument, findJobChange, idempotencyKeyIn, QuorateError, type Signature, validate } from "@quorate/base";
import { copyRefusalData, explainSmallDate, isTooSmallForDate, refuse } from "@quorate/machine";
import type { QueueAddOptions, QueueDefinition } from "../definitions/queue.ts";
import { addCalls, keyOfRoom, splitRoomKey } from "../definitions/room.ts";
import type { AnyRoom, RoomContext, RoomFunction } from "../definitions/room-types.ts";
import type { TableDefinition } from "../definitions/table.ts";
import { ambient } from "./ambient.ts";
import { CallState } from "./call-state.ts";
import { type AppCode, JOB_ROOMS, type Manifest, type RoomHost, type StoredRoom } from "./contract.ts";
import { isLeaf, objectsIn } from "./copy-value.ts";
import { RoomStates } from "./room-states.ts";
import { SavedObject } from "./saved-object.ts";
import { SharedData } from "./shared-data.ts";
import { snapshotOf } from "./snapshot.ts";

type Definition = AnyRoom | QueueDefinition<unknown> | TableDefinition<unknown, unknown, unknown>;

/**
 * Returns the code of an application.
 *
 * @param module - the exports of its file. Those that are no definitions are left out.
 * @throws QuorateError `BAD_OPTION` if it has no definitions, or two with one name.
 */
export function loadApp(module: object): AppCode {
  const definitions = [...new Set(Object.values(module) as (Definition | null | undefined)[])];
  const byName = <Kind extends Definition["kind"]>(kind: Kind): Map<string, Extract<Definition, { kind: Kind }>> => {
    const all = definitions.filter((each): each is Extract<Definition, { kind: Kind }> => each?.kind === kind);
    const twice = all.find(({ name }, place) => all.findIndex((other) => other.name === name) < place);
    if (twice !== undefined) throw badApp(`exports two ${kind}s with the name "${twice.name}"`);
    return new Map(all.map((each) => [each.name, each]));
  };
  const [rooms, tables, queues] = [byName("room"), byName("table"), byName("queue")];
  if (rooms.size + tables.size + queues.size === 0) throw badApp("exports no room, table or queue");
  ambient().snapshotOf = snapshotOf;
  return new App([...rooms.values()], [...tables.values()], queues);
}

function badApp(what: string): QuorateError {
  return new QuorateError("BAD_OPTION", `The application ${what}.`, { outcome: "not-applied" });
}

class App implements AppCode {
  readonly manifest: Manifest;
  readonly takesChunks = true;
  readonly #rooms: ReadonlyMap<string, RoomStates>;
  readonly #queues: ReadonlyMap<string, QueueDefinition<unknown>>;
  readonly #shared: SharedData;

  constructor(
    rooms: readonly AnyRoom[],
    tables: readonly TableDefinition<unknown, unknown, unknown>[],
    queues: ReadonlyMap<string, QueueDefinition<unknown>>,
  ) {
    this.#rooms = new Map(rooms.map((each) => [each.name, new RoomStates(each, () => this.#shared)]));
    this.#shared = new SharedData();
    this.#queues = queues;
    this.manifest = {
      rooms: [...this.#rooms.values()].map((each) => each.describe()),
      tables: tables.map(({ name, indexes, key, named = [], migrations = {} }) => ({
        name,
        indexes: indexes.map((fields) => fields.join(", ")),
        key,
        named,
        migrations: Object.keys(migrations),
      })),
      queues: [...queues.keys()],
    };
  }

  call(stored: StoredRoom | null, method: string | null, input: unknown, host: RoomHost): ReturnType<AppCode["call"]> {
    const [name, id] = splitRoomKey(host.key);
    if (name === JOB_ROOMS) {
      const queue = splitRoomKey(id)[0];
      const [data, options] = input as readonly [unknown, QueueAddOptions];
      const definition = this.#queues.get(queue) ?? refuse(`no queue "${queue}" is deployed`);
      this.#shared.guard(() => this.#addJob(definition, data, options, host));
      return [stored, undefined];
    }
    const states = this.#statesOf(name);
    const { definition } = states;
    const run = method === null ? definition.timer : findFunction(definition, "methods", method);
    if (run === undefined) throw new TypeError(`room "${name}" has no timer any more`);
    const { chunks } = host;
    const timerBeforeMs = stored?.timerMs ?? null;
    const changes = { timerMs: method === null ? null : timerBeforeMs, isDeleted: false };
    let call: CallState | undefined;
    const work = (): { readonly before: unknown; readonly state: unknown; readonly result: unknown } => {
      const checked = method === null ? undefined : checkInput(definition, method, input);
      const before = states.read(chunks === undefined || states.isCurrent(stored) ? stored : chunks.expand(stored));
      // The node protects those of a stored state.
      const requireSameLeaves = before === stored?.state ? null : watchLeaves(before);
      call = new CallState(before, chunks);
      try {
        const result = snapshotOf(run(this.#createContext(definition, id, call, changes, host), checked));
        const state = changes.isDeleted ? undefined : call.finish();
        requireSameLeaves?.();
        return { before, state, result };
      } catch (thrown) {
        copyRefusalData(thrown, snapshotOf);
        throw thrown;
      } finally {
        call.end();
      }
    };
    const { before, state, result } = this.#shared.guard(work, (object) => call?.hasHeld(object) === true);
    if (changes.isDeleted) return [undefined, result];
    if (state === undefined) throw new TypeError("c.state cannot be undefined. To delete the room, call c.delete()");
    const isSame = Object.is(state, before) && changes.timerMs === timerBeforeMs;
    return [isSame ? stored : states.write(state, changes.timerMs), result];
  }

  query(...[stored, query, input, host]: Parameters<AppCode["query"]>): unknown {
    const [name, id] = splitRoomKey(host.key);
    const states = this.#statesOf(name);
    if (query === null) return this.#shared.guard(() => states.read(stored));
    const run = findFunction(states.definition, "queries", query);
    return this.#shared.guard(() => {
      const context = {
        state: states.read(stored),
        id,
        get dateMs() {
          return host.dateMs;
        },
      };
      return run(context, checkInput(states.definition, query, input));
    });
  }

  /** Operators can still see the rooms of a kind that a deploy has removed. */
  present(...[stored, key, shown]: Parameters<AppCode["present"]>): unknown {
    const [name] = splitRoomKey(key);
    const states = this.#rooms.get(name);
    return states === undefined ? (stored?.state ?? null) : this.#shared.guard(() => states.read(stored, shown));
  }

  #statesOf(name: string): RoomStates {
    return this.#rooms.get(name) ?? refuse(`no room "${name}" is deployed`);
  }

  #createContext(
    { name, timer }: AnyRoom,
    id: string,
    state: CallState,
    changes: { timerMs: number | null; isDeleted: boolean },
    host: RoomHost,
  ): RoomContext<unknown> {
    return new Context(state, id, host, {
      setTimer(dateMs) {
        state.requireLive();
        argument.checkArguments("c.setTimer", { dateMs: argument.anything }, arguments);
        if (timer === undefined && dateMs !== null) throw new TypeError(`c.setTimer: room "${name}" has no "timer"`);
        if (dateMs !== null && !Number.isFinite(dateMs))
          throw new TypeError(`c.setTimer needs milliseconds since 1970, or null, and got ${String(dateMs)}`);
        if (dateMs !== null && isTooSmallForDate(dateMs, () => host.dateMs))
          throw new TypeError(`c.setTimer got ${explainSmallDate(dateMs, "c.dateMs")}`);
        changes.timerMs = dateMs;
      },
      delete() {
        state.requireLive();
        argument.checkArguments("c.delete", {}, arguments);
        changes.isDeleted = true;
      },
      room: (target, ...surplus: unknown[]) => {
        checkCall("c.room", ROOM, [target, ...surplus]);
        const { methods } = (this.#rooms.get(target.name) ?? notExported(target)).definition;
        const send = (key: string): never =>
          addCalls({}, methods, (method, input) => host.send(key, method, state.snapshotToSend(input))) as never;
        return {
          at(targetId, ...more: unknown[]) {
            checkCall("c.room(…).at", { id: argument.anything }, [targetId, ...more]);
            return send(keyOfRoom(target.name, targetId));
          },
        };
      },
      queue: (target, ...surplus: unknown[]) => {
        checkCall("c.queue", QUEUE, [target, ...surplus]);
        const queue = this.#queues.get(target.name) ?? notExported(target);
        return {
          add: (data, options, ...more: unknown[]) => {
            checkCall("c.queue(…).add", ADD, [data, options, ...more]);
            this.#addJob(queue, state.snapshotToSend(data), options, host);
          },
        };
      },
    });
  }

  #addJob(queue: QueueDefinition<unknown>, data: unknown, options: QueueAddOptions | undefined, host: RoomHost): void {
    const fail = (why: string): never => refuse(`the job for queue "${queue.name}" is invalid: ${why}`);
    const checked = validate(queue.job, data, fail);
    const change = findJobChange(checked);
    if (change !== "") fail(change);
    const { dueDateMs = 0 } = options ?? {};
    if (isTooSmallForDate(dueDateMs, () => host.dateMs))
      fail(`dueDateMs is ${explainSmallDate(dueDateMs, "Date.now()")}`);
    host.addJob(queue.name, checked, options);
  }
}

const ROOM = { room: argument.fields({ kind: argument.oneOf("room") }) };
const QUEUE = { queue: argument.fields({ kind: argument.oneOf("queue") }) };
const ADD = { data: argument.anything, options: argument.options({ dueDateMs: argument.anything }) };

/** @param values - the second one is in the place of the options. */
function checkCall(method: string, signature: Signature, values: readonly unknown[]): void {
  // An effect is delivered once, but each run of the method would send another.
  if (idempotencyKeyIn(values[1]) !== undefined)
    refuse(`${method} cannot obey an idempotencyKey. Remove it, and give it to the call of this method instead`);
  argument.checkArguments(method, signature, values);
}

type Actions = Omit<RoomContext<unknown>, "state" | "id" | "dateMs">;

/** A class, because an object literal with a getter is slow to create. */
class Context implements RoomContext<unknown> {
  readonly id: string;
  readonly setTimer: Actions["setTimer"];
  readonly delete: Actions["delete"];
  readonly room: Actions["room"];
  readonly queue: Actions["queue"];
  readonly #host: RoomHost;
  readonly #state: CallState;

  constructor(state: CallState, id: string, host: RoomHost, actions: Actions) {
    this.#state = state;
    this.id = id;
    this.#host = host;
    ({ setTimer: this.setTimer, delete: this.delete, room: this.room, queue: this.queue } = actions);
  }

  get state(): unknown {
    return this.#state.root;
  }

  set state(state: unknown) {
    this.#state.root = state;
  }

  get dateMs(): number {
    return this.#host.dateMs;
  }
}

/** Returns a function that throws if a `Date` or typed array in `state` was changed, which no draft would notice. */
function watchLeaves(state: unknown): () => void {
  const leaves = [...objectsIn(state, Object.isFrozen)].filter(isLeaf).map((leaf) => new SavedObject(leaf));
  return () => {
    if (leaves.some((leaf) => leaf.hasChanged))
      throw new TypeError(
        "a Date or typed array in the state cannot be changed in place. Replace it by a changed copy",
      );
  };
}

function findFunction(room: AnyRoom, kind: "methods" | "queries", name: string): RoomFunction {
  if (Object.hasOwn(room[kind], name)) return room[kind][name]!;
  return refuse(`the deployed room "${room.name}" has no ${kind === "methods" ? "method" : "query"} "${name}"`);
}

function checkInput({ input: schemas }: AnyRoom, name: string, input: unknown): unknown {
  if (!Object.hasOwn(schemas, name)) return input;
  return validate(schemas[name]!, input, (why) => refuse(`the argument of "${name}" is invalid: ${why}`));
}

function notExported({ kind, name }: Definition): never {
  throw new TypeError(`the application must export the ${kind} "${name}"`);
}
