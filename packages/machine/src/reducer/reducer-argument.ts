/** The argument of `fromReducer`, in the form from which the compiler infers the most, and the machine that results. */
import type { Uninferred } from "@quorate/base";
import type { At } from "../contract/shape.ts";
import type {
  NextState,
  ReducerDateTimer,
  ReducerFunctions,
  ReducerMachineDefinition,
  ReducerTimer,
  Room,
} from "./definition.ts";
import type { CommandHandlers, NamedMessages, NamedParts, QueryHandlers } from "./named-types.ts";

/**
 * The argument of `fromReducer`. It has `commands`, `apply`, or both. See {@link ReducerDefinition} for the rules of its
 * functions, and {@link ReducerFunctions} for its other members.
 */
export interface ReducerArgument<State, Command, Query, Answer, Returned, Inputs, Commands, Queries> extends Omit<
  ReducerFunctions<
    State,
    Command,
    never,
    Query,
    Answer,
    ReducerTimer<State, NextState<State>> | ReducerDateTimer<State, NextState<State>>,
    NextState<State>
  >,
  "apply"
> {
  /**
   * Functions `(state, argument, at, room)` that return the next state and a result. Each is a method of the client. They
   * must not change `state`. To end a command without a change, call `refuse`.
   */
  readonly commands?: Commands & Uninferred<CommandHandlers<State, Inputs>>;
  /** Functions `(state, argument, room)` that return an answer, without a write to the log. Each is a method of the client. */
  readonly queries?: Queries & Uninferred<QueryHandlers<State, Inputs>>;
  /**
   * Schemas for the arguments of commands and queries, by their names. The nodes check them, and refuse an invalid argument
   * with `BAD_COMMAND`. Like `checkCommand`, a schema must accept all that it accepts in older releases. A new version may accept more.
   */
  readonly input?: Inputs;
  /** Gets each command that is not one of `commands`, and returns the next state and the result. */
  apply?(state: State, command: Command, at: At, room: Room): Returned;
}

/** The versions of a reducer with `commands`. */
export interface CommandVersions<Command, Commands> {
  readonly version: number;
  /** The oldest version that the functions still support. They must behave as version `at.version` does. */
  readonly versionMin: number;
  /** The first version that has each command. Until that is in force, the log refuses the command with `NOT_ACTIVE`. */
  readonly commandsSince: { readonly [Name in keyof Uninferred<Commands>]: number };
  /** The same for the commands of `apply`. */
  versionFor?(command: Command): number;
}

/** What `fromReducer` returns. A test can call the functions in `reducer.commands` and `reducer.queries`. */
export type InferredMachine<State, Command, Result, Query, Answer, Inputs, Commands, Queries> = [
  keyof Commands | keyof Queries,
] extends [never]
  ? ReducerMachineDefinition<State, Command, Result, Query, Answer>
  : ReducerMachineDefinition<
      State,
      [keyof Commands] extends [never]
        ? Command
        : NamedMessages<Commands, Inputs, "command"> | (unknown extends Command ? never : Command),
      [keyof Commands] extends [never]
        ? Result
        : NamedParts<NamedMessages<Commands, Inputs, "command">>[2] | (unknown extends Command ? never : Result),
      NamedMessages<Queries, Inputs, "query"> | Query,
      Answer
    > & { readonly reducer: { readonly commands: Commands; readonly queries: Queries } };
