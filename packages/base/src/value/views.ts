/**
 * A view shows a frozen tree of objects, and throws at every attempt to change it. Freezing alone is not enough: outside
 * of strict mode, as in lodash, an assignment to a frozen object is ignored in silence.
 *
 * The view of an array or a plain object is a proxy. Its target is a frozen copy that holds the views of the parts, or the
 * object itself if it has no such parts. The view of a `Map` or `Set` is a real one, whose prototype refuses assignments:
 * lodash would clone a proxy as an empty collection. Dates and persistent maps refuse changes by themselves.
 *
 * A sealed object keeps its view. So a step pays only for the objects that the step before it has created.
 */
import { noteMistake } from "../guards.ts";
import { showData } from "./show-data.ts";
import { freezeContainer } from "./freeze.ts";
import { BUILT_IN_PROTOTYPE, isObject, partsOf, withParts } from "./parts.ts";
import { type Attachment, attachmentOf, attach, isSealed } from "./sealed.ts";

/** Reading this key of a view gives the object that it shows. */
const ORIGINAL = /* @__PURE__ */ Symbol.for("quorate.original");

class ReadOnly implements ProxyHandler<object> {
  readonly original: object;
  readonly view: object;
  hasCollections = false;
  facts = 0;

  constructor(original: object, target: object) {
    this.original = original;
    this.view = new Proxy(target, this);
  }

  get(target: object, key: string | symbol, receiver: unknown): unknown {
    if (key === ORIGINAL) return receiver === this.view ? this.original : undefined;
    const value = (target as Record<string | symbol, unknown>)[key];
    if (typeof value !== "function" || key === "constructor" || !Array.isArray(target) || Object.hasOwn(target, key))
      return value;
    // The methods of arrays would take many times as long on a proxy.
    return function (this: unknown, ...values: unknown[]): unknown {
      const isReading = this === receiver && key !== "valueOf";
      return Reflect.apply(value, isReading ? target : this, values) as unknown;
    };
  }

  /** Libraries often assign the value that a property has already. */
  set(target: object, key: string | symbol, value: unknown, receiver: unknown): boolean {
    if (receiver !== this.view) return Reflect.set(target, key, value, receiver);
    return (Object.hasOwn(target, key) && Object.is(Reflect.get(target, key), value)) || refuseChange(key);
  }

  defineProperty(target: object, key: string | symbol, descriptor: PropertyDescriptor): boolean {
    return Reflect.defineProperty(target, key, descriptor) || refuseChange(key);
  }

  deleteProperty(target: object, key: string | symbol): boolean {
    return Reflect.deleteProperty(target, key) || refuseChange(key);
  }
}

const originalCollections = /* @__PURE__ */ new WeakMap<object, object>();
const mapViewPrototype = /* @__PURE__ */ createViewPrototype(Map);
const setViewPrototype = /* @__PURE__ */ createViewPrototype(Set);

/** It has all members of the built-in prototype, so only the assignment of a new property reaches the proxy behind it. */
function createViewPrototype({ prototype }: { readonly prototype: object }): object {
  const refusing = new Proxy(Object.create(prototype) as object, { set: (_target, key) => refuseChange(key) });
  return Object.create(refusing, {
    ...Object.getOwnPropertyDescriptors(prototype),
    [BUILT_IN_PROTOTYPE]: { value: prototype },
    [ORIGINAL]: {
      get(this: object): object | undefined {
        return originalCollections.get(this);
      },
    },
  }) as object;
}

function showCollection(original: object, parts: unknown[]): Attachment {
  const view = withParts(original, parts);
  Object.setPrototypeOf(view, original instanceof Map ? mapViewPrototype : setViewPrototype);
  freezeContainer(view);
  originalCollections.set(view, original);
  return { view, hasCollections: true, facts: 0 };
}

function showByProxy(original: object, target: object): Attachment {
  if (!isSealed(target)) freezeContainer(target);
  return new ReadOnly(original, target);
}

export function refuseChange(key: string | symbol): never {
  const words = `changed the property ${showData(String(key))} of its state in place. A state is read-only: copy each object on the path to the property, and change the copy.`;
  // A library may catch the error.
  noteMistake(words);
  throw new TypeError(`A reducer ${words}`);
}

/** Returns the view of a sealed object, or of a new tree, which it freezes. Typed arrays stay as they are. */
export function viewOf(object: object): object {
  const known = attachmentOf(object);
  if (known !== null) return known.view;
  const isCollection = object instanceof Map || object instanceof Set;
  if (!isCollection && !Array.isArray(object) && Object.getPrototypeOf(object) !== Object.prototype) {
    if (!ArrayBuffer.isView(object)) freezeContainer(object);
    return object;
  }
  const parts = partsOf(object);
  let hasViews = false;
  let hasCollections = isCollection;
  for (let index = 0; index < parts.length; index++) {
    const part = parts[index];
    if (!isObject(part)) continue;
    parts[index] = viewOf(part);
    hasViews ||= parts[index] !== part;
    hasCollections ||= attachmentOf(part)?.hasCollections === true;
  }
  const holder = isCollection
    ? showCollection(object, parts)
    : showByProxy(object, hasViews ? withParts(object, parts) : object);
  holder.hasCollections = hasCollections;
  if (isSealed(object)) attach(object, holder);
  return holder.view;
}

/** Whether a sealed object has a `Map` or `Set`. Their views cannot refuse `Map.prototype.set.call(view, …)`. */
export function containsCollections(sealed: object): boolean {
  viewOf(sealed);
  return attachmentOf(sealed)?.hasCollections === true;
}

/** Returns the object that a view shows; undefined for any other object. */
export function originalOf(object: object): object | undefined {
  return (object as Record<symbol, object | undefined>)[ORIGINAL];
}

/** Returns `value` with the original in place of each view. The containers around them are copied. */
export function withoutViews(value: unknown, copies: Map<object, object> = new Map()): unknown {
  if (!isObject(value)) return value;
  const known = copies.get(value) ?? originalOf(value);
  if (known !== undefined) return known;
  const replace = (part: unknown): unknown => withoutViews(part, copies);
  // Each copy is noted before it is filled, because a value that is no state may have cycles.
  const note = <Copy extends object>(copy: Copy): Copy => (copies.set(value, copy), copy);
  if (value instanceof Map) {
    const copy = note(new Map<unknown, unknown>());
    for (const [key, part] of value) copy.set(replace(key), replace(part));
  } else if (value instanceof Set) {
    const copy = note(new Set<unknown>());
    for (const part of value) copy.add(replace(part));
  } else if (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype) {
    const copy = note(Array.isArray(value) ? (value.slice() as object) : { ...value }) as Record<string, unknown>;
    for (const key of Object.keys(copy)) if (isObject(copy[key])) copy[key] = replace(copy[key]);
  }
  return copies.get(value) ?? value;
}
