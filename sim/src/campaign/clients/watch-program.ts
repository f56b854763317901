import { QuorateError } from "@quorate/base";
import { kv } from "@quorate/kv";
import type { WatchChecker, WatchSelection } from "../invariants/watch.ts";
import { keyedBits, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import { MAIN_GROUP } from "../model/machines-under-test.ts";
import type { Program } from "./program.ts";

/** Maximum duration of most watches, on the client's clock. */
const WATCH_MS_MAX = 3000;
/** Fraction of the watches that last until the end of the load phase. Only they show that a watch has fallen silent. */
const LONG_WATCHES_FRACTION = 0.4;
const LATE_WATCH_MS = 1000;
/** The possible options of a client's watch. Half of the clients watch every change. */
const WATCH_CHOICES: readonly WatchSelection[] = [
  {},
  {},
  {},
  { prefix: "key-", previous: true },
  { prefix: "many-", only: "deletes", previous: true },
  { keysOnly: true, only: "puts" },
];

/**
 * Watches keys. Now and then the program ends the watch, and a new one continues after the last
 * delivered revision. A checker compares the events with the log.
 */
export const watchProgram: Program = async (world, client, number) => {
  const store = kv(client.caller);
  const watchName = `the watch of client ${number}`;
  const selection = WATCH_CHOICES[keyedBits(world.seed, Purpose.program, number, 0, 32) % WATCH_CHOICES.length]!;
  let checker: WatchChecker | null = null;
  const lateWatches = watchOldestRevisions(world, client, number);
  world.whenLoadEnds(() => {
    if (client.process.isAlive && checker !== null) world.checks?.store.checkContinued(checker);
  });
  for (let count = 1; world.isLoaded; count++) {
    const abort = new AbortController();
    const fraction = keyedFraction(world.seed, Purpose.program, number, count, 31);
    world.whenLoadEnds(() => abort.abort());
    if (fraction >= LONG_WATCHES_FRACTION) client.process.clock.after(WATCH_MS_MAX * fraction, () => abort.abort());
    const { prefix = "", ...options } = selection;
    const fromRevision = checker === null ? 0 : checker.deliveredTo + 1;
    const watch = store.watch(
      { prefix },
      { ...options, fromRevision, progress: true, timeoutMs: 0, signal: abort.signal },
    );
    let isServed = false;
    let isCompacted = false;
    try {
      const startedAt = await watch.started();
      checker ??= world.checks?.store.createWatchChecker(watchName, startedAt, selection) ?? null;
      for await (const event of watch) {
        isServed = true;
        isCompacted = event.kind === "compacted";
        checker?.checkEvent(event);
        // The frames of an unfinished backlog have no revision, so the observed caller cannot report it.
        world.observer.watchDelivered(client.id, event.revision, MAIN_GROUP);
        if (event.kind !== "compacted" && watch.revision !== event.revision)
          world.report("J4", `${watchName} has delivered revision ${event.revision}, but says ${watch.revision}`);
      }
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // The nodes may refuse a new watch. But a watch that they have served must wait for them.
      const isRefused = error.code === "DENIED" && !isServed;
      if (error.code !== "ABORTED" && !isRefused)
        world.report("J8", `${watchName} ended with ${error.code}: ${error.message}`);
    }
    // This read must not show an older state than the watch has shown.
    await store
      .read("key-0", { level: "session" })
      .catch((error: QuorateError) => world.failed(client, error, watchName));
    // During a pause, the oldest revision would be compacted again, and the client might never catch up.
    if (!isCompacted) await client.sleep(world.thinkMs);
  }
  await lateWatches;
};

/** Checks the first event of watches that begin just before and just after the end of the compacted history. */
const watchOldestRevisions: Program = async (world, client) => {
  const store = kv(client.caller);
  for (let count = 0; world.isLoaded; count++) {
    try {
      const after = (await store.status({ level: "stale" })).compactedTo - (count % 2);
      const checker = world.checks?.store.createWatchChecker(`a late watch of client ${client.id}`, after);
      const abort = new AbortController();
      client.process.clock.after(LATE_WATCH_MS, () => abort.abort());
      if (after > 0)
        for await (const event of store.watch({ prefix: "" }, { fromRevision: after + 1, signal: abort.signal })) {
          checker?.checkEvent(event);
          break;
        }
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
    await client.sleep(LATE_WATCH_MS);
  }
};
