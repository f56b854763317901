/** The replicas of one store. They must all pass through the same states, and answer calls and barriers truly. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import type { CallOptions } from "@quorate/machine";
import type { LogEntry, StoreReplica } from "@quorate/sdk";
import { CheckedLog } from "../../../sim/src/campaign/scenarios/workloads/checked-log.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";
import { loseEntries } from "../logs/known-log.ts";
import { CarelessStore, EMPTY, type Habits, indexOf, type State, type Witness } from "./careless-store.ts";

export interface Sizes {
  /** The option of `replicate`. */
  readonly snapshotBytes: number;
  /** The size of each snapshot. */
  readonly snapshotLength: number;
}

export interface Replica {
  readonly client: VirtualClient;
  readonly store: CarelessStore;
  readonly handle: StoreReplica<number, { index: number; value: number }>;
  /** Any other warning fails the run. A replica that halts warns too. */
  readonly allowed: RegExp[];
  readonly warnings: string[];
}

export const QUICK: Habits = { form: "text", delayMs: 0 };
const CHUNK_BYTES = 256 << 10;

export class Replicas implements Witness {
  readonly run: Run;
  readonly log: CheckedLog;
  readonly sizes: Sizes;
  readonly snapshotLength: number;
  readonly chunkBytes: number;
  /** By their counts. A store that does not sync its writes may restart with any earlier one. */
  readonly states: State[] = [EMPTY];
  /** The values whose calls have failed with the outcome `applied`. */
  readonly #promised: number[] = [];
  /** A slow replica may still apply these values. */
  readonly #lost = new Set<number>();

  constructor(run: Run, name: string, sizes: Sizes) {
    this.run = run;
    this.log = new CheckedLog({ world: run.world, hit: () => undefined, fail: run.world.report }, name);
    this.sizes = sizes;
    this.snapshotLength = sizes.snapshotLength;
    this.chunkBytes = run.world.lowLimits["logs.chunkBytes"] ?? CHUNK_BYTES;
  }

  /** Opens a store that has the first `count` commands. */
  async open(client: VirtualClient, habits: Habits = QUICK, count = 0, prepare?: (store: CarelessStore) => void) {
    const store = new CarelessStore(this, client, habits, this.states[Math.max(0, count)]!);
    prepare?.(store);
    const [allowed, warnings] = [[/another upload or a restore has displaced it/u], [] as string[]];
    const onWarning = (message: string): void => {
      warnings.push(message);
      if (!allowed.some((pattern) => pattern.test(message))) this.fail(`a replica warns: ${message}`);
    };
    const handle = await client.replicate(this.log.name, store, { snapshotBytes: this.sizes.snapshotBytes, onWarning });
    return { client, store, handle: this.run.cover("StoreReplica", handle), allowed, warnings } as Replica;
  }

  async close({ store, handle }: Replica, disposes = false): Promise<void> {
    const hadEnded = handle.ended.aborted;
    await (disposes ? handle[Symbol.asyncDispose]() : handle.close());
    assert.equal(store.activity, "closed");
    if (!hadEnded) assert.equal(handle.ended.reason.code, "CLOSED");
  }

  /** Appends commands without a replica. */
  async append(count: number, client: VirtualClient = this.run.rival.client): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => this.log.append(client)));
  }

  /** Passes on each error but `RESULT_LOST`. */
  call({ client, store, handle }: Replica, options: CallOptions = {}): Promise<void> {
    return this.log.record(client, async (value) => {
      try {
        const result = await handle.call(value, options);
        assert.ok(result?.value === value && store.applied.has(value), `${value} gets ${JSON.stringify(result)}`);
        return result.index;
      } catch (error) {
        if (error.outcome === "applied") this.#promised.push(value);
        if (error.code !== "RESULT_LOST") throw error;
        assert.ok(error.outcome === "applied" && error.detail.index <= store.index && !store.applied.has(value), error);
        this.run.hit("call is applied within a snapshot");
        return error.detail.index;
      }
    });
  }

  async barrier({ store, handle }: Replica, options: CallOptions = {}): Promise<void> {
    const [{ last }, promised] = [this.log, [...this.#promised]];
    await handle.barrier(options);
    assert.ok(store.index >= last, `after a barrier, a store is at entry ${store.index} of ${last}`);
    const values = this.#valuesUpTo(store.index);
    assert.equal(store.state[1], values.length, "a store lacks a command, or has one twice");
    for (const value of promised) assert.ok(values.includes(value), `${value} was reported as applied`);
  }

  /** A new replica must catch up. */
  async join(client: VirtualClient = this.run.rival.client): Promise<void> {
    const replica = await this.open(client);
    await this.barrier(replica);
    await this.close(replica, true);
  }

  /** No replica but those that are ahead may be open. */
  async loseAfter(index: number): Promise<void> {
    await loseEntries(this.run.rival.client, this.log.name, index);
    for (const [each, { value }] of this.log.entries) {
      if (each <= index) continue;
      this.log.entries.delete(each);
      this.#lost.add(value);
    }
    this.log.last = index;
    this.states.length = this.states.findLastIndex(([position]) => indexOf(position) <= index) + 1;
  }

  fail(why: string): void {
    this.run.world.report("Q15", why);
  }

  applied(entry: LogEntry<number>, state: State): void {
    if (this.#lost.has(entry.value)) return;
    this.log.see(entry);
    this.states[state[1]] ??= state;
    this.#requireKnown(state);
  }

  loaded(before: State, state: State): void {
    this.#requireKnown(state);
    if (state[1] <= before[1]) this.fail(`a store at ${before[0]} loads the snapshot at ${state[0]}`);
    this.run.hit(before[1] === 0 ? "empty store loads a snapshot" : "store that is behind loads a snapshot");
  }

  #requireKnown(state: State): void {
    const known = this.states[state[1]];
    if (!isDeepStrictEqual(state, known)) this.fail(`one store has ${state.join()}, and another ${known?.join()}`);
  }

  #valuesUpTo(index: number): number[] {
    return [...this.log.entries].filter(([each]) => each <= index).map(([, { value }]) => value);
  }
}
