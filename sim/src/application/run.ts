import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { listEffects, nameEnds, RangeOperator } from "@quorate/cluster";
import { ALL_KEYS, MAIN_GROUP } from "@quorate/ranges";
import { type ClientTools, createClientTools } from "../clients/client-tools.ts";
import type { FaultKind } from "../facts/fault.ts";
import { keepFaults, scheduleOf } from "../faults/schedule.ts";
import { configOf } from "../faults/swarm.ts";
import { Random } from "../scenarios/random.ts";
import { awaitRecovery } from "../scenarios/recovery.ts";
import { runScenario, type ScenarioRun, type Strike } from "../scenarios/scenario.ts";
import { eventually, type Problem } from "../facts/patience.ts";
import type { RunResult } from "../world/run-result.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import type { VirtualClient } from "../world/virtual-world.ts";
import { CallLog, type LoggedCall } from "./call-log.ts";
import { Deploys } from "./deploys.ts";
import { APPLICATION_FAULTS, type ApplicationFault, type AnyOptions, type ApplicationRun } from "./options.ts";
import { RollingUpgrade } from "./rolling-upgrade.ts";

/** The part of the load in which the nodes are upgraded. The rest meets the new versions. */
const UPGRADE_FRACTION = 0.5;

/** The faults whose names differ from their kinds. */
const KINDS: Partial<Record<ApplicationFault, FaultKind>> = { "client-kill": "client-death", move: "workload" };

export interface RunOutcome extends Omit<RunResult, "calls"> {
  /** The faults that have struck. Their numbers identify them among those that the seed draws, from 1. */
  readonly faults: readonly { readonly number: number; readonly description: string }[];
  readonly calls: readonly LoggedCall[];
  readonly upgrades: readonly string[];
  /** The index of the application's invariant that ran last; −1 if the run ended before them. */
  readonly lastInvariant: number;
}

export async function runApplication(
  options: AnyOptions,
  { seed, faults, calls }: ApplicationRun,
): Promise<RunOutcome> {
  let application: Application | undefined;
  const run = (scenarioRun: ScenarioRun): Promise<void> =>
    (application = new Application(scenarioRun, options, calls)).run();
  const { faults: names = APPLICATION_FAULTS, seconds = 4 } = options;
  const random = new Random(seed, "faults");
  const kinds = random.some(names).map((name) => KINDS[name] ?? (name as FaultKind));
  const drawn = scheduleOf(seed, kinds, seconds, random.pick([250, 500, 1000]));
  const numbers = drawn.map((_, index) => index + 1).filter((number) => faults?.includes(number) ?? true);
  const plan = { scenario: "application", workloads: [], turn: seed };
  const config = {
    ...configOf(seed, { seconds: 1, nodes: 3, without: [], plant: "none" }),
    kinds,
    valueBytes: 0,
    wire: true,
    plan,
  };
  const { faultLines, ...result } = await runScenario({ run }, config, seed, keepFaults(drawn, numbers));
  const struck = [...faultLines!].map(([index, description]) => ({ number: numbers[index]!, description }));
  const { log, upgrade, deploys, lastInvariant } = application!;
  const upgrades = [...(upgrade?.lines ?? []), ...(deploys?.lines ?? [])];
  return { ...result, faults: struck, calls: log.calls, upgrades, lastInvariant };
}

class Application {
  readonly log: CallLog;
  readonly upgrade: RollingUpgrade | null;
  readonly deploys: Deploys | null;
  lastInvariant = -1;
  readonly #run: ScenarioRun;
  readonly #options: AnyOptions;
  readonly #cluster: VirtualCluster;
  readonly #keyedNames: readonly string[];
  readonly #running = new Set<VirtualClient>();
  #loadEndMs = 0;

  constructor(run: ScenarioRun, options: AnyOptions, keptCalls: readonly string[] | null) {
    const { app, deploys = [], next, nodes = 3 } = options;
    this.deploys = app === undefined ? null : new Deploys(run, [app, ...deploys]);
    const ofApp = this.deploys?.machines ?? [];
    const machines = [...(options.machines ?? []), ...ofApp];
    this.#run = run;
    this.#options = options;
    this.log = new CallLog(keptCalls, () => run.world.nowMs);
    this.upgrade = next === undefined ? null : new RollingUpgrade(run, [...next, ...ofApp]);
    this.#keyedNames = machines.filter(({ positions }) => positions !== undefined).map(({ name }) => name);
    this.#cluster = run.createCluster({
      nodes,
      machines,
      perNode: ({ id }) => this.upgrade?.optionsOf(id) ?? {},
      limits: { checkpointEntries: run.random("sizes").pick([20, 1000]) },
      hooks: { onError: (error) => this.#judge(error) },
      repairAfterMs: 3_000,
      // The nodes' own audits explain a difference between the replicas of the application's machines better.
      setup: { isChecked: false },
    });
    this.#cluster.dataLossGuard.lossesMax = 1;
  }

  async run(): Promise<void> {
    const { begin, clients, invariants = [], seconds = 4, settleSeconds = 5 } = this.#options;
    const { world } = this.#run;
    const first = (await this.#cluster.start()).connect();
    for (const name of this.#keyedNames) await first.client.groups.locate(name, "a");
    await this.deploys?.deploy(this.#cluster, 0);
    await begin?.(first, this.#toolsOf(first, 0));
    await first.close();
    this.#loadEndMs = world.nowMs + 1000 * seconds;
    for (const index of clients.keys()) this.#startClient(index, index + 1);
    const rolled = this.upgrade?.roll(this.#cluster, 1000 * seconds * UPGRADE_FRACTION);
    const deployed = this.deploys?.roll(this.#cluster, 1000 * seconds);
    if (deployed !== undefined) this.#run.spawn(deployed);
    await this.#run.disturb({ ms: 1000 * seconds, clusters: [this.#cluster], workload: { move: this.#move } });
    await Promise.all([rolled, deployed]);
    await awaitRecovery(this.#cluster);
    await eventually(world, "K1", () =>
      this.#running.size === 0 ? "" : "a client has not returned after isLoaded() became false",
    );
    await this.upgrade?.awaitActivation(this.#cluster);
    await world.sleep(1000 * settleSeconds);
    await this.#awaitEffects();
    this.#judgeReplicas();
    for (const invariant of invariants) {
      this.lastInvariant += 1;
      const checker = this.#cluster.connect();
      const witness = await invariant(checker, this.#toolsOf(checker, 0));
      if (witness !== null) this.#run.fail("U1", witness);
      await checker.close();
    }
  }

  /** Money that is on its way would look lost. */
  async #awaitEffects(): Promise<void> {
    const { world } = this.#run;
    const admin = this.#cluster.connect();
    const findPending = async (): Promise<Problem> => {
      const { groups } = await admin.machine(catalogMachine).read(null);
      for (let group = MAIN_GROUP; group <= MAIN_GROUP + groups.length; group++) {
        for await (const { channel, reason } of listEffects(admin, group, false, {}))
          return `an effect from ${nameEnds(channel).join(" to ")} is not delivered${reason === "" ? "" : `: ${reason}`}`;
      }
      return "";
    };
    await eventually(world, "K1", findPending, { pollMs: 500 });
    await admin.close();
  }

  /** The nodes themselves notice a machine that throws, and their audits one that is not deterministic. */
  #judge({ code, message }: QuorateError): void {
    if (code === "MACHINE_FAULT" || code === "UPGRADE_FAILED") this.#run.fail("X3", message);
    if (code === "DIVERGED") this.#run.fail("D5", message);
  }

  /** A replica may have been repaired before its node reported the halt. */
  #judgeReplicas(): void {
    for (const node of this.#cluster.nodes.filter(({ isUp }) => isUp)) {
      for (const replica of [node.replica(), ...node.assembled.keyedGroups.replicas]) {
        if (replica === undefined || !replica.status().counters["diverged"]) continue;
        this.#run.fail(
          "D5",
          `in group ${replica.group}, node ${node.id} has computed another state or result than the others`,
        );
      }
    }
  }

  #startClient(index: number, number: number): void {
    const client = this.#cluster.connect();
    this.#cluster.clients[index] = client;
    client.replace = () => {
      if (!this.#running.delete(client)) return;
      client.process.end();
      this.#startClient(index, number + this.#options.clients.length);
    };
    this.#running.add(client);
    const program = async (): Promise<void> => {
      await this.#options.clients[index]!(
        this.log.wrap(client, number, client.process.clock),
        this.#toolsOf(client, number),
      );
      await client.close();
      this.#running.delete(client);
    };
    this.#run.spawn(program());
  }

  #toolsOf({ process: { clock } }: VirtualClient, number: number): ClientTools {
    return createClientTools(this.#run.seed, {
      number,
      clock,
      sleep: (ms) => new Promise((resolve) => clock.after(ms, resolve)),
      isLoaded: () => this.#run.world.nowMs < this.#loadEndMs,
      violated: (witness) => this.#run.fail("U1", witness),
    });
  }

  readonly #move: Strike = (random) => {
    if (this.#keyedNames.length === 0) return null;
    const within = { machine: random.pick(this.#keyedNames), ...ALL_KEYS };
    this.#run.spawn(this.#moveRooms(within, random.fraction() < 0.5));
    return { target: `rooms of "${within.machine}"` };
  };

  async #moveRooms(within: Parameters<RangeOperator["split"]>[0], movesBack: boolean): Promise<void> {
    const admin = this.#cluster.connect();
    const operator = new RangeOperator(admin, { clock: admin.process.clock, timeoutMs: 2_000 });
    try {
      await operator.split(within);
      if (movesBack) await operator.merge(within);
    } catch (error) {
      // Other faults may keep the operator from it.
      if (!(error instanceof QuorateError)) throw error;
    }
    await admin.close();
  }
}
