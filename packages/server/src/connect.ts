import { hostname } from "node:os";

import { createNodeClock } from "@quorate/log/node/clock";
import { dialWebSocket } from "@quorate/net/node/dial";
import {
  connectFrom,
  type ConnectArgument,
  type ConnectOptions,
  LOCAL_ENDPOINTS,
  type Platform,
  type Quorate,
  type QuorateLite,
} from "@quorate/sdk";
import { randomSeed } from "./random-seed.ts";
import { createExpiryDial } from "./security/expiry-dial.ts";
import { readClientTls } from "./security/tls-folder.ts";
import { type CreateConnection, findSimulation } from "./simulation.ts";

export { findSimulation, refuseNodeInSimulation, type Simulation } from "./simulation.ts";

/**
 * Returns a client of a cluster. The client connects when you first use it. From then on, it keeps
 * the process running until you call `close()`, even if all calls have failed.
 *
 * @param options - connection options, or only the endpoints: an array, or a string with commas as
 * in `127.0.0.1:7401,127.0.0.1:7402`. The default is the cluster that `quorate up` starts.
 * @throws QuorateError `BAD_OPTION` for a malformed endpoint. If no replica can be reached, later
 * calls throw `NO_REPLICA`, which lists each endpoint and why it failed.
 * @example
 * ```ts
 * import { connect } from "quorate";
 *
 * const q = connect(["10.0.0.1:7401", "10.0.0.2:7401", "10.0.0.3:7401"]);
 * await q.kv.put("greeting", "hello");
 * await q.close();
 * ```
 * @function
 */
export const connect: (options?: ConnectOptions | readonly string[] | string) => Quorate = (
  options: ConnectArgument = LOCAL_ENDPOINTS,
  ...surplus: unknown[]
): Quorate => {
  return connectInNode((platform, given) => connectFrom(platform, given, surplus), options);
};

/** Connects to the real cluster, or within a run of `simulate()` to the simulated one. */
export function connectInNode<T extends QuorateLite>(create: CreateConnection<T>, options: ConnectArgument): T {
  return findSimulation()?.connect(create, options) ?? create(nodePlatform(), options);
}

/** Returns the platform for one client in Node. */
export function nodePlatform(): Platform {
  const clock = createNodeClock();
  const createDial: Platform["createDial"] = ({ cluster = "", token = "", tls }, warn) => {
    if (tls === undefined) return dialWebSocket({ clock, cluster, credential: token });
    readClientTls(tls); // Throws now if the folder cannot be used.
    const dial = dialWebSocket({ clock, cluster, credential: token, tls: () => readClientTls(tls) });
    // The nodes ignore the certificate of a client that has a token.
    return token === "" ? createExpiryDial(dial, tls, clock, warn) : dial;
  };
  const owner = `${hostname()}:${process.pid}`;
  const onWarning = (message: string): void => process.emitWarning(message, "QuorateWarning");
  return { clock, createDial, seed: randomSeed(), idSeed: randomSeed(), owner, staysAtOneNode: false, onWarning };
}

/** This client does not warn while it cannot connect, because the node has events of its own for that. */
export function connectToArbiter(options: ConnectOptions): Quorate {
  return connectFrom({ ...nodePlatform(), limits: { outageWarningMs: Infinity } }, options);
}
