/**
 * Sends the requests of Node's `fetch` and `WebSocket` through `node:http`.
 *
 * Node's own dispatcher keeps its connections and one clock for all timeouts in its module, so a run would depend on
 * earlier ones. Everything above the dispatcher, such as redirects, signals and decompression, stays Node's own.
 */
import http from "node:http";
import { runInThisContext } from "node:vm";
import type { Context, VirtualPlatform } from "../context.ts";
import type { Patch, PatchedCall } from "../patches.ts";
import { type Dispatch, Exchange, targetOf } from "./fetch-exchange.ts";
import { checkTarget, requireStack } from "./limits.ts";
import type { PlatformFunction } from "../../../world/traps.ts";
import { type ControlledHandler, type Handler, toHandler } from "./fetch-handler.ts";

/** As in Node's dispatcher. */
const POOL = { keepAlive: true, keepAliveMsecs: 60_000, timeout: 4_000, scheduling: "fifo" } as const;

const agents = new WeakMap<VirtualPlatform, http.Agent>();
/** Jest gives each test file other globals. */
const realGlobals = runInThisContext("globalThis") as object;

export function listFetchPatches(): Patch[] {
  // This loads the module, which then installs its dispatcher.
  Reflect.get(realGlobals, "Response");
  const find = (version: number): object | undefined =>
    Reflect.get(realGlobals, Symbol.for(`undici.globalDispatcher.${version}`)) as object | undefined;
  // One version may wrap the other.
  const dispatchers = [...new Set([find(1), find(2)])];
  if (dispatchers.some((each) => each !== undefined && "isMockActive" in each)) return [];
  return dispatchers.map((target) => ({ target, names: ["dispatch"], handle: dispatch }));
}

/** Checks the address at once, while the stack still has the user's line. */
export function guardFetch(context: Context, realFetch: PlatformFunction): PlatformFunction {
  return (input: string | URL | Request, options?: RequestInit) => {
    const text = input instanceof Request ? input.url : String(input);
    requireStack(context, "calls fetch");
    if (/^https?:/iu.test(text) && URL.canParse(text)) checkUrl(context, new URL(text));
    return (realFetch as typeof fetch)(input, options).then((reply) => {
      // This keeps the reply until the run ends. The garbage collector would cancel an unread body at any time.
      context.run.cleanups.add(() => reply);
      return reply;
    });
  };
}

/** Fails the run unless a simulated process can serve `url`. */
function checkUrl(context: Context, url: URL): void {
  const { host, port } = targetOf(url);
  checkTarget(context, host, port, "calls fetch");
}

function dispatch({ context, values }: PatchedCall): boolean {
  const [options, handler] = values as [Dispatch, Handler | ControlledHandler];
  checkUrl(context, new URL(options.origin));
  const process = context.process!;
  new Exchange(
    options,
    toHandler(handler),
    agents.getOrInsertComputed(process, () => new http.Agent(POOL)),
  ).start();
  return true;
}
