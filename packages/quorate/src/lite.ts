/**
 * `quorate/lite`: a smaller client for web pages, with only keys and locks (docs/reference/runtimes.md).
 *
 * @example
 * ```ts
 * import { connect } from "quorate/lite";
 *
 * const q = connect("127.0.0.1:7401");
 * console.log((await q.kv.get("greeting"))?.text);
 * await q.close();
 * ```
 * @packageDocumentation
 */

import {
  connectLiteFrom,
  type ConnectArgument,
  type ConnectOptions,
  LOCAL_ENDPOINTS,
  type QuorateLite,
} from "@quorate/sdk";
import { connectInNode } from "@quorate/server/connect";

export * from "@quorate/sdk/lite-exports";

/**
 * Like `connect` of `quorate`, but with only keys and locks, so that a page loads less code.
 *
 * @example
 * ```ts
 * import { connect } from "quorate/lite";
 *
 * const q = connect("127.0.0.1:7401");
 * await q.lock.withLock("draft", () => q.kv.put("draft", "hello"));
 * await q.close();
 * ```
 * @function
 */
export const connect: (options?: ConnectOptions | readonly string[] | string) => QuorateLite = (
  options: ConnectArgument = LOCAL_ENDPOINTS,
  ...surplus: unknown[]
): QuorateLite => {
  return connectInNode((platform, given) => connectLiteFrom(platform, given, surplus), options);
};
