import type { Keyspace, KeyspaceWatchEvent } from "@quorate/kv";
import { eventually } from "../../../world/facts/patience.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, startsWith } from "./workload.ts";
import { type List, listOfEntry } from "./cells.ts";
import type { ListHistory } from "./list-history.ts";
import type { ShortenedHistories } from "./shortened-histories.ts";

/** Watches the lists in a keyspace. It often stops, and resumes by the cursor. */
export class KeysWatcher {
  readonly #run: ScenarioRun;
  readonly #history: ListHistory;
  readonly #shortened: ShortenedHistories;
  readonly #random: Random;
  readonly #seen = new Map<string, { readonly list: List; readonly revision: number }>();
  /** Higher elements were appended after the watch had started. */
  #lastBeforeStart: number;
  /** Each continues from an earlier cursor, and so has to follow many moves at once. */
  readonly #forks: (() => KeysWatcher)[] = [];

  constructor(
    run: ScenarioRun,
    history: ListHistory,
    shortened: ShortenedHistories,
    random: Random,
    lastBeforeStart: number = Infinity,
  ) {
    this.#lastBeforeStart = lastBeforeStart;
    this.#run = run;
    this.#history = history;
    this.#shortened = shortened;
    this.#random = random;
  }

  async follow(keyspace: Keyspace, prefix: string, from = ""): Promise<never> {
    const random = this.#random;
    for (let cursor = from; ; await this.#run.world.sleep(random.pick([1, 50, 300]))) {
      const watch = keyspace.watch({ prefix }, cursor === "" ? {} : { cursor });
      const { value: isCompacted = false } = await attempt(async () => {
        await watch.started();
        if (cursor === "") this.#lastBeforeStart = this.#history.lastElement;
        else this.#run.hit("watch resumed");
        for await (const event of watch) {
          if (event.kind === "compacted" && this.#shortened.mayHavePassed(watch.cursor)) return true;
          this.#check(event, watch.cursor);
          if (from === "" && random.below(8) === 0) break;
        }
        return false;
      });
      cursor = isCompacted ? "" : watch.cursor;
      if (isCompacted) {
        this.#seen.clear();
        this.#lastBeforeStart = Infinity;
      }
      if (from === "" && cursor !== "") this.#addFork(keyspace, prefix, cursor);
    }
  }

  async reach(final: ReadonlyMap<string, List>): Promise<void> {
    await Promise.all(this.#forks.splice(0, 3).map((resume) => resume().reach(final)));
    await eventually(this.#run.world, "R4", () => {
      const [key, list] = [...final].find((entry) => !this.#hasReported(...entry)) ?? [];
      return list === undefined ? "" : `a watch has not reported [${list.join()}] of ${key}`;
    });
  }

  #addFork(keyspace: Keyspace, prefix: string, cursor: string): void {
    const fork = new KeysWatcher(this.#run, this.#history, this.#shortened, this.#random, this.#lastBeforeStart);
    for (const [key, state] of this.#seen) fork.#seen.set(key, state);
    this.#forks.push(() => {
      this.#run.spawn(fork.follow(keyspace, prefix, cursor));
      return fork;
    });
  }

  #check(event: KeyspaceWatchEvent, cursor: string): void {
    if (event.kind !== "changes") return this.#run.fail("R4", `a watch at ${cursor} reports "${event.kind}"`);
    for (const change of event.changes) {
      if (change.kind !== "put") return this.#run.fail("R4", `a watch reports that ${change.key} was deleted`);
      const { key, entry } = change;
      const list = listOfEntry(entry);
      const last = this.#seen.get(key);
      if (!this.#hasReported(key, list.slice(0, -1)))
        this.#run.fail("R4", `a watch reports [${list.join()}] of ${key} after [${last?.list.join() ?? ""}]`);
      if (last !== undefined && entry.modRevision <= last.revision)
        this.#run.fail("R3", `the revision of ${key} goes from ${last.revision} to ${entry.modRevision}`);
      this.#seen.set(key, { list, revision: entry.modRevision });
    }
  }

  /** Whether `list` is the last state that the watch has reported, or may be older than the watch. */
  #hasReported(key: string, list: List): boolean {
    const last = this.#seen.get(key)?.list;
    return last === undefined ? list.every((element) => element <= this.#lastBeforeStart) : last.join() === list.join();
  }
}

/** Watches a room whose state has a list that only grows. */
export class RoomWatcher<State> {
  readonly #run: ScenarioRun;
  readonly #name: string;
  #last: List = [];

  constructor(
    run: ScenarioRun,
    room: { readonly key: string; watch(): AsyncIterable<State> },
    listOf: (state: State) => List,
  ) {
    this.#run = run;
    this.#name = `room ${room.key}`;
    run.spawn(this.#follow(() => room.watch(), listOf));
  }

  reach(final: List): Promise<void> {
    return eventually(this.#run.world, "R4", () =>
      startsWith(this.#last, final)
        ? ""
        : `the watch of ${this.#name} has [${this.#last.join()}], not [${final.join()}]`,
    );
  }

  async #follow(watch: () => AsyncIterable<State>, listOf: (state: State) => List): Promise<never> {
    for (; ; await this.#run.world.sleep(100)) {
      await attempt(async () => {
        for await (const state of watch()) {
          const list = listOf(state);
          if (!startsWith(list, this.#last))
            this.#run.fail("R4", `the watch of ${this.#name} goes from [${this.#last.join()}] to [${list.join()}]`);
          this.#last = list;
        }
      });
    }
  }
}
