/**
 * Ends with its life what it registers with Node for the whole process: its subscribers and stores on diagnostics channels,
 * and its hooks for async resources and promises. On a channel, it hears only what it publishes itself.
 */
import { type AsyncHook, type AsyncLocalStorage, createHook } from "node:async_hooks";
import { type Channel, channel } from "node:diagnostics_channel";
import { promiseHooks } from "node:v8";
import { findCallSite, isCalledFrom } from "./call-site.ts";
import { atEndOfLife, type Context, findProcess, type VirtualPlatform } from "./context.ts";
import type { Method, Patch, PatchedCall } from "./patches.ts";

const PROMISE_HOOKS = ["createHook", "onInit", "onBefore", "onAfter", "onSettled"];

/** By life and by subscriber: the wrapper that the channel has in its place. */
const wrappers = new WeakMap<VirtualPlatform, WeakMap<Method, Method>>();

export function listSubscriptionPatches(): Patch[] {
  const activeChannel = findActiveChannelPrototype();
  return [
    ofLife(activeChannel, ["subscribe"], subscribe),
    ofLife(activeChannel, ["unsubscribe"], unsubscribe),
    ofLife(activeChannel, ["bindStore"], bindStore),
    ofLife(Object.getPrototypeOf(createHook({})) as object, ["enable"], ({ context, self, proceed }) => {
      atEndOfLife(context, () => void (self as AsyncHook).disable());
      return proceed();
    }),
    ofLife(promiseHooks, PROMISE_HOOKS, ({ context, proceed }) => {
      const stop = proceed() as () => void;
      // All async hooks share one hook for promises, and Node aborts if it loses that.
      if (!isCalledFrom("node:internal/async_hooks")) atEndOfLife(context, stop);
      return stop;
    }),
  ];
}

/** Node and the simulator register hooks of their own, in whichever context is current. */
function ofLife(target: object | undefined, names: readonly string[], handle: Patch["handle"]): Patch {
  return {
    target,
    names,
    handle(call) {
      if (call.context.process === undefined) return call.proceed();
      const { isTooling, line, libraries } = findCallSite();
      return isTooling || (line === "" && libraries.length === 0) ? call.proceed() : handle(call);
    },
  };
}

/** A channel has this prototype while it has a subscriber, and its first subscriber goes there too. */
function findActiveChannelPrototype(): object {
  const probe = channel(Symbol("probe"));
  const ignore = (): void => undefined;
  probe.subscribe(ignore);
  const prototype = Object.getPrototypeOf(probe) as object;
  probe.unsubscribe(ignore);
  return prototype;
}

/** `begin` and the invariants belong to the test, which may watch all processes. */
function hears({ process: life }: Context): boolean {
  return life!.identity === undefined || (findProcess() === life && life!.isAlive());
}

function subscribe({ context, self, values: [given], proceed }: PatchedCall): unknown {
  if (typeof given !== "function") return proceed();
  const subscriber = given as Method;
  const own = wrappers.get(context.process!) ?? new WeakMap<Method, Method>();
  const wrapper = own.get(subscriber) ?? ((...message) => (hears(context) ? subscriber(...message) : undefined));
  wrappers.set(context.process!, own.set(subscriber, wrapper));
  atEndOfLife(context, () => (self as Channel).unsubscribe(wrapper));
  return proceed([wrapper]);
}

function unsubscribe({ context, values: [subscriber], proceed }: PatchedCall): unknown {
  return proceed([wrappers.get(context.process!)?.get(subscriber as Method) ?? subscriber]);
}

function bindStore({ context, self, values, proceed }: PatchedCall): unknown {
  const [store, transform = (message) => message] = values as [AsyncLocalStorage<unknown>, Method?];
  atEndOfLife(context, () => void (self as Channel).unbindStore(store));
  return proceed([store, (message: unknown) => (hears(context) ? transform(message) : store.getStore())]);
}
