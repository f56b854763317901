/** Judges concurrent calls by a sequential model: some order that respects real time must explain all answers. */
import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";

/**
 * Changes `state` as the call does, and returns the answer that the call must have. It may take from the real `answer`
 * what it cannot know, such as a token. That is undefined if the call never ended.
 */
export type Effect<State> = (state: State, answer: never) => unknown;

interface Call<State> {
  readonly what: string;
  readonly effect: Effect<State>;
  readonly began: number;
  /** Infinity if the call may take effect at any later time, or never. */
  ended: number;
  answer?: unknown;
}

const ORDERS_MAX = 200_000;
const show = (value: unknown): string =>
  inspect(value, { depth: null, sorted: true, breakLength: Infinity, maxArrayLength: null, maxStringLength: null });

export class History<State> {
  readonly #initial: State;
  readonly #calls = new Set<Call<State>>();
  #events = 0;

  /** @param initial - anything that `structuredClone` can copy. */
  constructor(initial: State) {
    this.#initial = initial;
  }

  /** Records `call`, and returns its answer. If it throws, or if its caller vanishes, its outcome is unknown. */
  async call<T>(what: string, call: () => Promise<T>, effect: (state: State, answer?: T) => unknown): Promise<T> {
    const { end } = this.begin(what, effect);
    const answer = await call();
    end(answer);
    return answer;
  }

  /** Records something that takes effect between now and `end`, such as a timer. `cancel` says that it never does. */
  begin(what: string, effect: Effect<State>) {
    const call: Call<State> = { what, effect, began: ++this.#events, ended: Infinity };
    this.#calls.add(call);
    return {
      end: (answer?: unknown) => void Object.assign(call, { ended: ++this.#events, answer }),
      cancel: () => void this.#calls.delete(call),
    };
  }

  /** Throws unless there is such an order. Returns the state after it. */
  check(): State {
    const deadEnds = new Set<string>();
    let deepest = { left: Infinity, why: "" };
    const search = (state: State, left: readonly Call<State>[]): State | undefined => {
      const firstEnded = left[0]?.ended ?? Infinity;
      if (firstEnded === Infinity) return state;
      const place = () => `${left.map(({ began }) => began).join()} ${show(state)}`;
      if (deadEnds.size > 0 && deadEnds.has(place())) return undefined;
      const wrong: [Call<State>, expected: unknown][] = [];
      for (const call of left.filter(({ began }) => began < firstEnded)) {
        const next = structuredClone(state);
        const expected = call.effect(next, call.answer as never);
        if (call.ended < Infinity && !isDeepStrictEqual(call.answer, expected)) {
          wrong.push([call, expected]);
          continue;
        }
        const last = search(next, left.toSpliced(left.indexOf(call), 1));
        if (last !== undefined) return last;
      }
      const ended = left.filter((call) => call.ended < Infinity).length;
      const lines = () =>
        wrong.map(([{ what, answer }, right]) => `  ${what} gave ${show(answer)}, not ${show(right)}`);
      if (ended < deepest.left) deepest = { left: ended, why: `In the state ${show(state)}:\n${lines().join("\n")}` };
      assert.ok(deadEnds.add(place()).size < ORDERS_MAX, "too many calls overlap to try all orders");
      return undefined;
    };
    const byEnd = [...this.#calls].sort((one, other) => one.ended - other.ended || one.began - other.began);
    return search(this.#initial, byEnd) ?? assert.fail(`No order explains the answers. ${deepest.why}`);
  }
}
