import { nextBackoffMs } from "@quorate/base";
import {
  compare,
  type Condition,
  type Kv,
  type KvEntry,
  type Operation,
  operation,
  type TransactionResult,
} from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { sleep } from "./holding.ts";
import { type RecipeTools, toolsOf } from "./tools.ts";

/** The first value of `turn`. All values have 16 digits, so they compare as bytes as they do as numbers. */
const FIRST_COUNT = 2e15;
/** The highest limit. So `turn` grows by at most this much in one revision. */
const GRANTED_MAX = 1_000;
/** Bounds of the time over which processes spread their attempts after a grant has expired. */
const SPREAD_MS_MIN = 20;
const SPREAD_MS_MAX = 1_000;

/**
 * The keys of one rate limit. Each grant is a key whose value is the number of granted actions, and
 * which expires after one period. So the sum of the values is the number of actions in the last period.
 *
 * The key `turn` counts all granted actions. A process reads the grants, and then stores its own one on
 * the condition that `turn` has not grown by more than the free capacity. So concurrent processes only
 * fail each other when the limit is reached.
 */
export class RateGrants {
  readonly #kv: Kv;
  readonly #tools: RecipeTools;
  readonly #turnKey: string;
  readonly #grantPrefix: string;
  readonly #limit: number;
  readonly #periodMs: number;
  /** Grows while other processes take the free capacity first. */
  #spreadMs = 0;

  constructor(quorate: Quorate, name: string, limit: number, periodMs: number) {
    this.#kv = quorate.kv;
    this.#tools = toolsOf(quorate);
    this.#turnKey = `quorate/rates/${name}/turn`;
    this.#grantPrefix = `quorate/rates/${name}/grants/`;
    this.#limit = limit;
    this.#periodMs = periodMs;
  }

  /** Grants up to `wanted()` actions. `revision` is the one at which the earlier grants were counted. */
  async take(wanted: () => number): Promise<{ readonly granted: number; readonly revision: number }> {
    for (;;) {
      const { results, revision } = await this.#read();
      const [turns, grants] = results.filter((result) => result.kind === "range");
      const free = this.#limit - (await this.#countActions(grants!));
      const granted = Math.min(wanted(), free);
      if (!(granted > 0)) return { granted: 0, revision };
      const isStored = await this.#store(turns!.entries[0], revision, granted, free - granted);
      const spreadMs = isStored ? this.#spreadMs / 2 : Math.max(SPREAD_MS_MIN, nextBackoffMs(this.#spreadMs));
      this.#spreadMs = Math.min(spreadMs, SPREAD_MS_MAX, this.#periodMs);
      if (isStored) return { granted, revision };
    }
  }

  /** Waits until a grant has expired after `revision`, or until `signal` aborts. */
  async waitForExpiry(revision: number, signal: AbortSignal): Promise<void> {
    try {
      const options = { signal, only: "deletes", fromRevision: revision + 1 } as const;
      for await (const _ of this.#kv.watch({ prefix: this.#grantPrefix }, options)) break;
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    // All waiting processes wake at once. Without a pause, each would write for every free action.
    if (this.#spreadMs >= 1) await sleep(this.#tools, this.#tools.random() * this.#spreadMs, signal);
  }

  #read(): Promise<TransactionResult> {
    return this.#kv
      .transaction()
      .do(operation.get(this.#turnKey), operation.range({ prefix: this.#grantPrefix }))
      .commit();
  }

  /**
   * A store with small pages does not return all grants at once. One that is stored between two pages may count both
   * here and in `turn`, which can only fail this attempt.
   */
  async #countActions({ entries, next }: { entries: readonly KvEntry[]; next: string }): Promise<number> {
    const count = entries.reduce((sum, { text }) => sum + Number(text), 0);
    if (next === "") return count;
    return count + (await this.#countActions(await this.#kv.range({ prefix: this.#grantPrefix }, { after: next })));
  }

  /** Stores a grant, unless others were granted more than `spare` actions after `revision`. */
  async #store(turn: KvEntry | undefined, revision: number, granted: number, spare: number): Promise<boolean> {
    const key = this.#turnKey;
    const lifetime = { ttlMs: this.#periodMs };
    const grant = operation.put(`${this.#grantPrefix}${this.#tools.newId()}`, String(granted), lifetime);
    // `turn` expires together with the last grant, so a name that nobody uses any more leaves no key.
    const counted = [operation.increment(key, granted), operation.touch(key, lifetime), grant];
    const isWithin = (count: number): Condition[] => [
      compare.value(key, ">", String(count - 1)),
      compare.value(key, "<", String(count + spare + 1)),
    ];
    const steps: Operation[] = [];
    if (turn === undefined) {
      steps.push(operation.transaction([compare.absent(key)], [operation.put(key, String(FIRST_COUNT))]));
      steps.push(operation.transaction(isWithin(FIRST_COUNT), counted));
    } else if (/^\d{16}$/.test(turn.text)) {
      const isSameKey = compare.createRevision(key, "=", turn.createRevision);
      steps.push(operation.transaction([isSameKey, ...isWithin(Number(turn.text))], counted));
    } else {
      // Earlier releases have stored an empty `turn`. The new count fails everybody who has read an earlier one.
      const restart = operation.put(key, String(FIRST_COUNT + (revision + 2) * GRANTED_MAX), lifetime);
      steps.push(operation.transaction([compare.modRevision(key, "=", turn.modRevision)], [restart, grant]));
    }
    const { results } = await this.#kv
      .transaction()
      .do(...steps)
      .commit();
    const last = results.at(-1);
    return last?.kind === "transaction" && last.succeeded;
  }
}
