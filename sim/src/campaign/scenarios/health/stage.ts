import { APP_MACHINE, appMachine, codeMachine, loadApp, type LoadCode, room, type StartRunner } from "@quorate/app";
import { applyDeploy, planDeploy } from "@quorate/cluster";
import { MAIN_GROUP } from "@quorate/ranges";
import type { InvariantId } from "../../../world/facts/catalogue.ts";
import { eventually, PATIENT, type Problem } from "../../../world/facts/patience.ts";
import { simulatedRunners } from "../../../world/runners.ts";
import { usesTokens } from "../../../world/tokens-file.ts";
import type { ClusterOptions, VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { succeeds } from "../workloads/workload.ts";

/** One for each node, so that the placement wants each node to lead. */
export const KEYED_GROUPS: readonly number[] = [2, 3, 4];
const POLL_MS = 250;
const WRITE_GAP_MS = 500;

const counters = room({ name: "counters", state: { count: 0 }, methods: { add: (c) => ++c.state.count } });
const loadCounters: LoadCode = () => loadApp({ counters });
const startRunner: StartRunner = simulatedRunners(loadCounters);

export const CLUSTER_OPTIONS: ClusterOptions = {
  machines: [codeMachine(loadCounters, startRunner), appMachine()],
  groups: KEYED_GROUPS.length,
  // The placement then balances leaders that have led for 8 s.
  repairAfterMs: 40_000,
};

/** The shares of the time in which a process is stopped, and in which it computes. */
export interface Slowness {
  readonly stopped: number;
  readonly busy: number;
}

/** What the stories of the scenario `health` act on. */
export class Stage {
  readonly cluster: VirtualCluster;
  readonly random: Random;
  readonly #run: ScenarioRun;
  readonly #client: VirtualClient;
  #isClosed = false;

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    this.#run = run;
    this.cluster = cluster;
    this.random = run.random("health");
    this.#client = cluster.connect();
  }

  /** Deploys the room, and begins to write to the main group. */
  async open(): Promise<void> {
    const operator = this.cluster.connect(usesTokens(this.#run.config) ? { token: "admin" } : {});
    const { clock } = operator.process;
    const bundle = { file: "app.ts", code: "counters", manifest: loadCounters("").manifest, startRunner };
    const options = { force: false, timeoutMs: 10_000 };
    await applyDeploy(operator, clock, bundle, await planDeploy(operator, clock, bundle, options), options);
    await operator.close();
    await this.callRoom();
    this.#run.spawn(this.#keepWriting());
  }

  close(): void {
    this.#isClosed = true;
  }

  async callRoom(): Promise<void> {
    await this.#client.room(counters).at("one", PATIENT).add();
  }

  async findRoomLeader(): Promise<VirtualNode> {
    const { group } = await this.#client.client.groups.locate(APP_MACHINE, "counters/one", PATIENT);
    return this.cluster.leader(group);
  }

  /** Names a group that the node leads, if there is one. */
  findLeadership(node: VirtualNode, groups: readonly number[] = [MAIN_GROUP, ...KEYED_GROUPS]): Problem {
    const led = groups.find((group) => node.openBallotIn(group) > 0);
    return led === undefined ? "" : `node ${node.id} leads group ${led}`;
  }

  /** Slows down the nodes in periods that are too short for an election, until the returned function is called. */
  slowDown(slownessOf: (node: VirtualNode) => Slowness | null): () => void {
    const { world } = this.#run;
    const periodMs = this.random.pick([150, 200]);
    let isOver = false;
    const slowOnce = async (node: VirtualNode): Promise<void> => {
      const slowness = slownessOf(node);
      const { process } = node;
      if (slowness === null || process === null) return;
      node.clocks.cpuMs += slowness.busy * periodMs;
      process.stop();
      await world.sleep((slowness.stopped + slowness.busy) * periodMs);
      process.resume();
    };
    const repeat = (): void => {
      if (isOver) return;
      for (const node of this.cluster.nodes) this.#run.spawn(slowOnce(node));
      world.time.after(periodMs, repeat);
    };
    repeat();
    return () => void (isOver = true);
  }

  /** The problem must end within `ms`. */
  within(invariant: InvariantId, ms: number, findProblem: () => Problem): Promise<void> {
    const within = { ms, promise: "a node notices a lack of progress within seconds (operating/failures.md)" };
    return eventually(this.#run.world, invariant, findProblem, { within, pollMs: POLL_MS });
  }

  /** The problem must not occur during `ms`. */
  async throughout(invariant: InvariantId, ms: number, findProblem: () => Problem): Promise<void> {
    const { world } = this.#run;
    for (const endMs = world.nowMs + ms; world.nowMs < endMs; await world.sleep(POLL_MS)) {
      const problem = findProblem();
      if (problem) this.#run.fail(invariant, String(problem));
    }
  }

  /** The work must end within `ms`. */
  finishes(invariant: InvariantId, ms: number, what: string, work: Promise<void>): Promise<void> {
    let problem = `${what} does not end`;
    this.#run.spawn(work.then(() => (problem = "")));
    return this.within(invariant, ms, () => problem);
  }

  async #keepWriting(): Promise<void> {
    while (!this.#isClosed) {
      this.#run.countCall("health", await succeeds(() => this.#client.kv.put("health", "x")));
      await this.#run.world.sleep(WRITE_GAP_MS);
    }
  }
}
