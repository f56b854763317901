import { dialOver } from "@quorate/net";
import { browserPlatform } from "./browser-platform.ts";
import type { ConnectArgument, ConnectOptions } from "./connect-options.ts";
import { connectFrom } from "./connect-from.ts";
import type { Quorate } from "./connection.ts";

export * from "./client-exports.ts";

/**
 * Returns a client of a cluster, for use in a browser. The client connects when you first use it.
 *
 * @param options - connection options, or only the endpoints: an array, or a string with commas
 * between them.
 * @throws QuorateError `BAD_OPTION` for a malformed endpoint. If no replica can be reached, later
 * calls throw `NO_REPLICA`, which lists each endpoint and why it failed.
 */
export const connect: (options: ConnectOptions | readonly string[] | string) => Quorate = (
  options: ConnectArgument,
  ...surplus: unknown[]
): Quorate => {
  return connectFrom(browserPlatform(dialOver), options, surplus);
};
