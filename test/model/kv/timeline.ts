/** Replays the writes of a run in the order of their revisions, and judges reads and watches by the resulting states. */
import assert from "node:assert/strict";
import { type Entry, isIn, type Keys, PlainStep, type Writer } from "./plain-store.ts";

export interface Change {
  readonly key: string;
  readonly entry: Entry | null;
  readonly previous: Entry | null;
  readonly cause: string;
}

/** A deletion that no command has made. Only a watch can tell its revision. */
export interface End {
  readonly revision: number;
  readonly key: string;
  readonly cause: string;
  /** Throws unless the lifetime of the entry was over. */
  check(entry: Entry): void;
}

export interface Write extends Writer {
  /** Throws unless the real result is that of `step`. */
  judge(step: PlainStep): void;
}

export class Timeline {
  readonly #states: { revision: number; keys: Keys; changes: Change[] }[] = [];

  constructor(writes: readonly Write[], ends: readonly End[]) {
    assert.equal(new Set(writes.map(({ revision }) => revision)).size, writes.length, "two writes share a revision");
    const revisions = new Set([...writes, ...ends].map(({ revision }) => revision));
    for (const revision of [...revisions].sort((one, other) => one - other)) {
      const before = this.keysAt(revision);
      const living = new Map(before);
      const causes = new Map<string, string>();
      for (const { key, cause, check } of ends.filter((end) => end.revision === revision)) {
        check(living.get(key) ?? assert.fail(`the absent key ${key} is deleted at ${revision}`));
        living.delete(key);
        causes.set(key, cause);
      }
      const write = writes.find((each) => each.revision === revision);
      const step = new PlainStep(living, write!);
      write?.judge(step);
      const { keys } = step;
      const changed = [...new Set([...before.keys(), ...keys.keys()])].filter((k) => keys.get(k) !== before.get(k));
      const changes = changed.sort().map((key) => ({
        key,
        entry: keys.get(key) ?? null,
        previous: before.get(key) ?? null,
        cause: keys.has(key) ? "command" : (causes.get(key) ?? "command"),
      }));
      this.#states.push({ revision, keys, changes });
    }
  }

  keysAt(revision: number): Keys {
    return this.#states.findLast((state) => state.revision <= revision)?.keys ?? new Map();
  }

  /** All states from revision `from` to `to`. */
  keysBetween(from: number, to: number): Keys[] {
    const later = this.#states.filter(({ revision }) => revision > from && revision <= to);
    return [this.keysAt(from), ...later.map(({ keys }) => keys)];
  }

  /** What a watch with these options must report after revision `from`, up to `to`. */
  eventsOf(range, { only = "", previous = false, keysOnly = false }, from: number, to: number) {
    const show = (entry: Entry | null) => entry && { ...entry, ...(keysOnly ? { text: "" } : {}) };
    return this.#states
      .filter(({ revision }) => revision > from && revision <= to)
      .map(({ revision, changes }) => ({
        revision,
        changes: changes
          .filter(({ key, entry }) => isIn(range, key) && only !== (entry === null ? "puts" : "deletes"))
          .map((change) => ({
            ...change,
            entry: show(change.entry),
            previous: previous ? show(change.previous) : null,
          })),
      }))
      .filter(({ changes }) => changes.length > 0);
  }
}

/** Compares real results with the model's. */
export function assertSame(real: unknown, expected: unknown, what: string): void {
  assert.deepEqual({ [what]: plainOf(real) }, { [what]: plainOf(expected) });
}

/** Gives real entries and those of the model one form. Of an expiry, the model knows only whether there is one. */
export function plainOf(value: unknown) {
  return JSON.parse(
    JSON.stringify(value, (_, each) => {
      if (each?.modRevision === undefined) return each;
      const { value: _value, expiresAtMs, expiresAfterMs, ...entry } = each;
      return { ...entry, text: each.text, expires: (expiresAtMs ?? expiresAfterMs) > 0 };
    }),
  );
}
