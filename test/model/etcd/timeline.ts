/** The keys at each revision, as a watch of all keys has reported them. The model must explain each of its changes. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { Run } from "../harness/run.ts";
import { absent, isIn, type Keys, select } from "./plain-etcd.ts";
import type { Call, Wire } from "./wire.ts";

export const ALL_KEYS = { key: "\0", range_end: "\0" };
const [PUT, DELETE] = [0, 1];

export interface State {
  readonly revision: number;
  readonly keys: Keys;
  readonly seenMs: number;
}

export class Timeline {
  readonly states: State[];
  readonly #run: Run;
  #witness: Call | null = null;
  #readCount = 0;

  constructor(run: Run, wire: Wire, revision: number) {
    this.#run = run;
    this.states = [{ revision, keys: new Map(), seenMs: 0 }];
    run.spawn(this.#keepWatching(wire));
  }

  get latest(): State {
    for (const { events, compact_revision } of this.#witness?.responses.slice(this.#readCount) ?? []) {
      // Under low limits, the history may end while the witness changes its node.
      fc.pre(compact_revision === 0 || !this.hasShortHistory);
      assert.equal(compact_revision, 0);
      for (const event of events) this.#note(event);
      this.#readCount += 1;
    }
    return this.states.at(-1)!;
  }

  get hasShortHistory(): boolean {
    return Object.keys(this.#run.world.lowLimits).some((name) => name.startsWith("kv.history"));
  }

  at(revision: number): State {
    return this.states.findLast((state) => state.revision <= revision) ?? this.states[0]!;
  }

  between(from: number, to: number): State[] {
    return [this.at(from), ...this.states.filter(({ revision }) => revision > from && revision <= to)];
  }

  /** What a watch must report from revision `from` to `to`. Those of one revision are in the order of their keys. */
  eventsOf({ filters = [], prev_kv = false, ...range }, from: number, to: number) {
    const states = this.states.filter(({ revision }, index) => index > 0 && revision >= from && revision <= to);
    return states.flatMap(({ revision, keys }) => {
      const before = this.at(revision - 1).keys;
      const touched = select(new Map([...before, ...keys]), ALL_KEYS).map(({ key }) => key);
      return touched
        .filter((key) => isIn(range, key) && keys.get(key) !== before.get(key))
        .map((key) => ({
          type: keys.has(key) ? PUT : DELETE,
          kv: keys.get(key) ?? { ...absent(key), mod_revision: revision },
          prev_kv: (prev_kv && before.get(key)) || null,
        }))
        .filter(({ type }) => !filters.includes(type));
    });
  }

  #note({ type, kv }): void {
    const last = this.states.at(-1)!;
    assert.ok(kv.mod_revision >= last.revision, "a watch goes back");
    const keys = new Map(last.keys);
    if (type === PUT) keys.set(kv.key, kv);
    else assert.ok(keys.delete(kv.key), `the absent key ${kv.key} is deleted`);
    if (kv.mod_revision === last.revision) this.states.pop();
    this.states.push({ revision: kv.mod_revision, keys, seenMs: this.#run.world.nowMs });
  }

  async #keepWatching(wire: Wire): Promise<never> {
    for (;;) {
      const call = await wire.open("Watch");
      call.send({ create_request: { ...ALL_KEYS, start_revision: this.latest.revision + 1 } });
      [this.#witness, this.#readCount] = [call, 0];
      do await this.#run.world.sleep(20);
      while (this.latest && call.endedMs === Infinity);
    }
  }
}
