/**
 * The client that `createNode` returns. It reaches its own node inside the process, and the other nodes through sockets.
 * So it still calls the leader directly, and works while its own node is cut off or has failed.
 *
 * Frames cross the inner connection in microtasks, so a call waits for no turn of the event loop but those of the host.
 * A loop of calls cannot starve the event loop, because the node replies only in a turn of its own.
 */
import type { Clock } from "@quorate/base";
import type { Dial } from "@quorate/client";
import { createInProcessOpener, dialOver, type Socket, type SocketEvents } from "@quorate/net";
import { connectFrom, type Platform, type Quorate } from "@quorate/sdk";
import { nodePlatform } from "./connect.ts";
import type { NodeOptions } from "./node-options.ts";

/** Serves the node's end of a connection inside the process. */
export type AcceptOwnClient = (make: (events: SocketEvents) => Socket) => void;

/** Unlike `queueMicrotask`, a promise is safe from the fake timers of users' tests. */
const RESOLVED: Promise<void> = Promise.resolve();

export function connectNodeClient(
  { cluster, id, tls }: NodeOptions,
  endpoints: ReadonlyMap<number, string>,
  accept: AcceptOwnClient,
): Quorate {
  const platform = nodePlatform();
  const ownEndpoint = endpoints.get(id)!;
  const clock: Clock = { ...platform.clock, endOfTurn: (run) => void RESOLVED.then(run) };
  const dialSelf = dialOver({ clock, cluster, openSocket: createInProcessOpener(clock, accept, platform.clock) });
  const createDial: Platform["createDial"] = (options): Dial => {
    const dialOther = platform.createDial(options);
    return (endpoint, events) => (endpoint === ownEndpoint ? dialSelf : dialOther)(endpoint, events);
  };
  return connectFrom(
    { ...platform, createDial },
    { endpoints: [...new Set([ownEndpoint, ...endpoints.values()])], cluster, ...(tls === undefined ? {} : { tls }) },
  );
}
