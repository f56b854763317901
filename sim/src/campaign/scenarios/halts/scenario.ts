import { type Code, QuorateError } from "@quorate/base";
import { FAULT_KINDS, type FaultKind } from "../../../world/facts/fault.ts";
import { eventually } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { runDensePhase } from "../dense.ts";
import { pickTurns } from "../../../world/facts/random.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { Books } from "./books.ts";
import { BURST_EVENTS, sendBursts } from "./bursts.ts";
import { EPISODES, LIMITS } from "./episodes.ts";
import { Flaws, machinesOf, notes } from "./machines.ts";

const EPISODE_COUNT = 4;
const FAULTS_MS = 600;
/** A halted group or a stopped machine may refuse a watch for good. */
const WATCH_REFUSALS: readonly Code[] = ["DIVERGED", "OUT_OF_RESOURCES", "MACHINE_STOPPED"];
const HARMLESS_KINDS: readonly FaultKind[] = ["pause", "starve", "delay", "reorder", "disk-stall"];

/** The application's machines exhaust the stack, differ between nodes or throw, and an operator gets them going again. */
export const halts: Scenario = {
  name: "halts",
  steps: [],
  // After a crash, a replica rightly waits for an operator at a step that it may have run.
  excludes: FAULT_KINDS.filter((kind) => !HARMLESS_KINDS.includes(kind)),
  keeps: ["sessions.callTtlMs"],
  gapMs: 200,
  events: [...Object.keys(EPISODES), ...BURST_EVENTS],
  async run(run) {
    const random = run.random("episodes");
    const flaws = new Flaws();
    const cluster = await run.startCluster({
      // The replicas differ on purpose.
      setup: { createChecker: null },
      sessionLimits: LIMITS,
      limits: { checkpointEntries: random.pick([8, 8, 1000]), digestMs: random.pick([50, 1000]) },
      perNode: ({ id }) => ({ machines: machinesOf(flaws, id), isMemoryFull: () => flaws.fullNodes.includes(id) }),
    });
    await runDensePhase(run, cluster);
    const client = cluster.connect({ sessionTtlMs: 300_000 });
    const books = new Books(run, cluster, flaws);
    await books.open(client);
    const watched = watchNotes(run, client);
    for (const name of pickTurns(run.plan.turn, random, Object.keys(EPISODES), EPISODE_COUNT)) {
      const [book] = await Promise.all([
        EPISODES[name]!({ run, cluster, client, random, flaws, books }),
        run.disturb({ ms: FAULTS_MS, clusters: [cluster] }),
      ]);
      await books.settle(book);
      flaws.overflows.clear();
      run.hit(name);
    }
    await sendBursts({ run, cluster, client, random, flaws, books });
    for (const node of cluster.nodes) node.losePower();
    await cluster.start();
    for (const book of books.all) await books.settle(book);
    const expected = books.wordsOf(books.reducers[0]!).join();
    await eventually(run.world, "V13", () => (watched() === expected ? undefined : `a watch shows ${watched()}`));
  },
};

/** Returns a function that lists the words of the last event. */
function watchNotes(run: ScenarioRun, client: VirtualClient): () => string {
  let words: readonly string[] = [];
  const watch = async (): Promise<never> => {
    for (; ; await run.world.sleep(200)) {
      try {
        for await (const state of client.machine(notes("notes")).watch(null, { timeoutMs: 0 })) ({ words } = state);
      } catch (error) {
        if (!(error instanceof QuorateError) || !WATCH_REFUSALS.includes(error.code)) throw error;
      }
    }
  };
  run.spawn(watch());
  return () => words.toSorted().join();
}
