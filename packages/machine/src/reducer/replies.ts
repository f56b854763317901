import type { PersistentMap } from "@quorate/base";
import type { MachineCallOptions, ReadOptions } from "../contract/caller.ts";

/**
 * Declares the reply to one kind of command or query, so that clients need no casts. It exists only for the compiler.
 *
 * @example
 * type Command = WithReply<{ add: string }, number> | WithReply<{ remove: string }, boolean>;
 * const count = await room.call({ add: "Ann" }); // number
 */
export type WithReply<Message extends object, Reply> = Message & { readonly "~reply"?: readonly [Reply] };

/** The members of the union `All` that declare their reply. */
export type Replying<All> = All extends unknown
  ? string extends keyof All
    ? never
    : "~reply" extends keyof All
      ? All
      : never
  : never;

/** The reply that the union `All` declares for `Sent`; `Otherwise` if it declares no replies. */
export type ReplyTo<All, Sent, Otherwise> = [Replying<All>] extends [never]
  ? Otherwise
  : All extends { readonly "~reply"?: readonly [infer Reply] }
    ? "~reply" extends keyof All
      ? Sent extends All
        ? Reply
        : never
      : never
    : never;

/**
 * `Sent`, with `never` for each field that `Expected` lacks. The compiler does not look for unknown fields in an argument
 * whose type it infers.
 */
export type Exact<Sent, Expected> = unknown extends Expected
  ? Sent
  : Sent extends Date | ArrayBufferView | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | PersistentMap
    ? Sent
    : {
        [Key in keyof Sent]: Exact<Sent[Key], FieldOf<Expected, Sent, Key>> extends infer Field
          ? [FieldOf<Expected, Sent, Key>] extends [never]
            ? never
            : Field
          : never;
      };

/** The type of `Key` in the members of the union `All` that `Sent` fits. */
export type FieldOf<All, Sent, Key> = All extends unknown
  ? [Sent] extends [All]
    ? Key extends keyof All
      ? All[Key]
      : All extends readonly (infer Item)[]
        ? Item
        : never
    : never
  : never;

/** `Then` if one of `Messages` declares its reply, and otherwise `unknown`, which an intersection drops. */
export type IfReplying<Messages, Then> = [Replying<Messages>] extends [never] ? unknown : Then;

/**
 * The overloads for messages that declare their reply. They are not part of the clients' interfaces, because a
 * mock of an overloaded method gets no types for its parameters.
 */
export interface DeclaredReplies<Command, Result, Query, Answer> {
  call<Sent extends Replying<Command>>(
    command: Sent & Exact<Sent, Command>,
    options?: MachineCallOptions,
  ): Promise<ReplyTo<Command, Sent, Result>>;
  read<Sent extends Replying<Query>>(
    query: Sent & Exact<Sent, Query>,
    options?: ReadOptions,
  ): Promise<ReplyTo<Query, Sent, Answer>>;
}
