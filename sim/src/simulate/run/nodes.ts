/** The nodes of Quorate in a simulated application: their start, their moves of rooms, and the checks of their machines. */
import type { RunPlan } from "../faults/run-plan.ts";
import { NO_BYTES } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { listEffects, nameEnds, type NodeHooks, RangeOperator } from "@quorate/cluster";
import { type Composite, type MachineDefinition, type MachineFault, machineNameOf, type Shape } from "@quorate/machine";
import { ALL_KEYS, MAIN_GROUP } from "@quorate/ranges";
import { inGroup } from "../../world/simulated-group.ts";
import { IgnoringObserver } from "../../world/facts/observer.ts";
import { eventually, type Problem } from "../../world/facts/patience.ts";
import { describeMachineFault } from "../../world/state/describe-fault.ts";
import { ObservedComposite } from "../../world/state/observed-composite.ts";
import { REPAIR_AFTER_MS } from "../../world/node-options.ts";
import { awaitRecovery } from "../../world/recovery.ts";
import type { FaultedRun, Strike } from "../../faults/faulted-run.ts";
import { ReplicaComparison } from "../../world/state/replica-comparison.ts";
import type { ClusterChecker, VirtualCluster } from "../../world/virtual-cluster.ts";
import { CLIENT_ADDRESS_BASE } from "../../world/virtual-world.ts";
import { Deploys, type DueDateListener } from "./deploys.ts";
import type { AnyOptions } from "../options.ts";
import { RollingUpgrade } from "./rolling-upgrade.ts";
import { COUNTED, type Story } from "../story/story.ts";
import type { UserClient } from "../clients/user-client.ts";

/** The part of the load in which the nodes are upgraded. The rest meets the new versions. */
const UPGRADE_FRACTION = 0.5;

/** Counts what the clients cannot see themselves. */
class Counter extends IgnoringObserver {
  readonly #story: Story;

  constructor(story: Story) {
    super();
    this.#story = story;
  }

  override replicaBegan(
    _node: number,
    _self: unknown,
    _life: number,
    _durable: unknown,
    { revision }: Composite,
  ): void {
    if (revision > 0) this.#story.count(COUNTED.snapshotsRestored);
  }

  override processPaused(process: number): void {
    if (process > CLIENT_ADDRESS_BASE) this.#story.count(COUNTED.pauses);
  }
}

/** The nodes themselves notice a machine that throws, and their audits one that is not deterministic. */
function machineJudges(run: FaultedRun, machines: readonly MachineDefinition<Shape>[]): Partial<NodeHooks> {
  let batch: Uint8Array = NO_BYTES;
  let lastFault: MachineFault | null = null;
  return {
    beforeOpen: (options) => ({
      ...options,
      machine: new ObservedComposite(options.machine, { began: (bytes) => (batch = bytes) }),
    }),
    onMachineFault: (_group, fault) => (lastFault = fault),
    onError({ code, message }) {
      const isOfCommand =
        lastFault?.during === "apply" && machines.some(({ name }) => name === machineNameOf(lastFault!.machine));
      if (code === "MACHINE_FAULT")
        run.fail("X3", isOfCommand ? describeMachineFault(lastFault!, batch, machines) : message);
      if (code === "UPGRADE_FAILED") run.fail("X3", message);
      if (code === "DIVERGED" || code === "MACHINE_STOPPED") run.fail("D5", message);
    },
  };
}

/** The audits of the nodes would find the same bugs, but could not say which result or which part of a state differs. */
function compareReplicas(cluster: VirtualCluster): ClusterChecker {
  return {
    readsFrames: false,
    observeGroup(group) {
      const report = inGroup(cluster.report, group);
      return { observers: [new ReplicaComparison({ run: cluster, group, report, comparesAtAudits: true })] };
    },
  };
}

export class Nodes {
  /** With `nodes: 0`, it is empty, and only passes events on to the observers. */
  readonly cluster: VirtualCluster;
  readonly upgrade: RollingUpgrade | null;
  readonly deploys: Deploys | null;
  readonly #run: FaultedRun;
  readonly #keyedNames: readonly string[];

  constructor(run: FaultedRun, options: AnyOptions, plan: RunPlan, story: Story, onDueDate: DueDateListener) {
    const { app, deploys = [], next } = options;
    const { nodes } = run.config;
    this.deploys = app === undefined ? null : new Deploys(run, [app, ...deploys], onDueDate);
    const ofApp = this.deploys?.machines ?? [];
    const machines = [...(options.machines ?? []), ...ofApp];
    const shownMachines = next ?? machines;
    this.#run = run;
    this.upgrade = next === undefined ? null : new RollingUpgrade(run, [...next, ...ofApp]);
    this.#keyedNames = machines.filter(({ positions }) => positions !== undefined).map(({ name }) => name);
    this.cluster = run.addCluster({
      nodes,
      machines,
      perNode: ({ id }) => this.upgrade?.optionsOf(id) ?? {},
      // A longer tick lets more deadlines share a turn, which makes a run cheaper.
      limits: { checkpointEntries: plan.hasFrequentSnapshots ? 12 : 1000, tickMs: 30 },
      hooks: machineJudges(run, next ?? options.machines ?? []),
      repairAfterMs: REPAIR_AFTER_MS,
      // Only machines of the user can make replicas differ.
      setup: { createChecker: machines.length > ofApp.length ? compareReplicas : null, shownMachines },
    });
    this.cluster.dataLossGuard.lossesMax = 1;
    this.cluster.observe(new Counter(story));
  }

  /** Resolves once the nodes serve the first release. */
  async start(createClient: () => UserClient): Promise<UserClient> {
    if (this.#isEmpty) return createClient();
    await this.cluster.start();
    const first = createClient();
    for (const name of this.#keyedNames) await first.connection.client.groups.locate(name, "a");
    await this.deploys?.deploy(this.cluster, 0);
    return first;
  }

  /** Runs upgrades and deploys within `loadMs`, and the faults of the schedule for `ms`. */
  async disturb(ms: number, loadMs: number): Promise<void> {
    if (this.#isEmpty) return;
    const rolled = this.upgrade?.roll(this.cluster, loadMs * UPGRADE_FRACTION);
    const deployed = this.deploys?.roll(this.cluster, loadMs);
    if (deployed !== undefined) this.#run.spawn(deployed);
    await this.#run.disturb({ ms, clusters: [this.cluster], workload: { move: this.#move } });
    await Promise.all([rolled, deployed]);
  }

  async awaitRecovery(): Promise<void> {
    if (!this.#isEmpty) await awaitRecovery(this.cluster);
  }

  /** Money that is on its way would look lost. */
  async awaitEffects(): Promise<void> {
    if (this.#isEmpty) return;
    const { world } = this.#run;
    const admin = this.cluster.connect();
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

  /** A replica may have been repaired before its node reported the halt. */
  judgeReplicas(): void {
    for (const node of this.cluster.nodes.filter(({ isUp }) => isUp)) {
      for (const replica of [node.replica(), ...node.assembled.keyedGroups.replicas]) {
        if (replica === undefined || !replica.status().counters["diverged"]) continue;
        this.#run.fail(
          "D5",
          `in group ${replica.group}, node ${node.id} has computed another state or result than the others`,
        );
      }
    }
  }

  get #isEmpty(): boolean {
    return this.cluster.nodes.length === 0;
  }

  readonly #move: Strike = (random) => {
    if (this.#keyedNames.length === 0) return null;
    const within = { machine: random.pick(this.#keyedNames), ...ALL_KEYS };
    this.#run.spawn(this.#moveRooms(within, random.fraction() < 0.5));
    return { target: `rooms of "${within.machine}"` };
  };

  async #moveRooms(within: Parameters<RangeOperator["split"]>[0], movesBack: boolean): Promise<void> {
    const admin = this.cluster.connect();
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
