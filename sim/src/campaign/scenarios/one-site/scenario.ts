import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import { COLD_EVENTS } from "../mix/cold-groups.ts";
import { GroupGhost } from "../mix/group-ghost.ts";
import { FAULT_SECONDS } from "../mix/load-quota.ts";
import { Mix, MIX_STEPS } from "../mix/mix.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { Lists } from "../workloads/lists.ts";
import { contend, outlastCalls } from "./contention.ts";
import { copyDisks, type Disks, type Saved, saveDisks, startCopy, tryBackup, withSurvivors } from "./copies.ts";
import {
  arriveTooLate,
  cutDuringMove,
  hideCommits,
  interruptRepair,
  saveWithSilentNode,
  staggerBackups,
  stopBeforeResolve,
} from "./rare-orders.ts";

/** What a run restores. The first ones are made under load, and the others need the workload `lists`. */
const LOAD_COPIES = ["backup", "backup", "disks", "cut logs", "partial backup", "none"] as const;
const STAGED_COPIES = [
  "slow backups",
  "slow backups",
  "slow backups",
  "cut move",
  "cut commit",
  "silent node",
] as const;

/**
 * Workloads run in one site while ranges move, in rounds of faults and healing. Backups are saved, and restored after the
 * final checks.
 */
export const oneSite: Scenario = {
  name: "one-site",
  steps: [...MIX_STEPS, ...STEPS_BY_PROTOCOL.backups],
  events: [
    ...["split", "merge", "add"].map((kind) => `operator's ${kind} ended`),
    "hot key shared",
    "repair interrupted",
    "copy verified",
    "logs cut at known states",
    "partial backup saved",
    ...COLD_EVENTS,
  ],
  run: (run) => new OneSiteRun(run).complete(),
};

class OneSiteRun {
  readonly #run: ScenarioRun;
  readonly #mix: Mix;
  readonly #cluster: VirtualCluster;
  readonly #copies: (typeof LOAD_COPIES | typeof STAGED_COPIES)[number];
  readonly #saved: Saved[] = [];
  readonly #partial: Saved[] = [];
  readonly #moments: Disks[] = [];

  constructor(run: ScenarioRun) {
    const random = run.random("features");
    this.#run = run;
    this.#mix = new Mix(run, ["operator", "operator", "planner", "drivers", "drivers", "drivers", "none"]);
    this.#copies = random.pick([...LOAD_COPIES, ...(run.plan.workloads.includes("lists") ? STAGED_COPIES : [])]);
    this.#cluster = run.createCluster({
      ...this.#mix.optionsWith(),
      nodes: random.pick([3, 3, 3, 3, 3, 3, 4, 5]),
      groups: random.pick([2, 3, 3]),
      // A long run has a larger state. It takes about as many snapshots as a short one.
      limits: { checkpointEntries: random.pick([this.#mix.quota.isLarge ? 100 : 20, 1000]) },
      repairAfterMs: 3_000,
    });
    // A copy of a damaged disk could not be restored whole.
    if (this.#copies !== "disks" && this.#copies !== "cut logs") this.#cluster.dataLossGuard.lossesMax = 1;
    this.#mix.attach(this.#cluster);
  }

  async complete(): Promise<void> {
    const [run, mix] = [this.#run, this.#mix];
    const cluster = await this.#cluster.start();
    await mix.prepare();
    await this.#runFirstRound();
    await mix.settle();
    for (let ms = 2 * mix.loadMs; ms <= FAULT_SECONDS * 1000 && mix.quota.allowsRound; ms += mix.loadMs) {
      await this.#runRound();
      await mix.settle();
    }
    const lists = mix.workloads.find((workload) => workload instanceof Lists);
    if (lists !== undefined) await this.#stageRareOrder(lists);
    await mix.verify();
    // Without claims, callers just compete.
    if (!run.hasLow("transactions.")) await this.#contend();
    if (this.#moments.length > 0)
      this.#saved.push(await saveDisks(run, cluster, mix.ghost, this.#moments, mix.machines));
    for (const each of this.#partial) {
      this.#saved.push(await withSurvivors(cluster, each, mix.machines));
      run.hit("partial backup saved");
    }
    for (const node of cluster.nodes) node.kill();
    for (const [index, each] of this.#saved.entries()) await this.#verifyCopy(`copy${index}`, each);
  }

  async #runRound(): Promise<void> {
    const mix = this.#mix;
    const faults = { ms: mix.loadMs, clusters: [this.#cluster], workload: mix.strikes };
    await Promise.all([mix.load(), this.#run.disturb(faults)]);
  }

  /** This round also makes the copies. */
  async #runFirstRound(): Promise<void> {
    const [run, mix, cluster] = [this.#run, this.#mix, this.#cluster];
    const random = run.random("load");
    const momentCount = this.#copies === "disks" ? 1 : this.#copies === "cut logs" ? 3 : 0;
    const copyAtResolve = (): void =>
      cluster.stepTraps.beforeNext("resolve", () => this.#moments.push(copyDisks(cluster)));
    for (let count = 0; count < momentCount; count++) run.world.time.after(random.below(mix.loadMs), copyAtResolve);
    const backUp = async (): Promise<void> => {
      await run.world.sleep(random.below(mix.loadMs));
      this.#saved.push(...(await tryBackup(cluster, random.pick([null, 1 + random.below(cluster.groups.length)]))));
    };
    const backUpPartly = async (): Promise<void> => {
      const draw = run.random("partial backup");
      await run.world.sleep(draw.below(mix.loadMs));
      this.#partial.push(
        ...(await tryBackup(cluster, null, FIRST_KEYED_GROUP + draw.below(cluster.groups.length - 1))),
      );
    };
    await Promise.all([
      this.#runRound(),
      this.#copies === "backup" && backUp(),
      this.#copies === "partial backup" && backUpPartly(),
    ]);
  }

  async #contend(): Promise<void> {
    const [run, mix, cluster] = [this.#run, this.#mix, this.#cluster];
    if (mix.mover !== "planner" && run.random("hot").below(6) === 0) await contend(run, cluster, mix.ghost);
    // Starvation shows only with the default limits.
    else if (run.world.hasDefaultLimits || run.random("calls").below(3) === 0) await outlastCalls(run, cluster);
  }

  async #stageRareOrder(lists: Lists): Promise<void> {
    const run = this.#run;
    const parts = { cluster: this.#cluster, ghost: this.#mix.ghost, lists };
    await (run.random("late").below(2) === 0 ? arriveTooLate : hideCommits)(run, parts);
    if (this.#copies === "slow backups") this.#saved.push(...(await staggerBackups(run, parts)));
    else if (this.#copies === "silent node") this.#saved.push(...(await saveWithSilentNode(run, parts)));
    else if (this.#copies === "cut move") this.#moments.push(...(await cutDuringMove(run, parts)));
    else if (this.#copies === "cut commit") this.#moments.push(...(await stopBeforeResolve(run, parts)));
  }

  async #verifyCopy(name: string, saved: Saved): Promise<void> {
    const [run, mix] = [this.#run, this.#mix];
    const ghost = new GroupGhost(run);
    const copy = await startCopy(run, saved, { ...mix.optionsWith(), cluster: name }, [
      ghost,
      mix.handovers!.observeCopy(),
    ]);
    if (run.random(name).below(3) === 0) interruptRepair(run, copy);
    const reader = copy.connect();
    for (const workload of mix.workloads) await workload.verifyCopy?.(reader, saved, copy);
    await mix.settle(copy, ghost);
    reader.process.end();
    copy.node(1).kill();
    run.hit("copy verified");
  }
}
