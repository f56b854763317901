import { NO_BYTES } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { listEffects, nameEnds, type NodeHooks, RangeOperator } from "@quorate/cluster";
import { type Composite, type MachineDefinition, type MachineFault, machineNameOf, type Shape } from "@quorate/machine";
import { ALL_KEYS, MAIN_GROUP } from "@quorate/ranges";
import { type Draw, Draws } from "../clients/draws.ts";
import type { RunConfig } from "../facts/config.ts";
import type { Fault, FaultKind } from "../facts/fault.ts";
import { IgnoringObserver } from "../facts/observer.ts";
import { keepFaults, scheduleOf } from "../faults/schedule.ts";
import { configOf } from "../faults/swarm.ts";
import { describeMachineFault } from "../ghost/describe-fault.ts";
import { ObservedComposite } from "../ghost/observed-composite.ts";
import { Random } from "../scenarios/random.ts";
import { awaitRecovery } from "../scenarios/recovery.ts";
import { runScenario, type ScenarioRun, type Strike } from "../scenarios/scenario.ts";
import { eventually, type Problem } from "../facts/patience.ts";
import type { RunResult } from "../world/run-result.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import { CLIENT_ADDRESS_BASE, type VirtualClient } from "../world/virtual-world.ts";
import { AFTERMATH_MS, Aim } from "./aim.ts";
import { Deploys } from "./deploys.ts";
import {
  type AimedFault,
  type AnyOptions,
  APPLICATION_FAULTS,
  type ApplicationFault,
  type ApplicationRun,
} from "./options.ts";
import { withVirtualPlatform } from "./platform/platform.ts";
import { RollingUpgrade } from "./rolling-upgrade.ts";
import type { StoryRecorder } from "./story-recorder.ts";
import { COUNTED, Story, type StoryEvent } from "./story.ts";
import { type ClientStage, StepCounter, UserClient } from "./user-client.ts";

/** The part of the load in which the nodes are upgraded. The rest meets the new versions. */
const UPGRADE_FRACTION = 0.5;
const LOAD_SECONDS = 4;
const RESTART_MS = 1;

/** The faults whose names differ from their kinds. */
const KINDS: Partial<Record<ApplicationFault, FaultKind>> = { "client-kill": "client-death", move: "workload" };

/** These are only ever aimed at a step of a client. */
const UNSCHEDULED: readonly ApplicationFault[] = ["lost-reply", "lost-request", "time-jump"];

export interface RunOutcome extends Omit<RunResult, "calls"> {
  /** Repeats this run, and lists exactly the faults that have struck. */
  readonly replay: ApplicationRun & {
    readonly faults: readonly number[];
    readonly aimed: readonly AimedFault[];
    readonly loadMs: number;
  };
  readonly story: Pick<Story, "events" | "counts" | "sentCalls">;
  /** When each aimed fault has struck, from the start of the load. */
  readonly aimedAtMs: readonly number[];
  readonly draws: readonly Draw[];
  readonly warnings: readonly string[];
  readonly config: RunConfig;
  readonly schedule: readonly Fault[];
  /** The index of the application's invariant that ran last; −1 if the run ended before them. */
  readonly lastInvariant: number;
}

export interface RunExtras {
  readonly recorder?: StoryRecorder;
  /** The run ends without a verdict at this virtual time. */
  readonly limitMs?: number;
}

export async function runApplication(
  options: AnyOptions,
  replay: ApplicationRun,
  extras: RunExtras = {},
): Promise<RunOutcome> {
  const { faults: names = APPLICATION_FAULTS, seconds = LOAD_SECONDS } = options;
  const { seed, faults, nodes = options.nodes ?? 3 } = replay;
  const aim = new Aim(replay, options.faults);
  const random = new Random(seed, "faults");
  const kinds = random
    .some(names.filter((name) => !UNSCHEDULED.includes(name)))
    .map((name) => KINDS[name] ?? (name as FaultKind));
  const drawn =
    aim.hasSchedule || faults !== null ? scheduleOf(seed, kinds, seconds, random.pick([250, 500, 1000])) : [];
  const numbers = drawn.map((_, index) => index + 1).filter((number) => faults?.includes(number) ?? true);
  const schedule = keepFaults(drawn, numbers);
  const config = {
    ...configOf(seed, { seconds: 1, nodes: 3, without: [], plant: "none" }),
    nodes,
    kinds,
    valueBytes: 0,
    wire: true,
  };
  const plan = { scenario: "application", workloads: [], turn: seed };
  let application!: Application;
  const run = (scenarioRun: ScenarioRun): Promise<void> => {
    application = new Application(scenarioRun, options, replay, aim);
    extras.recorder?.follow(application.story, application.clients);
    return Promise.race([
      application.run(),
      ...(extras.limitMs === undefined ? [] : [scenarioRun.world.sleep(extras.limitMs)]),
    ]);
  };
  const observers = extras.recorder === undefined ? [] : [extras.recorder];
  const result = await withVirtualPlatform(() => runScenario({ run }, { ...config, plan }, seed, schedule, observers));
  const { story, draws, upgrade, deploys, lastInvariant, loadMs } = application;
  const lines = [...result.faultLines!.values(), ...(upgrade?.lines ?? []), ...(deploys?.lines ?? [])];
  const events = [...lines.map(eventOfFaultLine), ...story.events].sort((one, other) => one.atMs - other.atMs);
  return {
    ...result,
    replay: {
      ...replay,
      faults: [...result.faultLines!.keys()].map((index) => numbers[index]!),
      aimed: [...aim.struck.keys()],
      loadMs,
    },
    story: { events, counts: story.counts, sentCalls: story.sentCalls },
    aimedAtMs: [...aim.struck.values()].map((atMs) => Math.ceil(atMs - application.loadBeganMs)),
    draws: draws.all,
    warnings: deploys?.warnings ?? [],
    config,
    schedule,
    lastInvariant,
  };
}

/** Such a line begins with its time in seconds. */
function eventOfFaultLine(line: string): StoryEvent {
  return {
    kind: "fault",
    atMs: 1000 * Number.parseFloat(line),
    who: "",
    what: line.slice(line.indexOf(": ") + 2),
    line: "",
  };
}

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
function machineJudges(run: ScenarioRun, machines: readonly MachineDefinition<Shape>[]): Partial<NodeHooks> {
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
      if (code === "DIVERGED") run.fail("D5", message);
    },
  };
}

class Application {
  readonly story: Story;
  readonly draws: Draws;
  readonly upgrade: RollingUpgrade | null;
  readonly deploys: Deploys | null;
  /** All lives of the user's clients. */
  readonly clients: VirtualClient[] = [];
  lastInvariant = -1;
  loadBeganMs: number = -Infinity;
  readonly #run: ScenarioRun;
  readonly #options: AnyOptions;
  readonly #cluster: VirtualCluster;
  readonly #stage: ClientStage;
  readonly #keyedNames: readonly string[];
  readonly #running = new Set<VirtualClient>();
  readonly #plannedLoadMs: number;

  constructor(run: ScenarioRun, options: AnyOptions, replay: ApplicationRun, aim: Aim) {
    const { app, deploys = [], next, seconds = LOAD_SECONDS } = options;
    const { world } = run;
    const { nodes } = run.config;
    this.deploys = app === undefined ? null : new Deploys(run, [app, ...deploys]);
    const ofApp = this.deploys?.machines ?? [];
    const machines = [...(options.machines ?? []), ...ofApp];
    const shownMachines = next ?? machines;
    this.#run = run;
    this.#options = options;
    this.#plannedLoadMs = replay.loadMs ?? 1000 * seconds;
    this.story = new Story(world);
    this.draws = new Draws(replay.draws);
    this.upgrade = next === undefined ? null : new RollingUpgrade(run, [...next, ...ofApp]);
    this.#keyedNames = machines.filter(({ positions }) => positions !== undefined).map(({ name }) => name);
    this.#cluster = run.createCluster({
      nodes,
      machines,
      perNode: ({ id }) => this.upgrade?.optionsOf(id) ?? {},
      // Most turns are those of idle ticks, so a run has fewer of them than production.
      limits: { checkpointEntries: aim.restartsNodes ? 12 : 1000, tickMs: 30 },
      hooks: machineJudges(run, next ?? options.machines ?? []),
      repairAfterMs: 3_000,
      // Only machines of the user can make replicas differ.
      setup: { isChecked: machines.length > ofApp.length, shownMachines },
    });
    this.#cluster.dataLossGuard.lossesMax = 1;
    this.#cluster.observe(new Counter(this.story));
    this.#stage = {
      run,
      aim,
      cluster: this.#cluster,
      story: this.story,
      draws: this.draws,
      machines: shownMachines,
      keptCalls: replay.calls === null ? null : new Set(replay.calls),
      activeFaults: 0,
      isLoaded: () => world.nowMs < this.loadBeganMs + this.loadMs,
      mayDrawFaults: () => world.nowMs < this.loadBeganMs + this.#plannedLoadMs + aim.busyMs,
    };
  }

  /** The load outlasts each long fault, so that the other clients take over. */
  get loadMs(): number {
    const { busyMs } = this.#stage.aim;
    return this.#plannedLoadMs + (busyMs === 0 ? 0 : busyMs + AFTERMATH_MS);
  }

  async run(): Promise<void> {
    const { begin, invariants = [], settleSeconds = 5 } = this.#options;
    await this.#cluster.start();
    const first = new UserClient(this.#stage, "begin", 0, null);
    for (const name of this.#keyedNames) await first.machine.client.groups.locate(name, "a");
    await this.deploys?.deploy(this.#cluster, 0);
    await first.perform((...values) => begin?.(...values));
    await this.#load();
    await this.upgrade?.awaitActivation(this.#cluster);
    await this.#run.world.sleep(1000 * settleSeconds);
    await this.#awaitEffects();
    this.#judgeReplicas();
    for (const invariant of invariants) {
      this.lastInvariant += 1;
      const witness = await new UserClient(this.#stage, `invariant ${this.lastInvariant + 1}`, 0, null).perform(
        invariant,
      );
      if (witness !== null && witness !== undefined) this.#run.fail("U1", String(witness));
    }
  }

  /** Runs the clients under faults, and waits until both have ended. */
  async #load(): Promise<void> {
    const { clients, seconds = LOAD_SECONDS } = this.#options;
    const { world } = this.#run;
    this.loadBeganMs = world.nowMs;
    for (const index of clients.keys()) this.#startClient(new StepCounter(index), index + 1);
    const rolled = this.upgrade?.roll(this.#cluster, 1000 * seconds * UPGRADE_FRACTION);
    const deployed = this.deploys?.roll(this.#cluster, 1000 * seconds);
    if (deployed !== undefined) this.#run.spawn(deployed);
    const ms = Math.min(1000 * seconds, this.#plannedLoadMs);
    await this.#run.disturb({ ms, clusters: [this.#cluster], workload: { move: this.#move } });
    await Promise.all([rolled, deployed]);
    while (this.#stage.isLoaded() && this.#running.size > 0) await world.sleep(100);
    await awaitRecovery(this.#cluster);
    await eventually(world, "K1", () => {
      const [stuck] = this.#running;
      return stuck && `${stuck.name} has not returned after isLoaded() became false`;
    });
    await world.until(() => this.#stage.activeFaults === 0);
    await awaitRecovery(this.#cluster);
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

  #startClient(steps: StepCounter, number: number): void {
    const { clients } = this.#options;
    const client = new UserClient(this.#stage, `client ${number}`, number, steps);
    const { machine } = client;
    this.#cluster.clients[steps.client] = machine;
    this.clients.push(machine);
    this.#running.add(machine);
    machine.replace = () => {
      if (!this.#running.has(machine) || !machine.process.isAlive) return;
      machine.process.end();
      this.#cluster.observer.processDied(machine.address);
      this.story.count(COUNTED.kills);
      // The code of the old process first runs up to its next wait.
      this.#cluster.time.after(RESTART_MS, () => {
        this.#running.delete(machine);
        this.story.add("note", `client ${number + clients.length}`, `starts in place of client ${number}`);
        this.#startClient(steps, number + clients.length);
      });
    };
    this.#run.spawn(
      client.perform(clients[steps.client]!).then(() => machine.process.isAlive && this.#running.delete(machine)),
    );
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
