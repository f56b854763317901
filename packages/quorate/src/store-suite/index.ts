/**
 * Checks a user's store against the contract of `ReplicatedStore`, without a cluster.
 *
 * The suite has no model of the data. Each check takes two stores to the same entry by different paths, such as other
 * batches, a restart or a snapshot, and then compares what can be seen of them (`Trial.assertSame`). It never compares
 * the bytes of snapshots for equality, because equal data may have different ones.
 */
import { argument } from "@quorate/base";
import type { ReplicatedStore } from "@quorate/sdk";
import { checkBatches, checkClock, checkNewStore, checkRestart, checkSetPosition } from "./apply-checks.ts";
import { checkBeginDigest, checkDigestCoversData, checkDigestOfEqualData } from "./digest-checks.ts";
import { checkBrokenStream, checkLoad, checkReplacement, checkSaveIsolation } from "./snapshot-checks.ts";
import { Mistake } from "./subject.ts";
import { Trial } from "./trial.ts";

/** One property that every store must have. */
export interface StoreCheck {
  /** The property, as a sentence. */
  readonly name: string;
  /** Rejects with an `Error` that says what to change, and has the seed. */
  run(): Promise<void>;
}

export interface StoreSuiteOptions<Command, Store> {
  /** Returns any command. It must take all its randomness from `random`, which returns numbers from 0 to less than 1. */
  command(random: () => number): Command;
  /** Returns the data of an open store, without the position. Required if neither results nor a digest show them. */
  read?(store: Store): unknown;
  /** Seed of the random numbers. The default is 1. */
  readonly seed?: number;
  /** Number of runs per check. The default is 4. */
  readonly runs?: number;
  /** Number of commands that fill a store. The default is 30. */
  readonly steps?: number;
}

const ARGUMENTS = {
  create: argument.callback,
  options: argument.options({
    command: argument.callback,
    read: argument.callback,
    seed: argument.wholeNumber(0),
    runs: argument.wholeNumber(1),
    steps: argument.wholeNumber(2),
  }),
};

const PROPERTIES: readonly (readonly [name: string, check: (trial: Trial) => Promise<void>])[] = [
  ["a new store is empty, and commands change it visibly", checkNewStore],
  ["the same commands give the same results and data, wherever batches end", checkBatches],
  ["results and data do not depend on the clock", checkClock],
  ["after a restart, open returns the position that belongs to the data", checkRestart],
  ["load restores the data and the position that save has returned", checkLoad],
  ["load replaces all old data", checkReplacement],
  ["a load whose stream throws changes nothing", checkBrokenStream],
  ["later commands do not change a snapshot that is being read", checkSaveIsolation],
  ["equal data have equal digests", checkDigestOfEqualData],
  ["different data have different digests", checkDigestCoversData],
  ["later commands do not change a digest that has begun", checkBeginDigest],
  ["setPosition saves the position, and keeps the data", checkSetPosition],
];

/**
 * Returns the checks that every store for `replicate` must pass. They work with any test runner. A check of an optional
 * method passes if the store lacks that method.
 *
 * @param create - returns a store that is not open yet, and keeps its files in `folder`. The folder is empty for a new
 * store. For a restart, the suite closes the store, and passes the same folder again.
 * @example
 * ```ts
 * import { test } from "node:test";
 * import type { ReplicatedStore } from "quorate";
 * import { storeSuite } from "quorate/machine/suite";
 *
 * function sumStore(): ReplicatedStore<number, number> {
 *   let sum = 0;
 *   return { open: () => "", apply: (entries) => entries.map(({ value }) => (sum += value)) };
 * }
 * for (const { name, run } of storeSuite(sumStore, { command: (random) => Math.floor(random() * 9) })) test(name, run);
 * ```
 */
export function storeSuite<Command, Store extends ReplicatedStore<Command> = ReplicatedStore<Command>>(
  create: (folder: string) => Store | Promise<Store>,
  options: StoreSuiteOptions<Command, Store>,
): readonly StoreCheck[] {
  argument.checkArguments("storeSuite", ARGUMENTS, arguments);
  argument.checkArguments("storeSuite", { options: argument.fields({ command: argument.callback }) }, [options]);
  const { seed = 1, runs = 4, steps = 30 } = options;
  const source = {
    create,
    command: (random: () => number) => options.command(random),
    read: (store: ReplicatedStore) => options.read?.(store as Store),
  };
  return PROPERTIES.map(([name, check]) => ({
    name: `store: ${name}`,
    async run() {
      for (let run = 0; run < runs; run++) {
        try {
          await new Trial(source, { seed, run, steps }).perform(check);
        } catch (error) {
          if (!(error instanceof Mistake)) throw error;
          throw new Error(`${error.message} (Seed ${seed}, run ${run}, in the check "${name}".)`, { cause: error });
        }
      }
    },
  }));
}
