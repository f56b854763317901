import { weighIfSealed } from "../state/state-rules.ts";
import {
  cbor,
  cborWithMaps,
  checkNull,
  type RequiresEncodable,
  requireSynchronous,
  type Schema,
  type Uninferred,
} from "@quorate/base";
import type { At, Image, MachineContext, StateMachine, Watcher } from "../contract/state-machine.ts";
import type { TimedState } from "./timed-states.ts";
import { checkDefinition } from "./check-definition.ts";
import { createCommandCodec } from "./command-codec.ts";
import type {
  NextState,
  ReducerDefinition,
  ReducerMachineDefinition,
  ReducerShape,
  ReducerVersions,
} from "./definition.ts";
import { type LocalReducer, shareState } from "./local-reducer.ts";
import { createCommandCheck, createQueryCheck } from "./message-checks.ts";
import type { GivenReducer } from "./named-handlers.ts";
import type { AnyResult, CommandHandlers, NamedMessages, NamedParts, QueryHandlers } from "./named-types.ts";
import type { CommandVersions, InferredMachine, ReducerArgument } from "./reducer-argument.ts";
import { checkRoomParameters } from "./old-logs/room-passing.ts";
import { reducerImage, restoreReducer } from "./reducer-image.ts";
import { hasSloppyCaller } from "./sloppy-mode.ts";
import { StateWatches } from "./state-watches.ts";
import { TimedReducer } from "./timed-reducer.ts";

/**
 * Makes a replicated state machine from a reducer over an immutable state. You need not write code
 * for watches, snapshots and restarts. Each of its `commands` and `queries` is a method of `q.machine(…)`.
 *
 * A command takes time for each object that it copies. So keep a collection that grows in a `PersistentMap`.
 *
 * Each event of a watch contains the whole state. So does the answer to `read()`, if there is no
 * `query` function. If the state has more than 4 MiB, such watches and reads fail, but commands
 * still work.
 *
 * A state behaves the same before and after a restart. Two references to one object stay references
 * to one object. An object is copied when it enters the state, so no part of a state is identical to a
 * constant of your program, and a `Buffer` becomes a `Uint8Array`.
 *
 * The compiler refuses states, commands and results with functions, symbols or class instances.
 *
 * @throws TypeError if `initial` cannot be encoded, with the path to the invalid part.
 * @throws QuorateError `BAD_OPTION` if an object literal has an unknown member, if a function is `async`, if `sessionEndedSince` is missing or
 * invalid, or if the maps in `initial` have more than 1 MiB.
 * @example
 * ```ts
 * import { fromReducer } from "quorate";
 *
 * export const counter = fromReducer({
 *   name: "counter",
 *   version: 1,
 *   initial: 0,
 *   commands: { add: (sum, amount: number) => [sum + amount, `the sum is ${sum + amount}`] },
 *   queries: { sum: (sum) => sum },
 * });
 * ```
 */
export function fromReducer<
  State,
  Command,
  Result = unknown,
  Query = null,
  Answer = State,
  Returned extends readonly [NextState<State>, AnyResult | Result] = readonly [NextState<State>, Result],
  Inputs extends Record<string, Schema> = Record<never, never>,
  Commands extends CommandHandlers<State, Inputs> = Record<never, never>,
  Queries extends QueryHandlers<State, Inputs> = Record<never, never>,
>(
  given: ReducerArgument<State, Command, Query, Answer, Returned, Inputs, Commands, Queries> &
    (ReducerVersions<Command> | CommandVersions<Command, Commands>) &
    RequiresEncodable<[State, Command, Returned[1], Query, Answer]> &
    RequiresEncodable<
      Uninferred<NamedParts<NamedMessages<Commands, Inputs, "command"> | NamedMessages<Queries, Inputs, "query">>>
    >,
): InferredMachine<State, Command, Returned[1], Query, Answer, Inputs, Commands, Queries>;
export function fromReducer(given: object): unknown {
  return defineMachine(checkDefinition(given as GivenReducer, hasSloppyCaller(fromReducer), arguments));
}

function defineMachine<State, Command, Result, Query, Answer>(
  definition: ReducerDefinition<State, Command, Result, Query, Answer>,
): ReducerMachineDefinition<State, Command, Result, Query, Answer> {
  const { name, version, versionMin = version } = definition;
  const reducerOf = (context: MachineContext): TimedReducer<State, Command, Result, Query, Answer> =>
    new TimedReducer(definition, context);
  const commandCodec = createCommandCodec(createCommandCheck(definition));
  return {
    name,
    version,
    versionMin,
    versionFor: (command) => requireSynchronous("versionFor", definition.versionFor?.(command)) ?? version,
    logVersionFor: commandCodec.logVersionFor,
    reducer: definition,
    codecs: {
      command: commandCodec,
      result: cborWithMaps((value) => value as Result),
      query: cborWithMaps(createQueryCheck(definition)),
      answer: cborWithMaps((value) => value as Answer),
      watch: cbor(checkNull),
      event: cborWithMaps((value) => value as State),
    },
    create: (context) => {
      const reducer = reducerOf(context);
      return new ReducerMachine(reducer, reducer.initial());
    },
    restore: (context) => {
      checkRoomParameters(definition, context);
      const reducer = reducerOf(context);
      return restoreReducer(
        (outline, reviveMap) => reducer.decode(outline, reviveMap),
        (timed) => new ReducerMachine(reducer, timed),
      );
    },
  };
}

class ReducerMachine<State, Command, Result, Query, Answer>
  implements StateMachine<ReducerShape<State, Command, Result, Query, Answer>>, LocalReducer<State>
{
  readonly #reducer: TimedReducer<State, Command, Result, Query, Answer>;
  readonly #watches = new StateWatches<State>();
  #current: TimedState<State>;
  /** The state before the last command, for `undo`. */
  #previous: TimedState<State>;
  #unsend: (() => void) | null = null;

  constructor(reducer: TimedReducer<State, Command, Result, Query, Answer>, initial: TimedState<State>) {
    this.#reducer = reducer;
    this.#current = initial;
    this.#previous = initial;
  }

  get stateIdentity(): unknown {
    return this.#current.state;
  }

  /** See `ExtendedMachine`. */
  get weightInBytes(): number {
    return weighIfSealed(this.#current.state);
  }

  shareState(): State {
    return shareState(this.#current.state);
  }

  apply(command: Command, at: At): Result {
    const [next, result] = this.#reducer.apply(this.#current.state, command, at, "", this.#current.dueMs);
    this.#previous = this.#current;
    this.#replaceState(next);
    this.#unsend = this.#reducer.send(next, at);
    return result;
  }

  forgetUndo(): void {
    this.#unsend = null;
    this.#previous = this.#current;
  }

  undo(): void {
    this.#replaceState(this.#previous);
    this.#unsend?.();
    this.#unsend = null;
  }

  needsMemory(command: Command, at: At): boolean {
    return this.#weighGrowth(command, at) > 0;
  }

  freesSpace(command: Command, at: At): boolean {
    return this.#weighGrowth(command, at) < 0;
  }

  #weighGrowth(command: Command, at: At): number {
    const { state } = this.#current;
    const [next] = this.#reducer.apply(state, command, at);
    return this.#reducer.weigh(next.state) - this.#reducer.weigh(state);
  }

  dueMs(): number {
    return this.#reducer.inLogTime(this.#current.dueMs);
  }

  advance(at: At, enter?: (key: string) => void): void {
    if (this.dueMs() > at.logTimeMs) return;
    const { state } = this.#current;
    // Turn the timer off first. If `fire` throws, the timer then stays off until the next command
    // or the end of a session.
    this.#current = { state, dueMs: Infinity };
    enter?.("");
    this.#replaceState(this.#reducer.fire(state, at));
    this.#reducer.send(this.#current, at);
  }

  /** See `ExtendedMachine`. */
  restartTimer(version: number): void {
    const { state, dueMs } = this.#current;
    if (dueMs === Infinity && this.#reducer.hasTimedEffects) this.#current = this.#reducer.timed(state, version);
  }

  /** See `ExtendedMachine`. */
  listStoppedTimers(version: number): readonly string[] {
    const { state, dueMs } = this.#current;
    try {
      return dueMs === Infinity && this.#reducer.timed(state, version).dueMs !== Infinity ? [""] : [];
    } catch {
      // A timer whose `dueMs` throws cannot fire either. The next command reports the error.
      return [""];
    }
  }

  sessionEnded(session: number, at: At): void {
    if (!this.#reducer.handlesSessionEnd(at.version)) return;
    this.#replaceState(this.#reducer.sessionEnded(this.#current.state, session, at));
    this.#reducer.send(this.#current, at);
  }

  /** See `ExtendedMachine`. */
  copyForTrial(): ReducerMachine<State, Command, Result, Query, Answer> {
    return new ReducerMachine(this.#reducer, this.#current);
  }

  upgrade(at: At): void {
    this.#replaceState(this.#reducer.upgrade(this.#current.state, at.version));
  }

  query(query: Query, at: At): Answer {
    return this.#reducer.query(this.#current.state, query, "", at.version);
  }

  watch(_request: null, wake: () => void): Watcher<State> {
    return this.#watches.open(() => this.#current.state, wake);
  }

  image(): Image {
    return reducerImage(this.#current);
  }

  #replaceState(next: TimedState<State>): void {
    const isChanged = next.state !== this.#current.state;
    this.#current = next;
    if (isChanged) this.#watches.wake();
  }
}
