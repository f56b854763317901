import type { CallOptions } from "@quorate/machine";

/** On whose behalf a client makes a request. If requests must wait in the client, their origins take turns. */
export interface Origin {
  /** Such as the key of a room, or a connection to etcd's port. Requests with equal keys keep their order. */
  readonly key: unknown;
}

/** A symbol, because this option is not for users. */
export const ORIGIN: unique symbol = Symbol.for("quorate.origin");

export interface OptionsWithOrigin extends CallOptions {
  readonly [ORIGIN]?: Origin | undefined;
}
