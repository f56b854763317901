/** The types by which the compiler infers the client of a reducer from its named commands and queries. */
import type { Schema } from "@quorate/base";
import type { MachineCallOptions, ReadOptions } from "../contract/caller.ts";
import type { At } from "../contract/shape.ts";
import type { NextState, Room, RoomView } from "./definition.ts";
import type { WithReply } from "./replies.ts";

/** Any result. It makes the compiler keep the literal types in `{ ok: true }`, so that a caller can narrow by them. */
export type AnyResult = { readonly [key: string]: string | boolean } | NonNullable<unknown> | null | undefined | void;

/** The functions of `commands`. One with a schema gets its output. */
export type CommandHandlers<State, Inputs> = {
  readonly [Name in keyof Inputs]?: (
    state: State,
    argument: Inputs[Name] extends Schema<infer _In, infer Out> ? Out : never,
    at: At,
    room: Room,
  ) => readonly [NextState<State>, AnyResult];
} & Readonly<
  Record<string, (state: State, argument: never, at: At, room: Room) => readonly [NextState<State>, AnyResult]>
>;

/** The functions of `queries`. */
export type QueryHandlers<State, Inputs> = {
  readonly [Name in keyof Inputs]?: (
    state: State,
    argument: Inputs[Name] extends Schema<infer _In, infer Out> ? Out : never,
    room: RoomView,
  ) => AnyResult;
} & Readonly<Record<string, (state: State, argument: never, room: RoomView) => AnyResult>>;

/** A named command or query as it travels: `["deposit", 5]`. */
export type NamedMessage<Name, Argument, Reply> = WithReply<
  undefined extends Argument ? readonly [name: Name, argument?: Argument] : readonly [name: Name, argument: Argument],
  Reply
> & { readonly "~named"?: readonly [Name, Argument, Reply] };

/** What a client passes to a handler with the parameters `Rest` after its state. */
export type ArgumentOf<Rest extends readonly unknown[], Input> =
  Input extends Schema<infer In, unknown>
    ? In
    : Rest extends readonly []
      ? undefined
      : [Rest[0]] extends [never]
        ? undefined
        : Rest[0];

/** The union of the messages of `Handlers`. A command replies with the second item of what its handler returns. */
export type NamedMessages<Handlers, Inputs, Kind extends "command" | "query"> = {
  [Name in keyof Handlers]: Handlers[Name] extends (state: never, ...rest: infer Rest) => infer Returned
    ? NamedMessage<
        Name,
        ArgumentOf<Rest, Name extends keyof Inputs ? Inputs[Name] : null>,
        Kind extends "query" ? Returned : Returned extends readonly [unknown, infer Result] ? Result : never
      >
    : never;
}[keyof Handlers];

/** The name, argument and reply of each named message in the union `Messages`. */
export type NamedParts<Messages> = Messages extends { readonly "~named"?: infer Parts }
  ? string extends keyof Messages
    ? never
    : "~named" extends keyof Messages
      ? Extract<Parts, readonly [string, unknown, unknown]>
      : never
  : never;

/** A client's method for a named command or query. */
export type NamedMethod<Argument, Reply, Options> = undefined extends Argument
  ? (argument?: Argument, options?: Options) => Promise<Reply>
  : (argument: Argument, options?: Options) => Promise<Reply>;

/** The methods that a client has for the named commands and queries of a reducer. */
export type NamedMethods<Command, Query> = [NamedParts<Command | Query>] extends [never]
  ? unknown
  : { readonly [Parts in NamedParts<Command> as Parts[0]]: NamedMethod<Parts[1], Parts[2], MachineCallOptions> } & {
      readonly [Parts in NamedParts<Query> as Parts[0]]: NamedMethod<Parts[1], Parts[2], ReadOptions>;
    };
