/**
 * Greedy readers keep far more costly queries open than the leader can answer. The answers are tiny, as those of a count
 * are, so only a bound on the work protects the others. A polite caller writes and reads in turn.
 */
import { fromReducer } from "@quorate/machine";
import { describeBreach, PATIENT, type PromisedTime } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt } from "../workloads/workload.ts";
import type { Caller } from "./caller.ts";

const QUERY_MS = 20;
/** All open reads together take 8 s. */
const OPEN_READS = 400;
const FLOOD = { ms: 5_000, successShareMin: 0.7 };
const POLITE_GAP_MS = 250;
/** A new connection may first wait for one read of each other new one. */
const POLITE: PromisedTime = { ms: 1_500, promise: "a polite caller waits for less than a second" };

export class GreedyReaders {
  /** A query names the CPU time that it takes. */
  readonly machine: ReturnType<typeof fromReducer<null, null, null, number, null>>;
  readonly #run: ScenarioRun;
  /** The node that is running a step, while queries take time. */
  #runningNode: VirtualNode | null = null;

  constructor(run: ScenarioRun) {
    this.#run = run;
    this.machine = fromReducer<null, null, null, number, null>({
      name: "scans",
      version: 1,
      initial: null,
      apply: () => [null, null],
      query: (_state, ms) => {
        this.#runningNode?.clocks.spend(ms);
        return null;
      },
    });
  }

  /** @param holders - they hold locks and sessions, and the first is polite. */
  async flood(cluster: VirtualCluster, holders: readonly Caller[]): Promise<void> {
    const run = this.#run;
    const { world } = run;
    const readers = Array.from({ length: run.random("readers").pick([1, 4, 40]) }, () => cluster.connect());
    const fail = (invariant: "K12" | "K13" | "K14", what: string): void =>
      run.fail(invariant, `${what} (${readers.length} greedy readers)`);
    // A client that has written reads at the leader, as the polite one does.
    await Promise.all(readers.map((reader) => reader.kv.put("reader", "", PATIENT)));
    const stopCharging = this.#chargeQueries(cluster);
    const endMs = world.nowMs + FLOOD.ms;
    let successes = 0;

    const read = async (_: unknown, index: number): Promise<void> => {
      const scans = readers[index % readers.length]!.machine(this.machine);
      while (world.nowMs < endMs) {
        const { outcome } = await attempt(() => scans.read(QUERY_MS));
        if (outcome !== "ok") await world.sleep(POLITE_GAP_MS);
        else if (world.nowMs < endMs) successes += 1;
      }
    };
    const bePolite = async (polite: Caller): Promise<void> => {
      const steps = {
        write: () => polite.client.kv.put("polite", ""),
        read: () => polite.client.machine(this.machine).read(0),
      };
      while (world.nowMs < endMs) {
        for (const [name, step] of Object.entries<() => Promise<unknown>>(steps)) {
          const beganMs = world.nowMs;
          const { outcome } = await attempt(step);
          if (outcome !== "ok") fail("K13", `a polite ${name} failed as ${outcome}`);
          else if (world.nowMs - beganMs > POLITE.ms) fail("K13", `a polite ${name} is ${describeBreach(POLITE)}`);
        }
        await world.sleep(POLITE_GAP_MS);
      }
      // The reads that are still open end at once.
      stopCharging();
    };
    const checkStatus = async (): Promise<void> => {
      await world.sleep(FLOOD.ms / 2);
      const lines = cluster.nodes.map(({ running }) => running?.node.status().overload ?? "");
      if (!lines.some((line) => /^reads wait \d+ ms .* Busiest clients: connection/mu.test(line)))
        fail("K13", "no status names a greedy reader");
    };
    await Promise.all([bePolite(holders[0]!), checkStatus(), ...Array.from({ length: OPEN_READS }, read)]);

    for (const { name, loss } of holders) if (loss !== "") fail("K12", `${name} has lost ${loss}`);
    const possible = FLOOD.ms / QUERY_MS;
    if (successes < FLOOD.successShareMin * possible)
      fail("K14", `${successes} reads succeeded, but ${possible} could have`);
    await Promise.all(readers.map((reader) => reader.close()));
    run.hit("overload of reads");
  }

  /** Lets each query take the time of the node that runs it, until the returned function is called. */
  #chargeQueries({ nodes }: VirtualCluster): () => void {
    for (const node of nodes) {
      if (node.process === null) continue;
      node.process.within = (step) => {
        this.#runningNode = node;
        step();
        this.#runningNode = null;
      };
    }
    return () => {
      for (const { process } of nodes) if (process !== null) process.within = null;
    };
  }
}
