import { argument, type Clock } from "@quorate/base";
import type { ClientLimits, ClientOptions, Dial, FollowPage } from "@quorate/client";
import { CONNECT_ARGUMENTS } from "./arguments.ts";
import type { ConnectOptions } from "./connect-options.ts";
import { clientEndpointOf } from "./endpoint.ts";
import { createProvingDial } from "./proving-dial.ts";

/** What a client needs from its environment, Node or a browser. */
export interface Platform {
  readonly clock: Clock;
  /** Returns a function that opens connections to replicas. */
  readonly createDial: (options: Pick<ConnectOptions, "cluster" | "token" | "tls">) => Dial;
  /**
   * A random number below 2^48, new for each client. The client derives its other random numbers
   * from it.
   */
  readonly seed: number;
  /** Another such number, for ids that other clients see: they must not learn `seed`. Simulations leave it out. */
  readonly idSeed?: number;
  /** Name of this client in lock listings. */
  readonly owner: string;
  /** Default of `ConnectOptions.staysAtOneNode`. */
  readonly staysAtOneNode: boolean;
  /** Default of `ConnectOptions.onWarning`. */
  readonly onWarning?: (message: string) => void;
  /** Only browsers have it. */
  readonly followPage?: FollowPage;
  /** Only the simulator sets them. */
  readonly limits?: Partial<ClientLimits>;
}

/** Checks the argument of `connect`, and returns its long form. */
export function checkConnectOptions(options: ConnectOptions | readonly string[] | string): ConnectOptions {
  argument.checkArguments("connect", CONNECT_ARGUMENTS, [options]);
  if (typeof options === "string") return { endpoints: options.replace(/,\s*$/, "").split(",") };
  if (!("endpoints" in options)) return { endpoints: options };
  // A token that was read from a file ends with a line break.
  return options.token === undefined ? options : { ...options, token: options.token.trim() };
}

export function clientOptionsOf(platform: Platform, connectOptions: ConnectOptions): ClientOptions {
  const { staysAtEndpoints = false, onWarning = platform.onWarning } = connectOptions;
  const { clock, createDial, seed } = platform;
  return {
    endpoints: connectOptions.endpoints.map((address) => clientEndpointOf(address, connectOptions)),
    dial:
      connectOptions.token === undefined ? createDial(connectOptions) : createProvingDial(createDial(connectOptions)),
    clock,
    seed,
    staysAtOneNode: connectOptions.staysAtOneNode ?? (staysAtEndpoints || platform.staysAtOneNode),
    staysAtEndpoints,
    limits: platform.limits ?? {},
    ...(onWarning === undefined ? {} : { onWarning }),
    ...(connectOptions.sessionTtlMs === undefined ? {} : { sessionTtlMs: connectOptions.sessionTtlMs }),
  };
}
