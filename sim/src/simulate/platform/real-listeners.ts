/**
 * Ends with its life each listener on an emitter that outlasts it. The listener also runs within its life, and not in the
 * async context of whoever emits the event. There are three kinds of such emitters:
 * - Those that each real process has once, such as `process` and its streams. A life hears no events of another life there.
 * - A real thread, child process or socket of the test.
 * - Any emitter that the life has not created, such as a fake of the test. Here, a listener stays if a library of the test
 *   has added it, because a shared logger needs its own listeners for its next user.
 */
import { ChildProcess } from "node:child_process";
import cluster from "node:cluster";
import { EventEmitter } from "node:events";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { Worker } from "node:worker_threads";
import { findCallSite, findDistantCallSite } from "./call-site.ts";
import { atEndOfLife, contexts, findProcess, type VirtualPlatform } from "./context.ts";
import type { Method, Patch, PatchedCall } from "./patches.ts";
import { realProcess } from "./real-process.ts";
import { isReal } from "./sockets/net.ts";

const names = ["on", "addListener", "prependListener"];

const creators = new WeakMap<object, VirtualPlatform | undefined>();

export function listListenerPatches(): Patch[] {
  const { stdout, stderr } = process;
  const singletons = new Set<unknown>([
    process,
    realProcess,
    stdout,
    stderr,
    cluster,
    http.globalAgent,
    https.globalAgent,
  ]);
  const handle = (call: PatchedCall): unknown => {
    const { context, self, values, proceed } = call;
    if (context.process === undefined || typeof values[1] !== "function") return proceed();
    const isSingleton = singletons.has(self);
    if (isSingleton || isOfRealWorld(self))
      return findDistantCallSite().isTooling ? proceed() : bind(call, isSingleton);
    const isOwn = creators.get(self as object) === context.process;
    return isOwn || findCallSite().caller === "library" ? proceed() : bind(call, false);
  };
  return [
    // These have methods of their own: the fence for leftovers, or the copies of Jest.
    ...[...new Set([process, realProcess])].map((target) => ({ target, names, handle })),
    { target: EventEmitter.prototype, names, handle },
    { target: EventEmitter, names: ["init"], handle: noteCreator },
  ];
}

function noteCreator({ context, self, proceed }: PatchedCall): unknown {
  creators.set(self as object, context.process);
  return proceed();
}

function isOfRealWorld(emitter: unknown): boolean {
  return emitter instanceof net.Socket ? isReal(emitter) : emitter instanceof Worker || emitter instanceof ChildProcess;
}

function bind({ context, self, values, proceed }: PatchedCall, isSingleton: boolean): unknown {
  const life = context.process!;
  const emitter = self as EventEmitter;
  const [event, listener] = values as [string, Method & { readonly listener?: Method }];
  // The wrapper of `once` has this property, by which `off` finds it.
  const isOnce = listener.listener !== undefined;
  const bound = (...given: unknown[]): unknown => {
    if (!life.isAlive() || (isSingleton && (findProcess() ?? life) !== life)) return undefined;
    if (isOnce) emitter.off(event, bound);
    return contexts.run(context, () => listener.apply(self, given));
  };
  atEndOfLife(context, () => void emitter.off(event, bound));
  return proceed([event, Object.assign(bound, { listener: listener.listener ?? listener })]);
}
