/** What a bundle tells the globals of its runner. Logs keep bundles, so no field may change its meaning. */
export interface Ambient {
  /** Set while `state`, a migration or a cached function runs. They may run again at any time, and must see the same. */
  isRepeatable: boolean;
  /** Whether `Temporal.Now` and `Intl` get the clock of `Date`. Stored bundles of 0.8.0 and earlier read the real one there. */
  guardsAllClocks?: boolean;
  /** Returns a value without the drafts in it. */
  snapshotOf?: (value: unknown) => unknown;
  /** Set by the runner. Stored bundles of 0.8.0 and earlier log their warnings with it. */
  warn?: (text: string) => void;
  /** Set while a call runs. */
  call?: CallHooks | null;
}

export interface CallHooks {
  /** Fails the call if it changes this result of a cached function. */
  watchCached(result: unknown): void;
  undoOnFailure(undo: () => void): void;
  /** Throws if freezing the object would make a change permanent that must be undone. */
  beforeFreeze(object: object): void;
}

const KEY = Symbol.for("quorate.ambient");

export function ambient(): Ambient {
  return ((globalThis as { [KEY]?: Ambient })[KEY] ??= { isRepeatable: false });
}

/** Runs `work` without the clock and random numbers. */
export function repeatably<T>(work: () => T): T {
  const shared = ambient();
  const before = shared.isRepeatable;
  shared.isRepeatable = true;
  try {
    return work();
  } finally {
    shared.isRepeatable = before;
  }
}
