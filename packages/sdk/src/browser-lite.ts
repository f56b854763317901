import { dialWithoutStatus } from "@quorate/net";
import { browserPlatform } from "./browser-platform.ts";
import { connectLiteFrom, type QuorateLite } from "./connect-lite.ts";
import type { ConnectArgument, ConnectOptions, DynamicConnectOptions } from "./connect-options.ts";

export * from "./lite-exports.ts";

/** `connect` of `quorate/lite`, for use in a browser. */
export const connect: {
  // The parameters of a method are bivariant, so a mock need not take `DynamicConnectOptions`.
  connect(options: ConnectOptions | DynamicConnectOptions | readonly string[] | string): QuorateLite;
}["connect"] = (options: ConnectArgument, ...surplus: unknown[]): QuorateLite => {
  return connectLiteFrom(browserPlatform(dialWithoutStatus), options, surplus);
};
