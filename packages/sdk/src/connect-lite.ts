import type { AsyncClosable } from "@quorate/base";
import { createMainCaller } from "@quorate/client";
import { type Kv, kv } from "@quorate/kv";
import { lock, type LockClient } from "@quorate/lock";
import { type Caller, setDefaultTimeout } from "@quorate/machine";
import type { ConnectArgument } from "./connect-options.ts";
import { checkConnectOptions, clientOptionsOf, type Platform } from "./platform.ts";

/** A connection with only keys and locks. A `Quorate` can be used in its place. */
export interface QuorateLite extends AsyncClosable {
  readonly kv: Kv;
  readonly lock: LockClient;
  /** Has `settle` and `session`. */
  readonly client: Caller;
  /** Name of this client in lock listings. */
  readonly owner: string;
  /** Aborts the functions of `withLock`, and waits up to 5 s for them. Then ends the session, and closes the connections. */
  close(): Promise<void>;
}

/** Creates the client that `connect` of `quorate/lite` returns, both in Node and in browsers. */
export function connectLiteFrom(
  platform: Platform,
  options: ConnectArgument,
  surplus: readonly unknown[] = [],
): QuorateLite {
  const { clock, owner, followPage } = platform;
  const connectOptions = checkConnectOptions(options, surplus);
  const { close, ...client } = createMainCaller(clientOptionsOf(platform, connectOptions), followPage);
  setDefaultTimeout(client, connectOptions.defaultTimeoutMs);
  return { kv: kv(client), lock: lock(client, clock, { owner }), client, owner, close, [Symbol.asyncDispose]: close };
}
