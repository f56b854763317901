/**
 * The state of a room during one call.
 *
 * An object that the method inserts may outlive the call: it may be a default in a closure, in a library or in a cache.
 * So its content is saved when it enters the state, and restored once the next state has its own copy.
 */
import { isObject } from "@quorate/base";
import type { Chunks } from "./contract.ts";
import { contentOf, isContainer, isLeaf, objectsIn, shallowCopy } from "./copy-value.ts";
import { type Draft, type DraftOwner, facadeOf, findDraft, lostProperty } from "./drafts.ts";
import { restoreAll, SavedObject } from "./saved-object.ts";
import { snapshotOf, snapshotOfState } from "./snapshot.ts";

/** Writes to an inserted object are not intercepted, so each read of it looks for new parts, until it has this many values. */
const RESCANNED_VALUES_MAX = 64;
/** Bounds that work in a loop. */
const RESCANS_MAX = 256;

export class CallState implements DraftOwner {
  isEnded = false;
  readonly collections: Draft[] = [];
  readonly chunks: Chunks | undefined;
  readonly #inserted = new Map<object, SavedObject>();
  /** The inserted objects that are too large for a rescan. */
  #large: Set<object> | null = null;
  #rescans = 0;
  /** The objects that the method has left in the state. */
  #final: Pick<ReadonlySet<object>, "has"> | null = null;
  #root: unknown;

  constructor(stored: unknown, chunks: Chunks | undefined) {
    this.chunks = chunks;
    this.#root = facadeOf(stored, this);
  }

  get root(): unknown {
    this.requireLive();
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
    this.requireLive();
    return snapshotOf(value);
  }

  /** Returns the next state; the stored one if nothing was written. */
  finish(): unknown {
    for (const draft of this.collections) requireNoBypass(draft);
    const { next, visited } = snapshotOfState(this.#root);
    this.#final = visited;
    return next;
  }

  /** Whether an object of the method's own is or was in the state. */
  hasHeld(object: object): boolean {
    return this.#inserted.has(object) || this.#final?.has(object) === true;
  }

  end(): void {
    this.isEnded = true;
    restoreAll(this.#inserted.values());
  }
}

function isFacade(object: object): boolean {
  return findDraft(object) !== undefined;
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
