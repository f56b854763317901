/** What a bundle tells the globals of its runner. Logs keep bundles, so no field may change its meaning. */
export interface Ambient {
  /** Set while `state` or a migration runs. Each read of an idle room runs them again, and must see the same. */
  isRepeatable: boolean;
  /** Returns a value without the drafts in it. */
  snapshotOf?: (value: unknown) => unknown;
  /** Set by the runner. It logs a warning about the present call. */
  warn?: (text: string) => void;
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
