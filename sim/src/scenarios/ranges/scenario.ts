import { catalogMachine, mapOfCatalog, rangesOf } from "@quorate/catalog";
import type { MachineDefinition, Shape } from "@quorate/machine";
import { hasKey, hintsOfMap, KEYSPACE_MACHINE } from "@quorate/ranges";
import type { ClusterOptions, VirtualCluster } from "../../virtual/virtual-cluster.ts";
import type { VirtualClient } from "../../virtual/virtual-world.ts";
import { clientFaults, nodeFaults } from "../faults.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { contend, outlastCalls } from "./contention.ts";
import { copyDisks, type Disks, type Saved, saveDisks, startCopy, tryBackup } from "./copies.ts";
import { COUNTED_STEPS, GroupGhost } from "./group-ghost.ts";
import { Load } from "./load.ts";
import { createMoveTarget, driveMoves, operate } from "./operator.ts";
import {
  arriveTooLate,
  cutDuringMove,
  hideCommit,
  interruptRepair,
  saveWithSilentNode,
  staggerBackups,
  stopBeforeResolve,
} from "./rare-orders.ts";
import { StepFaults } from "./step-faults.ts";
import { eventually, PATIENT, type Workload } from "./workload.ts";
import { createBallast } from "./workloads/ballast.ts";
import { accounts, createBank } from "./workloads/bank.ts";
import { lists } from "./workloads/cells.ts";
import { Lists } from "./workloads/lists.ts";
import { createSeats } from "./workloads/seats.ts";
import { createTickets } from "./workloads/tickets.ts";
import { alarms, Timers } from "./workloads/timers.ts";
import { createVisits, visited } from "./workloads/visits.ts";

/** The seed picks one. A short run finds more per second of CPU time. */
const LOADS_MS = [800, 800, 800, 800, 800, 1_200, 1_200, 3_000];
/** What a run restores. The first three are made under load. */
const COPIES = [
  "backup",
  "disks",
  "cut logs",
  "slow backups",
  "cut move",
  "cut commit",
  "silent node",
  "none",
] as const;
const CLEAN_UP_MS = 10_000;
const RANGE_LIMITS = { rangeRoundMs: 500, moveRetryMs: 2_000 };
const TINY_LIMITS = { splitBytes: 1_500, mergeBytes: 500, mergeAfterMs: 500, mergeCommandsPerSecond: 1_000 };

/** Each run has the lists, and one of these. */
const EXTRAS: readonly (readonly [
  create: (run: ScenarioRun, cluster: VirtualCluster, stepFaults: StepFaults) => Workload,
  machines: readonly unknown[],
])[] = [
  [createBank, [accounts]],
  [createSeats, []],
  [(run, _, stepFaults) => new Timers(run, stepFaults), [alarms]],
  [createVisits, visited],
  [createTickets, []],
];

/** Transactions, scans, watches and backups run while ranges move. */
export const ranges: Scenario = {
  name: "ranges",
  invariants: {
    R1: "At most one group serves a key. After healing, exactly one does, and the root table names it.",
    R2: "Calls, reads, transactions and the keys of scans are strictly serializable.",
    R3: "The revision of a key and the clock of a room never go back. Timers and TTLs fire, and never early.",
    R4: "Scans and watches miss and repeat nothing.",
    R5: "`sessionEnded` runs once per room and session. No room sees one number for two sessions.",
    R6: "Under constant load on one key, a call, a transaction and a move of this key end. Callers of one key take turns.",
    R7: "While each group has a majority, a backup succeeds, and does not wait for a silent node.",
    V2: "A request takes effect at most once in all groups, and its reported outcome is true.",
    V3: "The reads and conditions of a transaction hold at its commit.",
    V4: "Ten seconds after healing, no intent, outcome, claim, upload, pause or ordered move is left.",
    V5: "A restored cluster has the newest surviving copy of each key and, if no entries were lost, whole transactions.",
  },
  events: [
    ...COUNTED_STEPS.map((kind) => `${kind} applied`),
    ...["split", "merge", "add"].map((kind) => `operator's ${kind} ended`),
    "atomic committed",
    "transact committed",
    "otherwise committed",
    "range read by a commit",
    "unknown outcome",
    "scan completed",
    "watch resumed",
    "key expired",
    "session ended by a move",
    "hot key shared",
    "turns taken",
    "repair interrupted",
    "copy verified",
    "logs cut at known states",
  ],
  run: (run) => new RangesRun(run).complete(),
};

class RangesRun {
  readonly #run: ScenarioRun;
  readonly #ghost: GroupGhost;
  readonly #stepFaults = new StepFaults();
  readonly #machines: readonly MachineDefinition<Shape>[];
  readonly #cluster: VirtualCluster;
  readonly #lists: Lists;
  readonly #workloads: readonly Workload[];
  readonly #mover: "operator" | "planner" | "drivers" | "none";
  readonly #copies: (typeof COPIES)[number];
  #loadEndMs = 0;

  constructor(run: ScenarioRun) {
    const random = run.random("features");
    const [createExtra, extraMachines] = random.pick(EXTRAS);
    this.#run = run;
    this.#ghost = new GroupGhost(run);
    this.#machines = [lists, ...extraMachines] as MachineDefinition<Shape>[];
    this.#mover = random.pick(["operator", "operator", "planner", "drivers", "drivers", "drivers", "none"] as const);
    this.#copies = random.pick(COPIES);
    const hasBusyNode = random.below(2) === 0;
    const planner = this.#mover === "planner" ? { ...TINY_LIMITS, splitAfterMs: 600 } : {};
    this.#cluster = run.createCluster({
      ...this.#optionsFor(this.#ghost),
      nodes: random.pick([3, 3, 3, 3, 3, 3, 4, 5]),
      groups: random.pick([2, 3, 3]),
      limits: { checkpointEntries: random.pick([30, 1000]) },
      rangeLimits: { ...RANGE_LIMITS, ...planner },
      perNode: (process) => ({
        busyMs: () => (hasBusyNode && process.id === 1 ? Math.min(run.world.nowMs, this.#loadEndMs) : 0),
        hooks: this.#stepFaults.hooksOf(process),
      }),
    });
    const ballast = random.below(6) === 0 ? [createBallast(run)] : [];
    this.#lists = new Lists(run);
    this.#workloads = [this.#lists, createExtra(run, this.#cluster, this.#stepFaults), ...ballast];
  }

  async complete(): Promise<void> {
    const run = this.#run;
    const cluster = await this.#cluster.start();
    const watcher = cluster.connect();
    for (const workload of this.#workloads) await workload.prepare?.(watcher);
    if (this.#mover !== "planner") {
      const move = createMoveTarget(run, cluster, this.#ghost);
      for (const workload of this.#workloads) await workload.stageMoves?.(watcher, move);
    }
    const moments: Disks[] = [];
    const saved = await this.#runLoad(watcher, moments);
    await this.#settle(this.#ghost);
    const parts = { cluster, ghost: this.#ghost, stepFaults: this.#stepFaults, lists: this.#lists };
    if (this.#copies === "slow backups") saved.push(...(await staggerBackups(run, parts)));
    else if (this.#copies === "silent node") saved.push(...(await saveWithSilentNode(run, parts)));
    else if (this.#copies === "cut move") moments.push(...(await cutDuringMove(run, parts)));
    else if (this.#copies === "cut commit") moments.push(...(await stopBeforeResolve(run, parts)));
    else if (run.random("late").below(3) > 0) await arriveTooLate(run, parts);
    else await hideCommit(run, parts);
    await this.#settle(this.#ghost);
    const reader = cluster.connect();
    for (const workload of this.#workloads) await workload.verify(reader);
    if (this.#mover === "operator") await this.#checkCatalog(reader);
    if (this.#mover !== "planner" && run.random("hot").below(8) === 0) await contend(run, cluster, this.#ghost);
    else if (run.random("calls").below(4) === 0) await outlastCalls(run, cluster);
    if (moments.length > 0) saved.push(await saveDisks(run, cluster, this.#ghost, moments, this.#machines));
    for (const { process } of [watcher, reader]) process.end();
    for (const node of cluster.nodes) node.kill();
    for (const [index, each] of saved.entries()) await this.#verifyCopy(`copy${index}`, each);
  }

  /** Returns the backups, and adds copies of the disks to `moments`. */
  async #runLoad(watcher: VirtualClient, moments: Disks[]): Promise<Saved[]> {
    const run = this.#run;
    const cluster = this.#cluster;
    const random = run.random("load");
    const loadMs = random.pick(LOADS_MS);
    const endMs = (this.#loadEndMs = run.world.nowMs + loadMs);
    const load = new Load(run, cluster, [this.#lists, ...this.#workloads], endMs);
    const moves = { ghost: this.#ghost, targets: this.#workloads.flatMap(({ targets }) => targets), endMs };
    const momentCount = this.#copies === "disks" ? 1 : this.#copies === "cut logs" ? 3 : 0;
    const copyAtResolve = (): void => this.#stepFaults.beforeNext("resolve", () => moments.push(copyDisks(cluster)));
    for (let count = 0; count < momentCount; count++) run.world.time.after(random.below(loadMs), copyAtResolve);
    const general = { ...nodeFaults(cluster.nodes), ...clientFaults(load.clients), ...load.strikes };
    const faults = { ...general, "watcher-cut": clientFaults([watcher])["client-cut"]! };
    const aimed = this.#stepFaults.strikes(cluster.nodes, load.clients);
    const disturb = async (): Promise<void> => {
      await Promise.all([
        run.disturb({ ms: loadMs, faults: aimed, gapMs: random.pick([150, 300]) }),
        random.below(2) === 0 && run.disturb({ ms: loadMs, faults, gapMs: random.pick([300, 600]) }),
      ]);
      await this.#stepFaults.heal(run);
      await load.end();
    };
    const [saved] = await Promise.all([
      this.#copies === "backup" ? run.world.sleep(random.below(loadMs)).then(() => tryBackup(cluster, null)) : [],
      this.#mover === "operator" && operate(run, cluster, moves),
      this.#mover === "drivers" && driveMoves(run, cluster, moves),
      disturb(),
    ]);
    return saved;
  }

  async #settle(ghost: GroupGhost): Promise<void> {
    const machines = [KEYSPACE_MACHINE, ...this.#machines.map(({ name }) => name)];
    await eventually(this.#run, "V4", CLEAN_UP_MS, () => ghost.describeLeftovers());
    await eventually(this.#run, "R1", CLEAN_UP_MS, () => ghost.describeGap(machines));
  }

  /** Clients of older releases follow no forwards, so they need the root table. */
  async #checkCatalog(client: VirtualClient): Promise<void> {
    const read = () => client.machine(catalogMachine).read(null, PATIENT);
    await eventually(this.#run, "V4", CLEAN_UP_MS, async () => {
      const { moves } = rangesOf(await read());
      return moves.length === 0 ? "" : `the catalog has the moves ${JSON.stringify(moves)}`;
    });
    // Staged moves bypass the catalog, and the controller keeps its tables only once a move was ordered there.
    if (rangesOf(await read()).changedAt === 0) return;
    const rooms = this.#workloads
      .flatMap(({ targets }) => targets)
      .filter(({ machine }) => machine !== KEYSPACE_MACHINE);
    await eventually(this.#run, "R1", CLEAN_UP_MS, async () => {
      const map = mapOfCatalog(await read(), 1)!;
      const wrong = rooms.find((room) => {
        const hint = hintsOfMap(map, room.machine).find((each) => hasKey(each, room.key));
        return hint?.group !== this.#ghost.findOwner(room)?.group;
      });
      return wrong === undefined ? "" : `the root table does not name the owner of ${JSON.stringify(wrong)}`;
    });
  }

  async #verifyCopy(name: string, saved: Saved): Promise<void> {
    const ghost = new GroupGhost(this.#run);
    const options = { ...this.#optionsFor(ghost), cluster: name, rangeLimits: RANGE_LIMITS };
    const copy = await startCopy(this.#run, saved, {
      ...options,
      perNode: (process) => ({ hooks: this.#stepFaults.hooksOf(process) }),
    });
    if (this.#run.random(name).below(3) === 0) interruptRepair(this.#run, copy, this.#stepFaults);
    const reader = copy.connect();
    for (const workload of this.#workloads) await workload.verifyCopy?.(reader, saved);
    await this.#stepFaults.heal(this.#run);
    await this.#settle(ghost);
    reader.process.end();
    copy.node(1).kill();
    this.#run.hit("copy verified");
  }

  #optionsFor({ beforeOpen }: GroupGhost): ClusterOptions {
    return {
      machines: this.#machines,
      hooks: {
        beforeOpen,
        onMachineFault: (group, { machine, during, error }) =>
          this.#run.fail("X1", `${machine} in group ${group} fails during ${during}: ${String(error)}`),
      },
    };
  }
}
