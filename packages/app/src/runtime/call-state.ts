/**
 * The state of a room during one call.
 *
 * An object that the method inserts may outlive the call: it may be a default in a closure, in a library or in a cache.
 * So its content is saved when it enters the state, and restored once the next state has its own copy.
 */
import { isObject } from "@quorate/base";
import type { Chunks } from "./contract.ts";
import { type Container, contentOf, isContainer, isIndex, isLeaf, objectsIn, shallowCopy } from "./copy-value.ts";
import { type Draft, type DraftOwner, facadeOf, findDraft, lostProperty } from "./drafts.ts";
import { Overlay } from "./overlay.ts";
import { restoreAll, SavedObject } from "./saved-object.ts";
import { snapshotOf, snapshotOfState } from "./snapshot.ts";
import type { Warnings } from "./warnings.ts";

/** Writes to an inserted object are not intercepted, so each read of it looks for new parts, until it has this many values. */
const RESCANNED_VALUES_MAX = 64;
/** Bounds that work in a loop. */
const RESCANS_MAX = 256;

export class CallState implements DraftOwner {
  isEnded = false;
  readonly collections: Draft[] = [];
  /** The arguments of the calls that the method has sent, and the data of its jobs. */
  readonly #sent: unknown[] = [];
  readonly chunks: Chunks | undefined;
  readonly #warnings: Warnings;
  readonly #inserted = new Map<object, SavedObject>();
  /** The inserted objects that are too large for a rescan. */
  #large: Set<object> | null = null;
  #rescans = 0;
  readonly #storedRoot: unknown;
  #root: unknown;

  constructor(stored: unknown, warnings: Warnings, chunks: Chunks | undefined) {
    this.chunks = chunks;
    this.#warnings = warnings;
    this.#storedRoot = facadeOf(stored, this);
    this.#root = this.#storedRoot;
  }

  get root(): unknown {
    if (this.#inserted.size > 0 && isObject(this.#root)) this.noteInserted(this.#root);
    return this.#root;
  }

  set root(state: unknown) {
    this.requireLive();
    this.#root = state;
    if (!isObject(state)) return;
    // After `c.state = initial`, a method may go on to change its state.
    if (Object.isFrozen(state) && isContainer(state)) {
      const hasDrafts = [...objectsIn(state, isFacade)].some(isFacade);
      this.#root = hasDrafts ? shallowCopy(state) : facadeOf(snapshotOf(state), this);
    }
    this.noteInserted(this.#root as object);
  }

  requireLive(): void {
    if (this.isEnded) throw new TypeError("this context was kept from an earlier call. Use the c of the present call");
  }

  noteInserted(root: object): void {
    if (this.isEnded || isFacade(root) || this.#large?.has(root) === true) return;
    const isRescan = this.#inserted.has(root);
    if (isRescan && ++this.#rescans > RESCANS_MAX) return;
    let count = 0;
    const pending = [root];
    for (const object of pending) {
      // A stored leaf is not extensible, and the node must notice its change.
      if (isLeaf(object) ? !Object.isExtensible(object) : !isContainer(object)) continue;
      const saved = this.#inserted.has(object) ? null : new SavedObject(object);
      if (saved !== null) this.#inserted.set(object, saved);
      else if (!isRescan || count > RESCANNED_VALUES_MAX) continue;
      if (isLeaf(object)) continue;
      const content = (saved?.content ?? contentOf(object)) as readonly unknown[];
      count += content.length;
      for (const part of content) if (isObject(part) && !isFacade(part)) pending.push(part);
    }
    if (count > RESCANNED_VALUES_MAX) (this.#large ??= new Set()).add(root);
  }

  /** Returns the plain data for a call to another room, or for a job. */
  snapshotToSend(value: unknown): unknown {
    const snapshot = snapshotOf(value);
    if (!this.isEnded) this.#sent.push(snapshot);
    return snapshot;
  }

  noteLateRead({ path }: Draft): void {
    const text = `reads ${path} as a variable has kept it from an earlier call, perhaps of another room. Get it from c.state`;
    this.#warnings.add("late-read", "", text);
  }

  /** Returns the next state; the stored one if nothing was written. */
  finish(): unknown {
    for (const draft of this.collections) requireNoBypass(draft);
    return snapshotOfState(this.#root, this.#warnings);
  }

  /** Returns the method's own objects that are or were in the state. */
  findInserted(): ReadonlySet<object> {
    return objectsIn([...this.#inserted.keys()], isFacade);
  }

  /** Returns the keys that the method has added, and the values that it has written or sent, except for lone numbers. */
  findWritten(): { readonly keys: readonly unknown[]; readonly values: readonly unknown[] } {
    const keys: unknown[] = [];
    const values = [this.#root, ...this.#sent].filter((value) => typeof value !== "number");
    const holders = new Set([this.#storedRoot, this.#root, ...this.findInserted()]);
    for (const holder of holders) {
      const draft = isObject(holder) ? findDraft(holder) : undefined;
      if (draft?.isChanged !== true) continue;
      const before = new Map(isContainer(draft.stored) ? entriesOf(draft.stored) : []);
      for (const [key, value] of draft.content instanceof Overlay ? draft.content.writes : entriesOf(draft.content)) {
        if (!before.has(key) && !isIndex(key)) keys.push(key);
        if (!Object.is(before.get(key), value) && (typeof value !== "number" || isIndex(key))) values.push(value);
      }
      for (const part of draft.parts?.values() ?? []) holders.add(part);
    }
    return { keys, values };
  }

  end(): void {
    this.isEnded = true;
    restoreAll(this.#inserted.values());
  }
}

export function isFacade(object: object): boolean {
  return findDraft(object) !== undefined;
}

function entriesOf(container: Container): Iterable<readonly [unknown, unknown]> {
  return container instanceof Map || container instanceof Set ? container.entries() : Object.entries(container);
}

/** Refuses the writes to a map or set that have not used its methods. */
function requireNoBypass(draft: Draft): void {
  const { facade } = draft;
  const [key] = Reflect.ownKeys(facade);
  if (key !== undefined) throw lostProperty(draft.path, facade, key);
  const { prototype, name } = facade instanceof Map ? Map : Set;
  if (Reflect.get(prototype, "size", facade) > 0)
    throw new TypeError(`a change of ${draft.path} through ${name}.prototype cannot be stored. Call its own method`);
}
