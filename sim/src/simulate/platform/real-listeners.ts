/**
 * Keeps a listener within its process if it waits for a real thread, child process or socket of the test. Node would call
 * it in the async context of that resource, which has the real platform.
 */
import { ChildProcess } from "node:child_process";
import type { EventEmitter } from "node:events";
import net from "node:net";
import { Worker } from "node:worker_threads";
import { findDistantCallSite } from "./call-site.ts";
import { atEndOfLife, contexts } from "./context.ts";
import type { Method, Patch, PatchedCall } from "./patches.ts";
import { isReal } from "./sockets/net.ts";

export function listListenerPatches(): Patch[] {
  const names = ["on", "addListener", "prependListener"];
  return [
    { target: Worker.prototype, names, handle: addListener },
    { target: ChildProcess.prototype, names, handle: addListener },
    { target: net.Socket.prototype, names, handle: (call) => (isReal(call.self) ? addListener(call) : call.proceed()) },
  ];
}

function addListener({ context, self, values: [event, listener], proceed }: PatchedCall): unknown {
  if (context.process === undefined || typeof listener !== "function" || findDistantCallSite().isTooling)
    return proceed();
  const bound = (...values: unknown[]): unknown =>
    contexts.run(context, () => (listener as Method).apply(self, values));
  atEndOfLife(context, () => void (self as EventEmitter).off(event as string, bound));
  // `off` finds a wrapper by this property. For `once`, the listener is a wrapper itself.
  return proceed([event, Object.assign(bound, { listener: Reflect.get(listener, "listener") ?? listener })]);
}
