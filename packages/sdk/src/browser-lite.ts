import { dialWithoutStatus } from "@quorate/net";
import { browserPlatform } from "./browser-platform.ts";
import { connectLiteFrom, type QuorateLite } from "./connect-lite.ts";
import type { ConnectArgument, ConnectOptions, DynamicConnectOptions } from "./connect-options.ts";

export * from "./lite-exports.ts";

/** `connect` of `quorate/lite`, for use in a browser. */
export function connect(options: ConnectOptions | DynamicConnectOptions | readonly string[] | string): QuorateLite;
export function connect(options: ConnectArgument, ...surplus: unknown[]): QuorateLite {
  return connectLiteFrom(browserPlatform(dialWithoutStatus), options, surplus);
}
