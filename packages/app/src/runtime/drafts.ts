/**
 * Lets a method change its state in place, although stored states are immutable.
 *
 * 1. Reading a container of the stored state creates its draft. The method gets the draft's facade.
 * 2. The first write makes a shallow copy, and marks the draft and its ancestors as changed. A chunked container gets
 *    an overlay instead, and is copied only for an operation that the overlay lacks.
 * 3. An object that the method puts into the state gets no draft, and so keeps its identity.
 * 4. `snapshot.ts` builds the next state from the changed drafts.
 *
 * Invariants:
 * - A method never gets a stored container itself, so no write escapes.
 * - A draft belongs to a place. An object that is stored in two places gets two drafts.
 * - A draft cannot be used after its call.
 */
import { describePath, isObject } from "@quorate/base";
import type { ChunkedContainer, Chunks } from "./contract.ts";
import { type Container, isContainer, isIndex, shallowCopy } from "./copy-value.ts";
import { Overlay } from "./overlay.ts";

type Fields = Record<string | symbol, unknown>;
type AnyMap = Map<unknown, unknown>;
type Content = Container | Overlay;

/** The call to which drafts belong. */
export interface DraftOwner {
  readonly isEnded: boolean;
  readonly chunks: Chunks | undefined;
  /** The drafts of maps and sets, which cannot intercept a new property. */
  readonly collections: Draft[];
  /** The method puts an object into the state, or reads one that it has put there. */
  noteInserted(object: object): void;
}

const DRAFT = Symbol("draft");

export function findDraft(object: object): Draft | undefined {
  return (object as { readonly [DRAFT]?: Draft })[DRAFT];
}

/** Returns what a method gets in place of a stored value. */
export function facadeOf(value: unknown, owner: DraftOwner, parent: Draft | null = null, key?: unknown): unknown {
  if (!isObject(value)) return value;
  if (isContainer(value)) return new Draft(value, owner, parent, key).facade;
  if (owner.chunks?.isChunked(value) === true)
    return new Draft(new Overlay(value as ChunkedContainer), owner, parent, key).facade;
  // A new property of a Date or typed array would not be stored.
  return Object.preventExtensions(value);
}

export class Draft {
  readonly facade: object;
  readonly stored: Container | ChunkedContainer;
  readonly parent: Draft | null;
  /** Its place in the stored parent. */
  readonly key: unknown;
  /** The stored container, its overlay, or its copy. */
  content: Content;
  isCopied = false;
  /** Whether it or one of its parts was written. */
  isChanged = false;
  /** By key: the objects that the method has read or written. They take precedence over `content`. */
  parts: Map<unknown, object> | null = null;
  /** The indexes that `delete` has removed from a list. */
  deleted: number[] | null = null;
  readonly #owner: DraftOwner;

  constructor(content: Content, owner: DraftOwner, parent: Draft | null, key: unknown) {
    this.stored = content instanceof Overlay ? content.stored : content;
    this.content = content;
    this.#owner = owner;
    this.parent = parent;
    this.key = key;
    const kind = kindOf(content);
    if (kind === "map" || kind === "set") {
      this.facade = kind === "map" ? new MapFacade(this) : new SetFacade(this);
      owner.collections.push(this);
    } else this.facade = new Proxy(kind === "list" ? LIST_TARGET : OBJECT_TARGET, new Traps(this));
  }

  get chunks(): Chunks | undefined {
    return this.#owner.chunks;
  }

  get path(): string {
    return this.parent === null ? "state" : this.parent.path + describePath([this.key]);
  }

  read(): Content {
    this.requireLive();
    return this.content;
  }

  /** Returns what the method gets for `value`, which `content` has at `key`. */
  partAt(key: unknown, value: unknown): unknown {
    if (!isObject(value)) return value;
    const known = this.parts?.get(key);
    if (known === value) this.#owner.noteInserted(value);
    if (known !== undefined) return known;
    const part = facadeOf(value, this.#owner, this, key) as object;
    (this.parts ??= new Map()).set(key, part);
    return part;
  }

  /** Returns the copy. Its members and keys are facades, because sets and maps find them by identity. */
  copy(): Container {
    const content = this.read();
    if (this.isCopied) return content as Container;
    const isChunked = content instanceof Overlay;
    let copy = isChunked ? (content.stored.shallowCopy() as Container) : shallowCopy(content);
    if ((copy instanceof Map || copy instanceof Set) && [...copy.keys()].some(isObject)) {
      const wrap = (key: unknown, index: number): unknown => facadeOf(key, this.#owner, this, index);
      if (copy instanceof Set) copy = new Set([...copy].map(wrap));
      else copy = new Map([...copy].map(([key, value], index) => [wrap(key, index), value]));
    }
    if (isChunked) content.applyTo(copy);
    this.content = copy;
    this.isCopied = true;
    return copy;
  }

  /** A read would show old data, perhaps of another room, and a write would be lost. */
  requireLive(): void {
    if (!this.#owner.isEnded) return;
    throw new TypeError(`${this.path} was kept from an earlier call, perhaps of another room. Get it from c.state`);
  }

  /** Records a write or a removal, and returns the container in which the caller must make it. */
  write(key: unknown, value?: unknown): Content {
    if (isObject(key)) this.#owner.noteInserted(key);
    if (isObject(value)) {
      this.#owner.noteInserted(value);
      (this.parts ??= new Map()).set(key, value);
    } else this.parts?.delete(key);
    this.#markChanged();
    return this.content instanceof Overlay && this.content.accepts(key) ? this.content : this.copy();
  }

  /** Records a change that needs the copy, and returns that. */
  writeCopy(): Container {
    this.#markChanged();
    return this.copy();
  }

  /** Whether the method would read `value` at `key`, where `content` has `present`. */
  holds(key: unknown, present: unknown, value: unknown): boolean {
    return Object.is(isObject(present) ? (this.parts?.get(key) ?? present) : present, value);
  }

  #markChanged(): void {
    if (this.isChanged) return;
    this.isChanged = true;
    if (this.parent !== null) this.parent.#markChanged();
  }
}

function kindOf(content: Content): ChunkedContainer["kind"] {
  if (Array.isArray(content)) return "list";
  if (content instanceof Overlay) return content.stored.kind;
  return content instanceof Map ? "map" : content instanceof Set ? "set" : "object";
}

function hasField(content: Content, key: string | symbol): boolean {
  return content instanceof Overlay ? content.has(key) : Object.hasOwn(content, key);
}

function prototypeOf(target: object): Fields {
  return Object.getPrototypeOf(target) as Fields;
}

/** Node's `console` looks at the target of a proxy. */
const OBJECT_TARGET: object = {
  [Symbol.for("nodejs.util.inspect.custom")](this: Container) {
    return shallowCopy(this);
  },
};
const LIST_TARGET: object = Object.assign([], OBJECT_TARGET);

/** The facade of a plain object or a list. */
class Traps implements ProxyHandler<object> {
  readonly #draft: Draft;

  constructor(draft: Draft) {
    this.#draft = draft;
  }

  get(target: object, key: string | symbol): unknown {
    if (key === DRAFT) return this.#draft;
    const content = this.#draft.read();
    if (content instanceof Overlay) {
      if (content.has(key)) return this.#draft.partAt(key, content.get(key));
      return Reflect.get(prototypeOf(target), key, target);
    }
    const value = (content as Fields)[key];
    return isObject(value) && Object.hasOwn(content, key) ? this.#draft.partAt(key, value) : value;
  }

  set(target: object, key: string | symbol, value: unknown): boolean {
    const draft = this.#draft;
    draft.requireLive();
    const { content } = draft;
    if (hasField(content, key)) {
      const present = content instanceof Overlay ? content.get(key) : (content as Fields)[key];
      if (draft.holds(key, present, value)) return true;
    } else if (target === LIST_TARGET && !isIndex(key)) throw lostProperty(draft.path, target, key);
    else if (key === "__proto__")
      throw new TypeError(`${draft.path} cannot have the key "__proto__". Use a Map for keys that users choose`);
    const written = draft.write(key, value);
    if (written instanceof Overlay) written.set(key, value);
    else (written as Fields)[key] = value;
    return true;
  }

  deleteProperty(target: object, key: string | symbol): boolean {
    const draft = this.#draft;
    draft.requireLive();
    if (!hasField(draft.content, key)) return true;
    if (target === LIST_TARGET) {
      (draft.deleted ??= []).push(Number(key));
      // An overlay cannot record a hole.
      draft.copy();
    }
    const written = draft.write(key);
    return written instanceof Overlay ? written.delete(key) : Reflect.deleteProperty(written, key);
  }

  has(target: object, key: string | symbol): boolean {
    const content = this.#draft.read();
    return content instanceof Overlay ? content.has(key) || key in prototypeOf(target) : key in content;
  }

  ownKeys(target: object): readonly (string | symbol)[] {
    const content = this.#draft.read();
    if (!(content instanceof Overlay)) return Reflect.ownKeys(content);
    const hasStoredKeys =
      target === OBJECT_TARGET && content.removed.size === 0 && content.size === content.stored.size;
    return hasStoredKeys ? (content.stored.keys() as readonly string[]) : Reflect.ownKeys(this.#draft.copy());
  }

  getOwnPropertyDescriptor(target: object, key: string | symbol): PropertyDescriptor | undefined {
    if (!hasField(this.#draft.read(), key)) return undefined;
    const isField = target !== LIST_TARGET || key !== "length";
    return { value: this.get(target, key), writable: true, enumerable: isField, configurable: isField };
  }

  defineProperty(): never {
    throw new TypeError(`Object.defineProperty cannot change ${this.#draft.path}. Assign the value`);
  }

  setPrototypeOf(): never {
    throw new TypeError(`the prototype of ${this.#draft.path} cannot be changed, because only data is stored`);
  }

  preventExtensions(): never {
    throw new TypeError(`${this.#draft.path} cannot be frozen or sealed. Do that to a copy`);
  }
}

export function lostProperty(path: string, object: object, key: string | symbol): TypeError {
  let advice = "Use a plain object";
  if (Array.isArray(object)) advice = "A list has only indexes from 0";
  else if (object instanceof Map) advice = "It is a Map: use set(key, value)";
  else if (object instanceof Set) advice = "It is a Set: use add(value)";
  return new TypeError(`the property ${JSON.stringify(String(key))} of ${path} cannot be stored. ${advice}`);
}

/** A subclass, because a proxy fails the native checks by which libraries recognize a map. Its own entries stay empty. */
class MapFacade extends Map<unknown, unknown> {
  readonly #draft: Draft;

  constructor(draft: Draft) {
    super();
    this.#draft = draft;
  }

  get [DRAFT](): Draft {
    return this.#draft;
  }

  override get size(): number {
    return (this.#draft.read() as AnyMap | Overlay).size;
  }

  override has(key: unknown): boolean {
    return (this.#draft.read() as AnyMap | Overlay).has(key);
  }

  override get(key: unknown): unknown {
    return this.#draft.partAt(key, (this.#draft.read() as AnyMap | Overlay).get(key));
  }

  override set(key: unknown, value: unknown): this {
    const draft = this.#draft;
    draft.requireLive();
    const isSame = this.has(key) && draft.holds(key, (draft.content as AnyMap | Overlay).get(key), value);
    if (!isSame) (draft.write(key, value) as AnyMap | Overlay).set(key, value);
    return this;
  }

  override getOrInsert(key: unknown, value: unknown): unknown {
    return this.getOrInsertComputed(key, () => value);
  }

  override getOrInsertComputed(key: unknown, compute: (key: unknown) => unknown): unknown {
    if (!this.has(key)) this.set(key, compute(key));
    return this.get(key);
  }

  override delete(key: unknown): boolean {
    this.#draft.requireLive();
    return this.has(key) && (this.#draft.write(key) as AnyMap | Overlay).delete(key);
  }

  override clear(): void {
    this.#draft.requireLive();
    if (this.size > 0) (this.#draft.writeCopy() as AnyMap).clear();
  }

  /** It iterates over the copy, so that a loop sees its own writes. */
  override keys(): MapIterator<unknown> {
    return (this.#draft.copy() as AnyMap).keys();
  }

  override values(): MapIterator<unknown> {
    return mapIterator(this.keys(), (key) => this.get(key));
  }

  override entries(): MapIterator<[unknown, unknown]> {
    return mapIterator(this.keys(), (key) => [key, this.get(key)]);
  }

  override [Symbol.iterator](): MapIterator<[unknown, unknown]> {
    return this.entries();
  }

  override forEach(visit: (value: unknown, key: unknown, map: AnyMap) => void, self?: unknown): void {
    for (const key of this.keys()) visit.call(self, this.get(key), key, this);
  }
}

/** Unlike a generator, the result can go on after a `break`. */
function mapIterator<T>(keys: MapIterator<unknown>, convert: (key: unknown) => T): MapIterator<T> {
  const iterator = Object.create(Object.getPrototypeOf(keys) as object) as MapIterator<T>;
  iterator.next = () => {
    const step = keys.next();
    return step.done === true ? step : { done: false, value: convert(step.value) };
  };
  return iterator;
}

class SetFacade extends Set<unknown> {
  readonly #draft: Draft;

  constructor(draft: Draft) {
    super();
    this.#draft = draft;
  }

  get [DRAFT](): Draft {
    return this.#draft;
  }

  override get size(): number {
    return (this.#draft.read() as Set<unknown> | Overlay).size;
  }

  override has(member: unknown): boolean {
    return (this.#draft.read() as Set<unknown> | Overlay).has(member);
  }

  override add(member: unknown): this {
    this.#draft.requireLive();
    if (!this.has(member)) (this.#draft.write(member) as Set<unknown> | Overlay).add(member);
    return this;
  }

  override delete(member: unknown): boolean {
    this.#draft.requireLive();
    return this.has(member) && (this.#draft.write(member) as Set<unknown> | Overlay).delete(member);
  }

  override clear(): void {
    this.#draft.requireLive();
    if (this.size > 0) (this.#draft.writeCopy() as Set<unknown>).clear();
  }

  override forEach(visit: (value: unknown, key: unknown, set: Set<unknown>) => void, self?: unknown): void {
    for (const member of this) visit.call(self, member, member, this);
  }
}

// The other methods of a set only read. Which of them exist, such as `union`, depends on the version of Node.
for (const name of Reflect.ownKeys(Set.prototype)) {
  if (Object.hasOwn(SetFacade.prototype, name)) continue;
  const method: unknown = Reflect.get(Set.prototype, name);
  if (typeof method !== "function") continue;
  const value = function (this: SetFacade, ...input: unknown[]): unknown {
    return method.apply(this[DRAFT].copy(), input);
  };
  Object.defineProperty(SetFacade.prototype, name, { value, writable: true, configurable: true });
}

// Libraries clone by `new value.constructor()`.
MapFacade.prototype.constructor = Map;
SetFacade.prototype.constructor = Set;
// All rooms share these, and a key such as `__proto__` reaches them.
for (const { prototype } of [MapFacade, SetFacade]) {
  for (const { value } of Object.values(Object.getOwnPropertyDescriptors(prototype)))
    if (value !== prototype.constructor) Object.freeze(value);
  Object.freeze(prototype);
}
