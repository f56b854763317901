import { argument, type Clock } from "@quorate/base";
import type { ClientLimits, ClientOptions, Dial, FollowPage } from "@quorate/client";
import { CONNECT_ARGUMENTS } from "./arguments.ts";
import type { ConnectArgument, ConnectOptions } from "./connect-options.ts";
import { clientEndpointOf } from "./endpoint.ts";
import { createProvingDial } from "./proving-dial.ts";
import { createTokenDial } from "./token-dial.ts";

const PASS_ONE_OBJECT =
  "Pass one object, as in connect({ endpoints, token }). If map passes the argument, wrap the call in an arrow function";

/** What a client needs from its environment, Node or a browser. */
export interface Platform {
  readonly clock: Clock;
  /** Returns a function that opens connections to replicas. */
  readonly createDial: (
    options: Pick<ConnectOptions, "cluster" | "tls"> & { readonly token?: string },
    onWarning?: (message: string) => void,
  ) => Dial;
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
  /** Draws the secret in the id of a lease. Only the simulator replaces the cryptographic source. */
  readonly drawSecret?: () => string;
}

/** Checks the arguments of `connect`, and returns the long form of the first one. */
export function checkConnectOptions(options: ConnectArgument, surplus: readonly unknown[]): ConnectOptions {
  argument.checkArguments("connect", CONNECT_ARGUMENTS, [options]);
  argument.refuseSurplus("connect", Object.keys(CONNECT_ARGUMENTS), [options, ...surplus], PASS_ONE_OBJECT);
  if (typeof options === "string") return { endpoints: options.replace(/,\s*$/, "").split(",") };
  if (!("endpoints" in options)) return { endpoints: options };
  // A token that was read from a file ends with a line break.
  return typeof options.token === "string" ? { ...options, token: options.token.trim() } : options;
}

/** @param onAccepted - gets each result of a token function that a node has accepted. */
export function clientOptionsOf(
  platform: Platform,
  connectOptions: ConnectOptions,
  onAccepted?: (token: string) => void,
): ClientOptions {
  const { staysAtEndpoints = false, defaultTimeoutMs, onWarning = platform.onWarning } = connectOptions;
  const { clock, seed } = platform;
  // The client also uses this limit for how long a watch waits out an overload, where 0 would mean "not at all".
  const timeLimit = defaultTimeoutMs === undefined ? {} : { timeoutMs: defaultTimeoutMs || Infinity };
  return {
    endpoints: connectOptions.endpoints.map((address) => clientEndpointOf(address, connectOptions)),
    dial: dialOf(platform, connectOptions, onAccepted),
    clock,
    seed,
    staysAtOneNode: connectOptions.staysAtOneNode ?? (staysAtEndpoints || platform.staysAtOneNode),
    staysAtEndpoints,
    limits: { ...platform.limits, ...timeLimit },
    ...(onWarning === undefined ? {} : { onWarning }),
    ...(connectOptions.sessionTtlMs === undefined ? {} : { sessionTtlMs: connectOptions.sessionTtlMs }),
  };
}

function dialOf(platform: Platform, options: ConnectOptions, onAccepted?: (token: string) => void): Dial {
  const { clock, createDial } = platform;
  const { token, cluster, tls, onWarning = platform.onWarning } = options;
  const common = { ...(cluster === undefined ? {} : { cluster }), ...(tls === undefined ? {} : { tls }) };
  const dialWith = (text: string): Dial => createDial({ ...common, token: text });
  if (token === undefined) return createDial(common, onWarning);
  if (typeof token === "string") return createProvingDial(dialWith(token));
  createDial(common); // Throws now if `tls` cannot be used.
  // The proving dial is outermost, so that sessions outlive a change of the token.
  return createProvingDial(createTokenDial({ clock, getToken: token, dialWith, onAccepted, onWarning }));
}
