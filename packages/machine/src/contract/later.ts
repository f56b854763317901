import type { Reader } from "./reader.ts";

/** Returns a value, or throws its error. */
export type Take<T> = () => T;

/**
 * An answer that depends only on immutable data, and that another process is still working on (deploy rule 23).
 * `Composite.query` and the pull of a watch throw it in place of their bytes. It has one reader, and ends in a later turn.
 */
export class Later<T> {
  /** The reader replaces this. */
  onEnd(_take: Take<T>): void {}

  /** The producer may replace this. It is called in the same turn, if a client waits for the answer. */
  onReader(_reader: Reader): void {}

  /** `next` runs when the reader takes the value. */
  map<U>(next: (take: Take<T>) => U): Later<U> {
    const mapped = new Later<U>();
    this.onEnd = (take) => mapped.onEnd(() => next(take));
    mapped.onReader = (reader) => this.onReader(reader);
    return mapped;
  }
}

export type Soon<T> = T | Later<T>;

/** Returns `next(value)`, as soon as there is a value. */
export function whenKnown<T, U>(value: Soon<T>, next: (value: T) => U): Soon<U> {
  return value instanceof Later ? value.map((take) => next(take())) : next(value);
}

export function allKnown<T>(values: readonly Soon<T>[]): Soon<readonly T[]> {
  let left = values.filter((value) => value instanceof Later).length;
  if (left === 0) return values as readonly T[];
  const all = new Later<readonly T[]>();
  const takes = values.map((value, index): Take<T> => {
    if (!(value instanceof Later)) return () => value;
    value.onEnd = (take) => {
      takes[index] = take;
      if (--left === 0) all.onEnd(() => takes.map((each) => each()));
    };
    return () => undefined as never;
  });
  all.onReader = (reader) => {
    for (const value of values) if (value instanceof Later) value.onReader(reader);
  };
  return all;
}
