import { catalogMachine, mapOfCatalog, rangesOf } from "@quorate/catalog";
import { routerOf } from "@quorate/client";
import { RANGES_ADDRESS, rangesCommands } from "@quorate/keyed";
import type { MachineDefinition, Shape } from "@quorate/machine";
import { hasKey, hintsOfMap, KEYSPACE_MACHINE, MAIN_GROUP } from "@quorate/ranges";
import { limitsOfPart } from "../../../world/facts/low-limits.ts";
import { STEPS_BY_PROTOCOL, type Step } from "../../../world/facts/steps.ts";
import type { DenseChecker } from "../../invariants/dense.ts";
import type { NodeOptions } from "../../../world/node-options.ts";
import { eventually, PATIENT, type PromisedTime } from "../../../world/facts/patience.ts";
import { KILLED_AGAIN } from "../../../world/runners.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { runDensePhase } from "../dense.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { ScenarioRun, Strikes } from "../scenario.ts";
import { ON_PURPOSE } from "../workloads/deployed-app.ts";
import { WORKLOADS } from "../workloads/index.ts";
import { attempt, type NamedStep, type Target, type Workload } from "../workloads/workload.ts";
import { ColdGroups } from "./cold-groups.ts";
import { GroupGhost } from "./group-ghost.ts";
import { Handovers } from "./handovers.ts";
import { LoadQuota } from "./load-quota.ts";
import { type Crowd, Load } from "./load.ts";
import { createMoveTarget, driveMoves, operate } from "./movers.ts";

/** The seed picks one, unless a workload needs longer. A short run finds more per second of CPU time. */
const LOADS_MS = [800, 800, 800, 800, 1_200, 1_200, 2_500];
const DEFAULT_CROWD_SIZE = 9;
const KEYS_FREE: PromisedTime = {
  ms: 10_000,
  promise: "the keys of a dead commit are free within about 2 s (guide/transactions.md)",
};
const RANGE_LIMITS = { rangeRoundMs: 500, moveRetryMs: 2_000 };
const TINY_LIMITS = { splitBytes: 1_500, mergeBytes: 500, mergeAfterMs: 500, mergeCommandsPerSecond: 1_000 };

/** What moves the ranges: an operator's commands, the planner with tiny limits, or rival drivers. */
export type Mover = "operator" | "planner" | "drivers" | "none";

/** The steps and events of any run with a mix. */
export const MIX_STEPS: readonly Step[] = [...STEPS_BY_PROTOCOL.moves, "import", "call", ...STEPS_BY_PROTOCOL.log];

/** The workloads of a run, and the moves of their keys. A scenario says when they run, and on which cluster. */
export class Mix {
  readonly mover: Mover;
  readonly machines: readonly MachineDefinition<Shape>[];
  /** For how long the workloads want to run under faults. */
  readonly loadMs: number;
  readonly ghost: GroupGhost;
  readonly quota: LoadQuota;
  workloads: readonly Workload[] = [];
  /** Null until `attach`. */
  handovers: Handovers | null = null;
  readonly #run: ScenarioRun;
  /** Clients that outlive a load. */
  readonly #clients: VirtualClient[] = [];
  readonly #abandoned: Workload[] = [];
  #cluster: VirtualCluster | null = null;
  #coldGroups: ColdGroups | null = null;
  #dense: DenseChecker | null = null;
  #load: Load | null = null;
  #rttMs = 0;
  #loadEndMs = 0;
  #loadCount = 0;

  constructor(run: ScenarioRun, movers: readonly Mover[]) {
    const random = run.random("mix");
    const kinds = run.plan.workloads.map((name) => WORKLOADS[name]!);
    this.#run = run;
    this.mover = kinds.length === 0 ? "none" : random.pick(movers);
    this.machines = kinds.flatMap(({ machines }) => machines) as MachineDefinition<Shape>[];
    this.loadMs = Math.max(random.pick(LOADS_MS), ...kinds.map(({ loadMs = 0 }) => loadMs));
    this.ghost = new GroupGhost(run);
    this.quota = new LoadQuota(run);
  }

  /** The faults that the workloads define. */
  get strikes(): Strikes {
    return Object.assign({}, ...this.workloads.map(({ strikes }) => strikes)) as Strikes;
  }

  get targets(): readonly Target[] {
    return this.workloads.flatMap(({ targets }) => targets);
  }

  /** Returns the options of a cluster for the workloads, with the scenario's own machines. */
  optionsWith(...machines: readonly unknown[]): NodeOptions {
    const run = this.#run;
    return {
      ...run.plan.workloads.reduce((all, name) => ({ ...all, ...WORKLOADS[name]!.options }), {}),
      machines: [...this.machines, ...(machines as MachineDefinition<Shape>[])],
      rangeLimits: { ...RANGE_LIMITS, ...limitsOfPart("ranges", run.config.lowLimits) },
      hooks: {
        onMachineFault(group, { machine, during, error }) {
          if (![ON_PURPOSE, KILLED_AGAIN].some((excuse) => String(error).includes(excuse)))
            run.fail("X3", `${machine} in group ${group} fails during ${during}: ${String(error)}`);
        },
      },
    };
  }

  /** Must be called before the cluster starts. */
  attach(cluster: VirtualCluster): void {
    const run = this.#run;
    this.#cluster = cluster;
    cluster.observe(this.ghost);
    cluster.observe(this.quota);
    this.handovers = new Handovers(run, cluster);
    this.#coldGroups = new ColdGroups(run, cluster);
    if (this.mover === "planner")
      for (const node of cluster.nodes)
        node.configure({
          rangeLimits: { ...RANGE_LIMITS, ...TINY_LIMITS, splitAfterMs: 600 },
          busyMs: () => (node.id === 1 && run.seed % 2 === 0 ? Math.min(run.world.nowMs, this.#loadEndMs) : 0),
        });
    this.workloads = run.plan.workloads.map((name) => WORKLOADS[name]!.create(run, cluster, this.#connect));
  }

  /** Runs before the faults, and ends with the dense phase. `rttMs` is the round trip between the sites. */
  async prepare(rttMs: number = 0): Promise<void> {
    this.#rttMs = rttMs;
    if (this.workloads.length > 0) await this.#prepareWorkloads();
    this.#dense = await runDensePhase(this.#run, this.#cluster!, this.#steps, rttMs);
  }

  /** Runs the workloads and moves their keys for `ms`, and then waits for the last operations. */
  async load(ms: number = this.loadMs): Promise<void> {
    if (this.workloads.length > 0) await this.quota.spendOn(() => this.#runLoad(ms));
  }

  async #runLoad(ms: number): Promise<void> {
    const [run, cluster] = [this.#run, this.#cluster!];
    const endMs = (this.#loadEndMs = run.world.nowMs + ms);
    const steps = this.#steps.filter((_, index) => this.workloads[index]!.worksAlone !== true);
    const options = { ms, rttMs: this.#rttMs, crowd: this.#createCrowd(steps) };
    const load = (this.#load = steps.length === 0 ? null : new Load(run, cluster, steps, options));
    const moves = { ghost: this.ghost, targets: this.targets, endMs, round: ++this.#loadCount };
    await Promise.all([
      this.mover === "operator" && operate(run, cluster, moves),
      this.mover === "drivers" && driveMoves(run, cluster, moves),
      ...this.workloads.map(async (workload) => workload.work?.(endMs)),
      run.world.sleep(ms).then(() => load?.end()),
    ]);
  }

  /** Waits until the cluster has recovered, the protocols have cleaned up, and every key has an owner. */
  async settle(cluster: VirtualCluster = this.#cluster!, ghost: GroupGhost = this.ghost): Promise<void> {
    this.#dense!.watchTransfers(true);
    await awaitRecovery(cluster);
    this.#dense!.watchTransfers(false);
    if (this.workloads.length === 0) return;
    const machines = [KEYSPACE_MACHINE, ...this.machines.filter(({ sharding }) => sharding).map(({ name }) => name)];
    await this.#useUnusedGroups(cluster, ghost);
    await eventually(this.#run.world, "V4", () => ghost.describeLeftovers(["intents"]), { within: KEYS_FREE });
    await eventually(this.#run.world, "V4", () => ghost.describeLeftovers());
    await eventually(this.#run.world, "R1", () => ghost.describeGap(machines));
  }

  /** Runs the final checks of the workloads, and ends their clients. */
  async verify(): Promise<void> {
    if (this.workloads.length === 0) return;
    await this.settle();
    this.#coldGroups!.damageAllButOne();
    const reader = this.#connect();
    for (const workload of this.workloads) await workload.verify(reader);
    if (this.mover === "operator") await this.#checkCatalog(reader);
    for (const { process } of this.#clients) process.end();
    await this.#coldGroups!.verify();
  }

  /** Ends all clients and checks, because the cluster is about to lose acknowledged writes. */
  abandon(): void {
    for (const { process } of [...this.#clients, ...(this.#load?.clients ?? [])]) process.end();
    this.#load?.keepClients();
    this.#abandoned.push(...this.workloads);
    this.workloads = [];
    this.ghost.stop();
    this.handovers?.stop();
  }

  /** Runs the checks that still hold after `abandon`. */
  async verifyLoss(): Promise<void> {
    for (const workload of this.#abandoned) await workload.verifyLoss?.(this.#connect());
    for (const { process } of this.#clients) process.end();
  }

  get #steps(): readonly NamedStep[] {
    return this.workloads.map((workload, index) => [this.#run.plan.workloads[index]!, workload.step.bind(workload)]);
  }

  #createCrowd(steps: readonly NamedStep[]): Crowd {
    const sizeOf = ([name]: NamedStep): number => WORKLOADS[name]!.crowdSize ?? DEFAULT_CROWD_SIZE;
    return {
      steps: steps.flatMap((step) => Array.from({ length: sizeOf(step) }, () => step)),
      mayCall: () => this.quota.allowsCrowd,
    };
  }

  async #prepareWorkloads(): Promise<void> {
    const watcher = this.#connect();
    this.#cluster!.clients.push(watcher);
    for (const workload of this.workloads) await workload.prepare?.(watcher);
    if (this.mover === "planner") return;
    const move = createMoveTarget(this.#run, this.#cluster!, this.ghost);
    for (const workload of this.workloads) await workload.stageMoves?.(watcher, move);
  }

  readonly #connect: VirtualCluster["connect"] = (options) => {
    const client = this.#cluster!.connect(options);
    this.#clients.push(client);
    return client;
  };

  /** The ghost learns what a group owns from its first batch. */
  async #useUnusedGroups(cluster: VirtualCluster, ghost: GroupGhost): Promise<void> {
    const known = [MAIN_GROUP, ...ghost.groups];
    const unused = cluster.groups.filter(({ id }) => !known.includes(id));
    if (ghost.groups.length === 0 || unused.length === 0) return;
    const client = cluster.connect();
    const nothing = rangesCommands.encode({ kind: "resume", id: "none" });
    for (const { id } of unused)
      await attempt(() => routerOf(client.client).callerOf(id).call(RANGES_ADDRESS, nothing, { timeoutMs: 2_000 }));
    await client.close();
  }

  /** The wire protocol lets a client route by the map alone, without following forwards, so the root table must be right. */
  async #checkCatalog(client: VirtualClient): Promise<void> {
    const read = () => client.machine(catalogMachine).read(null, PATIENT);
    await eventually(this.#run.world, "V4", async () => {
      const { moves } = rangesOf(await read());
      return moves.length === 0 ? "" : `the catalog has the moves ${JSON.stringify(moves)}`;
    });
    // Staged moves bypass the catalog, and the controller keeps its tables only once a move was ordered there.
    if (rangesOf(await read()).changedAt === 0) return;
    const rooms = this.targets.filter(({ machine }) => machine !== KEYSPACE_MACHINE);
    await eventually(this.#run.world, "R1", async () => {
      const map = mapOfCatalog(await read(), 1)!;
      const wrong = rooms.find((room) => {
        const hint = hintsOfMap(map, room.machine).find((each) => hasKey(each, room.key));
        return hint?.group !== this.ghost.findOwner(room)?.group;
      });
      return wrong === undefined ? "" : `the root table does not name the owner of ${JSON.stringify(wrong)}`;
    });
  }
}
