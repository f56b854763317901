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
