import fc from "fast-check";

/** One value that a client has drawn from an arbitrary. */
export interface Draw {
  readonly id: string;
  /** Returns the value at a path of fast-check's shrinker, such as `0:2:1`; nothing if there is none. */
  readonly at: (path: string) => readonly unknown[];
  /** False if the next call of its client was left out, so that the value has hardly mattered. */
  isUsed: boolean;
}

/** The path of a value that was not shrunk. */
export const UNSHRUNK = "0";

/** The drawn values of one run. */
export class Draws {
  readonly all: Draw[] = [];
  readonly #paths: Readonly<Record<string, string>>;
  /** By client: its draws since its last call. */
  readonly #recent = new Map<number, Draw[]>();

  /** @param paths - by the ids of the draws that were shrunk. */
  constructor(paths: Readonly<Record<string, string>> = {}) {
    this.#paths = paths;
  }

  draw<T>(arbitrary: fc.Arbitrary<T>, seed: number, client: number, what: number): T {
    const id = `${client}:${what}`;
    const at = (path: string): readonly T[] => {
      try {
        return fc.sample(arbitrary, { seed, numRuns: 1, path });
      } catch (error) {
        // The arbitrary may depend on an earlier value, which has shrunk since this path was found.
        if (path === UNSHRUNK) throw error;
        return [];
      }
    };
    const draw = { id, at, isUsed: true };
    this.all.push(draw);
    if (this.#recent.get(client)?.push(draw) === undefined) this.#recent.set(client, [draw]);
    const shrunk = at(this.#paths[id] ?? UNSHRUNK);
    return (shrunk.length > 0 ? shrunk : at(UNSHRUNK))[0]!;
  }

  noteCall(client: number, isSent: boolean): void {
    for (const draw of this.#recent.get(client)?.splice(0) ?? []) draw.isUsed = isSent;
  }
}
