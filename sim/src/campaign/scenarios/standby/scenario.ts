import type { FailoverResult } from "@quorate/cluster";
import type { Timeline } from "@quorate/log";
import { MAIN_GROUP } from "@quorate/ranges";
import { eventually, PATIENT, type Problem, type PromisedTime } from "../../../world/facts/patience.ts";
import { Mix } from "../mix/mix.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { readRecord, StandbyGhost, unlessBug } from "./ghost.ts";
import { counter, Ledger } from "./ledger.ts";
import { drawPlan, type Plan, type Step, STEPS } from "./plan.ts";
import { disturbSites, PRELUDES } from "./preludes.ts";
import { type Site, Takeover } from "./takeover.ts";
import { TwoSites } from "./two-sites.ts";

const FAILOVER_AFTER_MS = 3_000;
/** Longer than a lock at the arbiter lasts, and than a site waits before it takes over. */
const CUT_MS = 8_000;
const YIELDED: PromisedTime = {
  ms: 25_000,
  promise: "nodes read the arbiter every 5 s (internals/protocol-standby.md)",
};
/** The standby must also get in sync while calls arrive. If it takes longer than this, they stop. */
const RESYNC_LOAD_MS = 10_000;
/** The workloads begin this long before the climax, and their last operations outlast it. */
const LEAD_MS = 400;
const DISTURBED_MS = 3_000;
const BRIEF_MS = 1_500;
const WITNESS_TTL_MS = 300_000;

/** A primary with a standby is disturbed. Then it loses one link, or a site dies or is cut off, and returns. */
export const standby: Scenario = {
  name: "standby",
  steps: ["import", "opened", "marks-stored", "release", "timeline-entered", "timeline-opened"],
  // The ledger reads under a lease, and a lock must stay held.
  excludes: ["clock-drift"],
  always: ["site"],
  gapMs: 400,
  events: [
    "link between the sites cut",
    "arbiter cut off or lost",
    "deposed leader asked the arbiter",
    "switchover",
    "automatic failover",
    "failover by hand",
    "failover with a loss",
    "old primary stopped by the arbiter",
    "failover during a switchover",
    "failover tried in both sites",
    ...STEPS.map((step) => `crash at "${step}"`),
    "participant dead for good",
    "second loss accepted",
    "crash while joining",
    "failback",
  ],
  run: (run) => new StandbyRun(run).run(),
};

class StandbyRun {
  readonly #run: ScenarioRun;
  readonly #random: Random;
  readonly #plan: Plan;
  readonly #ghost: StandbyGhost;
  readonly #sites: TwoSites;
  readonly #ledger: Ledger;
  readonly #mix: Mix;
  /** The standby when the climax begins. */
  readonly #target: Site;
  /** The site that survives the climax. */
  #winner: Site;
  #lastLoad: Promise<void> = Promise.resolve();
  #mendArbiter = (): void => undefined;
  #revive = (): Promise<void> => Promise.resolve();

  constructor(run: ScenarioRun) {
    const random = run.random("run");
    const plan = drawPlan(run.plan.turn, run.random("plan"));
    this.#run = run;
    this.#random = random;
    this.#plan = plan;
    this.#mix = new Mix(run, ["operator", "drivers", "none"]);
    this.#sites = new TwoSites(
      run.world,
      {
        ...plan.layout,
        leaseMs: random.pick([0, 0, 1_000]),
        electionTimeoutMs: random.pick([300, 600, 600]),
        failoverAfterMs: plan.isAutomatic ? FAILOVER_AFTER_MS : 0,
        ownSessionTtlMs: 4_000,
        ...this.#mix.optionsWith(counter),
        limits: { checkpointEntries: random.pick([20, 1_000]) },
      },
      run.createCluster,
    );
    this.#ghost = new StandbyGhost(run, this.#sites.cluster);
    this.#ghost.onLossAccepted = () => this.#mix.abandon();
    this.#mix.attach(this.#sites.cluster);
    this.#ledger = new Ledger(run.world);
    this.#target = plan.prelude === "switchover" ? "east" : "west";
    this.#winner = plan.losesTarget ? otherThan(this.#target) : this.#target;
  }

  get #losers(): readonly VirtualNode[] {
    return this.#sites[otherThan(this.#winner)];
  }

  async run(): Promise<void> {
    const [run, sites, plan] = [this.#run, this.#sites, this.#plan];
    await sites.start();
    run.spawn(this.#ghost.tryFailovers(sites));
    const [client, witness] = [sites.connect(), sites.connect(sites.cluster.nodes, WITNESS_TTL_MS)];
    const held = await witness.lock.acquire("held");
    const { id: session } = await witness.client.session();
    const followed = await witness.kv.follow("ledger/");
    // A site that is only cut off goes on serving its own clients.
    await this.#ledger.run(client, 200).run(sites.connect(this.#losers), 200).untilWritten(2);
    await this.#mix.prepare(plan.layout.rttMs);
    // Faults may cause a failover, which one cut link must not.
    if (plan.prelude !== "faults" && !plan.isDisturbed && plan.climax !== "one link") await this.#disturbBriefly();
    if (this.#hasFailedOverEarly) {
      await this.#requireNothingLost(sites.connect());
      return this.#verifyWorkloads();
    }
    const lasting = await PRELUDES[plan.prelude](run, sites, this.#mix);
    if (plan.prelude === "switchover" || plan.prelude === "new replica") await this.#requireReady();
    this.#lastLoad = this.#mix.load(3 * LEAD_MS);
    run.spawn(this.#lastLoad);
    if (this.#mix.workloads.length > 0) await run.world.sleep(LEAD_MS);
    if (plan.isSwitching) await this.#untilSwitching();
    if (plan.climax === "one link") return this.#cutOneLink();
    this.#ledger.read(sites.connect(this.#losers));
    const heal = this.#loseSite();
    const { timeline, result } = await this.#failOver([client, witness]);
    if (timeline === undefined) {
      // The lost site had no voters. Until it is back, writes may wait.
      heal();
      for (const fault of lasting) fault.end();
      await this.#requireReady();
      await this.#requireNothingLost(sites.connect());
      return this.#verifyWorkloads();
    }
    const reader = sites.connect(sites[this.#winner]);
    const { token } = await reader.lock.acquire("new", PATIENT);
    if (plan.climax !== "death") await this.#temptOldPrimary();
    if (token <= this.#ghost.oldRevision) run.fail("Y4", `the old primary has passed the new token ${token}`);
    await this.#ledger.stop();
    if (this.#ghost.mayLose) await this.#requireReportedWrites(reader, result);
    else await this.#requireNothingLost(reader);
    await witness.kv.put("witness", "", PATIENT).catch(unlessBug);
    const { count } = await reader.kv.count({ prefix: "ledger/" }, PATIENT);
    const isLossy = timeline.takeover!.start.isLossy;
    const mayHaveEnded =
      run.world.time.skippedMs > WITNESS_TTL_MS / 2 ||
      sites.cluster.stepTraps.closedSessions.has(`${MAIN_GROUP}/${session}`);
    if (
      !this.#ghost.mayLose &&
      !mayHaveEnded &&
      (held.signal.aborted || (await reader.lock.tryAcquire("held", PATIENT)) !== null)
    )
      run.fail("Y1", "a lock is lost");
    // A map ends with an error if it cannot load its keys within the history.
    const isCurrent = (): boolean => followed.size === count || (followed.ended.aborted && run.hasLow("kv.history"));
    await eventually(run.world, "Y5", () =>
      (!isLossy || held.signal.aborted) && isCurrent()
        ? ""
        : `lock lost: ${held.signal.aborted}; the map has ${followed.size} of ${count} keys`,
    );
    for (const fault of lasting) fault.end();
    heal();
    await this.#revive();
    await this.#failBack(timeline, count);
  }

  /** Begins a switchover, and resolves at some moment in it. */
  async #untilSwitching(): Promise<void> {
    const { world } = this.#run;
    const target = this.#sites[this.#target];
    let hasEnded = false;
    const switching = this.#sites.operate((operator) => operator.switchOver(this.#target));
    this.#run.spawn(switching.catch(unlessBug).then(() => (hasEnded = true)));
    const { isHalfway } = this.#plan;
    const group = MAIN_GROUP + (isHalfway ? 1 : this.#random.below(3));
    const hasMoved = (node: VirtualNode): boolean =>
      target.some(({ id }) => id === node.replica(group)?.state().membership.members.voters[0]?.node);
    const hasVoted = (node: VirtualNode): boolean => {
      const replicas = node.isUp ? node.assembled.host?.timelines?.describeReplicas() : undefined;
      return typeof replicas === "object" && replicas.some((each) => each.group === group && each.undecided.length > 0);
    };
    const isThere = isHalfway ? hasMoved : this.#random.pick([hasMoved, hasVoted]);
    await world.until(() => hasEnded || this.#sites.cluster.nodes.some(isThere));
    if (!isHalfway) await world.sleep(this.#random.pick([0, this.#random.below(300)]));
  }

  async #cutOneLink(): Promise<void> {
    const [run, sites] = [this.#run, this.#sites];
    const { east, west, arbiter } = sites;
    const { world } = run;
    const isBetweenSites = run.plan.turn % 2 === 0;
    const loseArbiter = (lose: "losePower" | "wipe") => (): (() => void) => {
      arbiter[0]![lose]();
      return () => run.spawn(arbiter[0]!.start());
    };
    const onArbiter = [
      () => world.cut(east, arbiter),
      () => world.cut(west, arbiter),
      loseArbiter("losePower"),
      loseArbiter("wipe"),
    ];
    const mend = isBetweenSites ? world.cut(east, west) : this.#random.pick(onArbiter)();
    run.hit(isBetweenSites ? "link between the sites cut" : "arbiter cut off or lost");
    await world.sleep(CUT_MS);
    mend();
    const requireNoFailover = (): void => {
      if (sites.cluster.nodes.some((node) => sites.timelineOf(node) !== 0)) run.fail("Y7", "a failover has begun");
    };
    requireNoFailover();
    await this.#requireReady();
    await this.#lastLoad;
    requireNoFailover();
    await this.#disturbBriefly();
    await this.#requireNothingLost(sites.connect());
    await this.#verifyWorkloads();
  }

  /** Gives random faults to a story that has none. */
  async #disturbBriefly(): Promise<void> {
    await Promise.all([this.#mix.load(BRIEF_MS), disturbSites(this.#run, this.#sites, this.#mix, BRIEF_MS)]);
    await awaitRecovery(this.#sites.cluster);
    if (!this.#hasFailedOverEarly) await this.#requireReady();
  }

  /** A node retries a destroyed block for 10 s before it starts. If the primary needs that node, the standby takes over. */
  get #hasFailedOverEarly(): boolean {
    const sites = this.#sites;
    const hasLostBlock = this.#run.world.coverage.count("block of a log destroyed by a power cut") > 0;
    return (
      this.#plan.isAutomatic && hasLostBlock && sites.cluster.nodes.some((node) => (sites.timelineOf(node) ?? 0) > 0)
    );
  }

  /** Returns the function that brings the site back. */
  #loseSite(): () => void {
    const [sites, losers] = [this.#sites, this.#losers];
    const { world } = sites;
    if (this.#plan.climax === "death") {
      const lose = this.#random.pick(["losePower", "kill"] as const);
      for (const node of losers) {
        node[lose]();
        node.supervisor.keepsDown = true;
      }
      return () => {
        for (const { supervisor } of losers) {
          supervisor.keepsDown = false;
          supervisor.start();
        }
      };
    }
    const mend = world.cut(losers, sites[this.#winner]);
    if (this.#plan.climax === "cut-off") this.#mendArbiter = world.cut(losers, sites.arbiter);
    return () => (mend(), this.#mendArbiter());
  }

  /** Returns the timeline that has opened, if one was needed, and the answer of the command, if it had one. */
  async #failOver(
    clients: readonly VirtualClient[],
  ): Promise<{ readonly timeline: Timeline | undefined; readonly result: FailoverResult | null }> {
    const [run, sites, plan] = [this.#run, this.#sites, this.#plan];
    const takeoverOf = (site: Site): Takeover => new Takeover(run, sites, this.#ghost, site);
    if (plan.climax === "rivals") {
      const rivals = [takeoverOf(this.#winner), takeoverOf(otherThan(this.#winner))];
      await Promise.all(rivals.map((each) => each.command({ isForced: true })));
      run.hit("failover tried in both sites");
      if (rivals.every(({ opened }) => opened !== undefined)) run.fail("Y1", "both sites have taken over");
      if (rivals[1]!.opened !== undefined) this.#winner = otherThan(this.#winner);
    }
    const mend = run.world.cut(this.#losers, clients);
    const takeover = takeoverOf(this.#winner);
    const victims = plan.prelude === "uneven" ? takeover.nodes.slice(-1) : this.#random.some(takeover.nodes);
    const isOpen = takeover.opened !== undefined;
    const strike = (step: Step): Promise<void> =>
      plan.isFatal ? takeover.killAt(step, this.#random.pick(victims)) : takeover.crashAt(step, victims);
    const crash = plan.crashStep === null || isOpen ? null : strike(plan.crashStep);
    this.#revive = () => takeover.revive();
    const disturbed = plan.isDisturbed && disturbSites(run, sites, this.#mix, DISTURBED_MS, false);
    if (plan.isAutomatic && plan.climax !== "rivals") await takeover.expectAutomatic();
    let result = await takeover.byHand(!plan.layout.hasArbiter || plan.climax !== "death");
    if (takeover.opened !== undefined || result !== null) result = (await takeover.untilFinished()) ?? result;
    takeover.end();
    await crash;
    if (disturbed !== false) await disturbed.then(() => awaitRecovery(sites.cluster));
    if (takeover.opened === undefined) mend();
    else if (plan.isSwitching) run.hit("failover during a switchover");
    return { timeline: takeover.opened, result };
  }

  /** Lets the old primary reach the arbiter again, which may have lost its data. */
  async #temptOldPrimary(): Promise<void> {
    const [arbiter] = this.#sites.arbiter;
    await this.#run.world.sleep(1_000);
    if (arbiter === undefined || this.#plan.layout.mode === "protection") return;
    if (this.#random.fraction() < 0.5) {
      arbiter.wipe();
      await arbiter.start();
    }
    this.#mendArbiter();
    await this.#run.world.sleep(5_000);
    if ((await readRecord(this.#sites.arbiterCluster!.connect()))?.decision?.acceptsLoss !== true) return;
    // A node that has paused for a failover of its own serves nothing.
    const serves = (node: VirtualNode): boolean => this.#sites.timelineOf(node) === 0;
    await eventually(this.#run.world, "Y15", () => describeRunning(this.#losers.find(serves)), { within: YIELDED });
    this.#run.hit("old primary stopped by the arbiter");
  }

  /** Requires that the old nodes stop. In half of the runs, they join again. */
  async #failBack({ number }: Timeline, keyCount: number): Promise<void> {
    const [run, sites] = [this.#run, this.#sites];
    const isStray = (node: VirtualNode): boolean => sites.timelineOf(node) !== number && !sites.superseded.has(node);
    await eventually(run.world, "Y14", () => describeRunning(sites.cluster.nodes.find(isStray)));
    await this.#verifyWorkloads();
    if (this.#random.fraction() < 0.5) return;
    await run.world.sleep(1);
    for (const node of [...sites.superseded]) {
      if (this.#random.fraction() < 0.3) await this.#crashWhileJoining(node);
      else await sites.rejoin(node);
    }
    await this.#requireReady();
    await sites.switchOver(otherThan(this.#winner));
    const { count } = await sites.connect().kv.count({ prefix: "ledger/" }, PATIENT);
    if (count < keyCount) run.fail("Y1", `after the failback, ${count} of ${keyCount} keys are left`);
    run.hit("failback");
  }

  async #crashWhileJoining(node: VirtualNode): Promise<void> {
    node.wipe();
    this.#run.spawn(node.start({ join: true }));
    await this.#run.world.until(() => (this.#sites.timelineOf(node) ?? 0) > 0);
    node.losePower();
    this.#run.hit("crash while joining");
    await this.#sites.add(node);
  }

  async #verifyWorkloads(): Promise<void> {
    // After a loss, their clients are dead, and the load never ends.
    if (this.#ghost.mayLose) return this.#mix.verifyLoss();
    await this.#lastLoad;
    await this.#mix.verify();
  }

  async #requireReady(): Promise<void> {
    this.#ledger.pausesAtMs = this.#run.world.nowMs + RESYNC_LOAD_MS;
    await this.#sites.untilReady().catch((error: unknown) => this.#run.fail("Y6", String(error)));
    this.#ledger.pausesAtMs = Infinity;
  }

  async #requireNothingLost(reader: VirtualClient): Promise<void> {
    await this.#ledger.stop();
    for (const fault of await this.#ledger.findFaults(reader)) this.#run.fail("Y1", fault);
  }

  async #requireReportedWrites(reader: VirtualClient, result: FailoverResult | null): Promise<void> {
    const { revision: promised = 0 } = result?.losses.find(({ group }) => group === MAIN_GROUP) ?? {};
    for (const [key, revision] of await this.#ledger.findLostKeys(reader))
      if (revision <= promised)
        this.#run.fail("Y2", `${key} of revision ${revision} is lost, but ${promised} was reported`);
    // The keyed groups must serve again, whatever they have lost.
    await this.#ledger.findFaults(reader);
  }
}

function describeRunning(node: VirtualNode | undefined): Problem {
  return node && `node ${node.id} still runs`;
}

function otherThan(site: Site): Site {
  return site === "east" ? "west" : "east";
}
