/** Replaces methods of the platform for the callers within a run. All other callers get the originals. */
import { type Context, findContext } from "./context.ts";

export type Method = (this: unknown, ...values: unknown[]) => unknown;

export interface PatchedCall {
  readonly context: Context;
  readonly self: unknown;
  readonly values: readonly unknown[];
  /** Calls the original, by default with the caller's arguments. */
  readonly proceed: (values?: readonly unknown[]) => unknown;
}

export interface Patch {
  /** Undefined if this platform lacks it. */
  readonly target: object | undefined;
  readonly names: readonly string[];
  readonly handle: (call: PatchedCall) => unknown;
}

/**
 * Returns the function that undoes them.
 *
 * @param findCaller - selects the callers that get the patches.
 */
export function applyPatches(patches: readonly Patch[], findCaller: typeof findContext = findContext): () => void {
  const undos = patches.flatMap(({ target, names, handle }) =>
    target === undefined ? [] : names.map((name) => applyPatch(target, name, handle, findCaller)),
  );
  return () => {
    for (const undo of undos.reverse()) undo();
  };
}

/** Gives `target` a method of its own, which hides that of its prototype. */
export function shadow(target: object, name: string, value: unknown): void {
  Object.defineProperty(target, name, { value, configurable: true, writable: true });
}

/**
 * Sends the uses of a property to the object that `findHolder` returns for the caller, if that has such a property.
 * Returns the function that undoes it.
 */
export function divertProperty(target: object, name: string, findHolder: () => object | undefined): () => void {
  const descriptor = Object.getOwnPropertyDescriptor(target, name);
  if (descriptor?.configurable !== true) return () => undefined;
  const shared = Object.defineProperty({}, name, descriptor);
  const choose = (): object => {
    const holder = findHolder();
    return holder !== undefined && name in holder ? holder : shared;
  };
  Object.defineProperty(target, name, {
    get(this: unknown): unknown {
      const holder = choose();
      return Reflect.get(holder, name, holder === shared ? this : holder);
    },
    set(value: unknown) {
      Reflect.set(choose(), name, value);
    },
  });
  return () => void Object.defineProperty(target, name, Object.getOwnPropertyDescriptor(shared, name)!);
}

function applyPatch(target: object, name: string, handle: Patch["handle"], findCaller: typeof findContext): () => void {
  const original: unknown = Reflect.get(target, name);
  const descriptor = Object.getOwnPropertyDescriptor(target, name);
  if (typeof original !== "function" || descriptor?.configurable === false) return () => undefined;
  const patched = new Proxy(original as Method, {
    apply(_original, self, values: unknown[]) {
      const context = findCaller();
      if (context === undefined) return Reflect.apply(original, self, values) as unknown;
      const proceed = (given: readonly unknown[] = values): unknown => Reflect.apply(original, self, given);
      return handle({ context, self, values, proceed });
    },
  });
  shadow(target, name, patched);
  return () => {
    // A test may have put a mock in its place since.
    if (Reflect.get(target, name) !== patched) return;
    if (descriptor === undefined) Reflect.deleteProperty(target, name);
    else Object.defineProperty(target, name, descriptor);
  };
}
