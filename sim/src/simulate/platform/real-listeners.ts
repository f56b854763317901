/**
 * Ends with its life each listener on an object that outlasts it: `process` and its streams, the global agents, and a real
 * thread, child process or socket of the test. The listener runs within its life, and not in the async context of the emitter.
 */
import { ChildProcess } from "node:child_process";
import cluster from "node:cluster";
import type { EventEmitter } from "node:events";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { Worker } from "node:worker_threads";
import { findDistantCallSite } from "./call-site.ts";
import { atEndOfLife, contexts, findProcess } from "./context.ts";
import type { Method, Patch, PatchedCall } from "./patches.ts";
import { realProcess } from "./real-process.ts";
import { isReal } from "./sockets/net.ts";

const names = ["on", "addListener", "prependListener"];

export function listListenerPatches(): Patch[] {
  const singletons = [
    realProcess,
    process,
    process.stdout,
    process.stderr,
    cluster,
    http.globalAgent,
    https.globalAgent,
  ];
  return [
    ...[...new Set(singletons)].map((target): Patch => ({ target, names, handle: (call) => addListener(call, true) })),
    { target: Worker.prototype, names, handle: addListener },
    { target: ChildProcess.prototype, names, handle: addListener },
    { target: net.Socket.prototype, names, handle: (call) => (isReal(call.self) ? addListener(call) : call.proceed()) },
  ];
}

/** @param isPerProcess - whether each real process has such an emitter, so that the events of another life are not for this one. */
function addListener({ context, self, values, proceed }: PatchedCall, isPerProcess: boolean = false): unknown {
  const { process: life } = context;
  const [event, listener] = values as [string, Method & { readonly listener?: Method }];
  if (life === undefined || typeof listener !== "function" || findDistantCallSite().isTooling) return proceed();
  const emitter = self as EventEmitter;
  // The wrapper of `once` has this property, by which `off` finds it.
  const isOnce = listener.listener !== undefined;
  const bound = (...given: unknown[]): unknown => {
    if (!life.isAlive() || (isPerProcess && (findProcess() ?? life) !== life)) return undefined;
    if (isOnce) emitter.off(event, bound);
    return contexts.run(context, () => listener.apply(self, given));
  };
  atEndOfLife(context, () => void emitter.off(event, bound));
  return proceed([event, Object.assign(bound, { listener: listener.listener ?? listener })]);
}
