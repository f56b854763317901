/**
 * The phases of one run:
 * 1. The nodes and the databases start, and `begin` runs.
 * 2. Clients and processes run under faults, until the load ends.
 * 3. All faults end, and all clients and processes return. An entry may stay at its top level.
 * 4. `settleSeconds` pass, and effects are delivered.
 * 5. The invariants run.
 */
import type { RunPlan } from "../faults/run-plan.ts";
import { Draws } from "../story/draws.ts";
import { eventually, STUCK_MS } from "../../world/facts/patience.ts";
import type { FaultedRun } from "../../faults/faulted-run.ts";
import { findDatabases } from "../databases/database.ts";
import { Habits } from "../faults/habits.ts";
import { HostAim } from "../faults/host-aim.ts";
import { AimedHits } from "../faults/aimed-hits.ts";
import { AFTERMATH_MS, Load } from "../faults/load.ts";
import { drawMix, type Mix } from "../faults/mix.ts";
import { Roles } from "../faults/roles.ts";
import { Drawn, Replayed } from "../faults/source.ts";
import { DueTimes } from "../faults/due-times.ts";
import { Leaks } from "../clients/leaks.ts";
import { Lives } from "./lives.ts";
import { Nodes } from "./nodes.ts";
import type { AnyOptions, ApplicationRun } from "../options.ts";
import { HostFiles } from "../clients/host-files.ts";
import { ShortHistory } from "../faults/short-history.ts";
import { StepWaits } from "../faults/step-waits.ts";
import { Story } from "../story/story.ts";
import type { ClientStage } from "../clients/stage.ts";
import { Ttls } from "../faults/ttls.ts";
import { UserClient } from "../clients/user-client.ts";
import { TcpNetwork } from "../tcp/network.ts";

/** After the load, the top level of an entry counts as endless once it has run for this long. */
const TOP_LEVEL_MS = { usual: 10_000, patient: STUCK_MS };

export class Application {
  readonly story: Story;
  readonly draws: Draws;
  readonly nodes: Nodes;
  readonly lives: Lives;
  readonly leaks: Leaks;
  readonly ttls: Ttls;
  readonly load: Load;
  readonly hits: AimedHits;
  lastInvariant = -1;
  hasUnfinishedEntry = false;
  readonly #topLevelMs: number;
  readonly #run: FaultedRun;
  readonly #options: AnyOptions;
  readonly #stage: ClientStage;

  constructor(
    run: FaultedRun,
    options: AnyOptions,
    replay: ApplicationRun,
    plan: RunPlan,
    mix: Mix = drawMix(plan.seed, plan.names),
  ) {
    const { world, ledger } = run;
    this.#run = run;
    this.#topLevelMs = replay.awaitsEntries === true ? TOP_LEVEL_MS.patient : TOP_LEVEL_MS.usual;
    this.#options = options;
    const load = new Load(plan, world.time);
    const hits = new AimedHits(plan, load);
    const habits = new Habits(plan.lifetimeMs);
    const hostAim = new HostAim(plan.seed, mix, new Roles(options.processes ?? {}, [...findDatabases(options).keys()]));
    this.load = load;
    this.hits = hits;
    this.story = new Story(world, ledger);
    this.draws = new Draws(replay.draws);
    const dueTimes = new DueTimes(() => this.#stage);
    this.nodes = new Nodes(run, options, plan, this.story, (id, dateMs) => dueTimes.noteDate(id, dateMs));
    this.leaks = new Leaks(this.story);
    this.ttls = new Ttls(world.time);
    this.#stage = {
      run,
      plan,
      ledger,
      load,
      hits,
      habits,
      source:
        plan.replayed === null
          ? new Drawn({ plan, load, hits, habits }, hostAim, world.time)
          : new Replayed(plan.replayed),
      cluster: this.nodes.cluster,
      story: this.story,
      draws: this.draws,
      machines: this.nodes.cluster.shownMachines,
      keptCalls: replay.calls === null ? null : new Set(replay.calls),
      keepsRequest: findDatabases(options).size === 0 ? null : (id) => replay.requests?.includes(id) ?? true,
      tcp: new TcpNetwork(Object.keys(options.processes ?? {}), () => this.lives.hosts),
      findHostFaults: () => this.lives.hosts.faults,
      files: new HostFiles(options, mix, () => this.#stage),
      leaks: this.leaks,
      ttls: this.ttls,
      dueTimes,
      nextNodes: new Map(),
      waits: new StepWaits(),
      history: new ShortHistory(this.nodes.cluster, this.story, plan.hasShortHistory),
      isLoaded: () => world.nowMs < load.endMs,
    };
    this.lives = new Lives(this.#stage, options, hostAim);
  }

  async run(): Promise<void> {
    const { begin, invariants = [], settleSeconds = 5 } = this.#options;
    const first = await this.nodes.start(() => new UserClient(this.#stage, "begin", 0, null));
    this.lives.startDatabases();
    await first.perform((...values) => begin?.(...values));
    this.#stage.files.checkSharedFolders();
    this.#stage.files.copyInitialFiles();
    await this.#runLoad();
    await this.nodes.upgrade?.awaitActivation(this.nodes.cluster);
    await this.#run.world.sleep(1000 * settleSeconds);
    await this.nodes.awaitEffects();
    this.nodes.judgeReplicas();
    this.#run.ledger.assertCalm();
    for (const invariant of invariants) {
      this.lastInvariant += 1;
      const judge = new UserClient(this.#stage, `invariant ${this.lastInvariant + 1}`, 0, null);
      const witness = await this.#stage.history.judge(() => judge.perform(invariant));
      if (witness !== null && witness !== undefined) this.#run.fail("U1", describeWitness(witness));
    }
    // An unhandled rejection of the last invariant comes to light before the next step.
    await this.#run.world.sleep(0);
  }

  /** Runs the clients and processes under faults, and waits until both have ended. */
  async #runLoad(): Promise<void> {
    const { processes } = this.#options;
    const { seconds, loadMs } = this.#stage.plan;
    const { world, ledger } = this.#run;
    const { lives, nodes, load } = this;
    load.begin();
    lives.start();
    this.#stage.dueTimes.start();
    this.#announceEnd();
    await nodes.disturb(Math.min(1000 * seconds, loadMs), 1000 * seconds);
    // A process serves on after it has returned.
    while (this.#stage.isLoaded() && (processes !== undefined || lives.running.size > 0)) await world.sleep(100);
    await nodes.awaitRecovery();
    const endlessAtMs = world.nowMs + this.#topLevelMs;
    await eventually(world, "K1", () => lives.findStuck(world.nowMs < endlessAtMs ? Infinity : TOP_LEVEL_MS.usual));
    this.hasUnfinishedEntry = lives.running.size > 0;
    load.close();
    await world.until(() => !ledger.hasActiveFaults);
    await nodes.awaitRecovery();
  }

  /** Long faults move the end of the load while this waits for it, but never to less than `AFTERMATH_MS` from now. */
  #announceEnd(): void {
    const { time } = this.#run.world;
    const nextMs = Math.min(this.load.endMs, time.nowMs + AFTERMATH_MS);
    if (this.#stage.isLoaded()) time.at(nextMs, () => this.#announceEnd());
    else for (const life of this.lives.all) life.endLoad();
  }
}

function describeWitness(witness: unknown): string {
  if (typeof witness !== "boolean") return String(witness);
  return `an invariant has returned ${witness}. Return null if it holds, and otherwise a text that describes the violation`;
}
