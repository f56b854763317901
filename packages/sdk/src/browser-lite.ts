import { dialWithoutStatus } from "@quorate/net";
import { browserPlatform } from "./browser-platform.ts";
import { connectLiteFrom, type QuorateLite } from "./connect-lite.ts";
import type { ConnectArgument, ConnectOptions } from "./connect-options.ts";

export * from "./lite-exports.ts";

/** `connect` of `quorate/lite`, for use in a browser. */
export const connect: (options: ConnectOptions | readonly string[] | string) => QuorateLite = (
  options: ConnectArgument,
  ...surplus: unknown[]
): QuorateLite => {
  return connectLiteFrom(browserPlatform(dialWithoutStatus), options, surplus);
};
