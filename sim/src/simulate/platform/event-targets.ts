/**
 * Ends with its life each listener that the user's code adds to an `EventTarget`, such as a fake or an `AbortSignal` of the
 * test. The listener runs within its life, and not in the async context of whoever dispatches the event.
 *
 * The listeners of Node and of the test's libraries stay, because those may serve more than one life.
 */
import type { PlatformFunction } from "../../world/traps.ts";
import { findDirectCaller } from "./call-site.ts";
import { atEndOfLife, type Context, contexts, type VirtualPlatform } from "./context.ts";
import type { Method, Patch, PatchedCall } from "./patches.ts";

type Listener = Method | { readonly handleEvent?: Method };

/** By life and by listener: the wrapper that targets have in its place. There is only one, so that they ignore a duplicate. */
const wrappers = new WeakMap<VirtualPlatform, WeakMap<Listener, Method>>();

export const eventTargetPatches: readonly Patch[] = [
  { target: EventTarget.prototype, names: ["addEventListener"], handle: add },
  { target: EventTarget.prototype, names: ["removeEventListener"], handle: remove },
];

function add({ context, self, values, proceed }: PatchedCall): unknown {
  const [type, listener, options] = values as [string, Listener, (boolean | { capture?: boolean } | null)?];
  const life = context.process;
  const isListener = Object(listener) === listener;
  if (life === undefined || !isListener || findDirectCaller(add as PlatformFunction) === "library") return proceed();
  const own = wrappers.get(life) ?? new WeakMap<Listener, Method>();
  const wrapper = own.get(listener) ?? wrap(context, listener);
  wrappers.set(life, own.set(listener, wrapper));
  const result = proceed(values.with(1, wrapper));
  const capture = Boolean(typeof options === "boolean" ? options : options?.capture);
  atEndOfLife(context, () => (self as EventTarget).removeEventListener(type, wrapper, { capture }));
  return result;
}

function remove({ context, values, proceed }: PatchedCall): unknown {
  const wrapper = context.process && wrappers.get(context.process)?.get(values[1] as Listener);
  if (wrapper !== undefined) proceed(values.with(1, wrapper));
  return proceed();
}

function wrap(context: Context, listener: Listener): Method {
  return function (event) {
    // The code of a killed life runs on up to its next wait, and may add a listener there.
    if (!context.process!.isAlive()) return;
    contexts.run(context, () => {
      try {
        const result = typeof listener === "function" ? listener.call(this, event) : listener.handleEvent?.(event);
        (result as Partial<PromiseLike<unknown>> | null | undefined)?.then?.(undefined, throwInTick);
      } catch (error) {
        throwInTick(error);
      }
    });
  };
}

/** Node does the same with the error of a listener, but there it would hit the life that has dispatched the event. */
function throwInTick(error: unknown): void {
  process.nextTick(() => {
    throw error;
  });
}
