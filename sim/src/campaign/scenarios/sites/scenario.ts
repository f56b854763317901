import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { changeSiteSettings, createAskNode } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { readSiteStatus, type SiteStatus } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import { eventually, PATIENT, type Problem } from "../../../world/facts/patience.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import { Mix, MIX_STEPS } from "../mix/mix.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Scenario, ScenarioRun, Strikes } from "../scenario.ts";
import { drawLayout, findMisplacedVoters, type Layout } from "./layout.ts";

const register = keyed(
  fromReducer<number, number, null>({ name: "register", version: 1, initial: 0, apply: (_, next) => [next, null] }),
);

const GROUPS = [MAIN_GROUP, 2, 3];
const FAULTS_MS = 3000;
const REPAIR_AFTER_MS = 3000;
/** Longer than any election, and long enough for the controllers to begin a repair. */
const LOSS_MS = 8000;
/** Within this time after a loss, a step that was planned before it may still arrive. */
const PLANNED_BEFORE_MS = 1000;
const NOTICE_MS = 5000;

/** Two to four distant sites get their settings, suffer faults, and then lose one site. */
export const sites: Scenario = {
  name: "sites",
  steps: MIX_STEPS,
  always: ["site"],
  // With a tiny window, a session of 1 s ends before its first calls have crossed the distance.
  // And with one command for each round trip, the renewals of sessions leave no room for others.
  keeps: ["sessions.callTtlMs", "log.batchCommandsMax"],
  gapMs: 200,
  events: ["five replicas placed", "site loss survived", "site loss stopped a group", "site of the leaders lost"],
  async run(run) {
    // An operator would add groups, which the checks of the sites do not expect.
    const mix = new Mix(run, ["drivers", "drivers", "none"]);
    const world = new SiteWorld(run, mix);
    await world.start();
    await mix.prepare(world.layout.rttMs);
    const faults = { clusters: [world.cluster], site: world.faults(), workload: mix.strikes };
    await Promise.all([mix.load(FAULTS_MS), run.disturb({ ms: FAULTS_MS, ...faults })]);
    await mix.verify();
    await awaitRecovery(world.cluster);
    await world.loseSite(await world.untilPlaced());
  },
};

class SiteWorld {
  readonly cluster: VirtualCluster;
  readonly #run: ScenarioRun;
  readonly layout: Layout;
  readonly #client: VirtualClient;
  /** A key in each keyed group. */
  readonly #keys = new Map<number, string>();

  constructor(run: ScenarioRun, mix: Mix) {
    const layout = drawLayout(run.plan.turn, run.random("layout"));
    this.#run = run;
    this.layout = layout;
    this.cluster = run.createCluster({
      nodes: layout.sites.length,
      groups: GROUPS.length - 1,
      ...mix.optionsWith(register),
      repairAfterMs: REPAIR_AFTER_MS,
      ownSessionTtlMs: 2000,
    });
    this.cluster.dataLossGuard.lossesMax = 1;
    mix.attach(this.cluster);
    for (const [index, name] of layout.names.entries()) {
      const others = layout.names.slice(index + 1).flatMap((other) => this.#inSite(other));
      run.world.delay(this.#inSite(name), others, layout.rttMs / 2);
    }
    this.#client = this.cluster.connect();
  }

  async start(): Promise<void> {
    const { sites: siteOf, settings } = this.layout;
    const { nodes } = this.cluster;
    // Half of the clusters get their sites only after their groups, so that replicas must move.
    const isLate = this.#run.random("late").pick([false, true]);
    await Promise.all(nodes.map((node) => node.start(isLate ? {} : { site: siteOf[node.id - 1] })));
    for (let key = 0; this.#keys.size < GROUPS.length - 1; key++)
      this.#keys.set((await this.#client.client.groups.locate(register.name, `${key}`, PATIENT)).group, `${key}`);
    if (isLate) await Promise.all(nodes.map((node) => node.restart({ site: siteOf[node.id - 1] })));
    await this.#run.world.until(async () => {
      const catalog = await this.#client.machine(catalogMachine).read(null, PATIENT);
      return catalog.nodes.filter(({ site }) => site !== undefined).length === nodes.length;
    });
    await changeSiteSettings(this.#client, settings, PATIENT);
  }

  faults(): Strikes {
    const { names } = this.layout;
    return {
      "site-loss": (random) => {
        const site = random.pick(names);
        return { target: site, end: this.#powerOff(site) };
      },
      "site-cut": (random, { world }) => {
        const one = random.pick(names);
        const other = random.pick(names.filter((name) => name !== one));
        return { target: `${one} and ${other}`, end: world.cut(this.#inSite(one), this.#inSite(other)) };
      },
    };
  }

  /** Returns the status once all is in place, and has been for two rounds of the controllers. */
  async untilPlaced(): Promise<SiteStatus> {
    const { world } = this.#run;
    let placedSinceMs = world.nowMs;
    const findUnplaced = (): Problem => {
      const problem = GROUPS.map((group) => this.#findProblem(group)).find((each) => each !== null);
      if (problem === undefined) return world.nowMs - placedSinceMs < 1500 ? "the replicas keep moving" : "";
      placedSinceMs = world.nowMs;
      return [problem[0], `${problem[1]}, with ${JSON.stringify(this.layout)}`];
    };
    await eventually(world, "Z1", findUnplaced, { pollMs: 250 });
    if (this.layout.settings.replicas === 5) this.#run.hit("five replicas placed");
    // Like the command, use a new client. An old one may still have a dead connection to a node that lost power.
    const operator = this.cluster.connect();
    const catalog = await operator.machine(catalogMachine).read(null, PATIENT);
    const read = (): Promise<SiteStatus> => readSiteStatus(catalog, createAskNode(operator.client));
    // So may the nodes. They report such a link as cut, until they have noticed.
    const first = await read();
    return first.now.spareNodes > 0 ? first : world.sleep(NOTICE_MS).then(read);
  }

  async loseSite({ sites: states }: SiteStatus): Promise<void> {
    const run = this.#run;
    const { name, nodes, ifLost } = run.random("lost site").pick(states);
    await Promise.all(GROUPS.map((group) => this.#write(group, 1, PATIENT)));
    const listMembers = (): readonly (readonly number[])[] => GROUPS.map((group) => this.#memberIds(group));
    const membersAtLoss = listMembers();
    const restart = this.#powerOff(name);
    const [arePossible, membersSoon] = await Promise.all([
      Promise.all(GROUPS.map((group) => this.#canWrite(group, !ifLost.stopped.includes(group)))),
      run.world.sleep(PLANNED_BEFORE_MS).then(listMembers),
      run.world.sleep(LOSS_MS),
    ]);
    const stopped = GROUPS.filter((_, index) => !arePossible[index]);
    if (stopped.join() !== ifLost.stopped.join())
      run.fail("Z3", `the loss of ${name} stopped groups [${stopped.join()}] instead of [${ifLost.stopped.join()}]`);
    const copied = GROUPS.find((group, index) =>
      this.#memberIds(group).some((id) => !membersAtLoss[index]!.includes(id) && !membersSoon[index]!.includes(id)),
    );
    // The controllers ignore dead nodes without keyed replicas, and repair a single node.
    const holders = nodes.filter((node) => membersAtLoss.slice(1).some((ids) => ids.includes(node)));
    if (holders.length > 1 && copied !== undefined)
      run.fail("Z4", `group ${copied} got a replica while ${name} was lost`);
    run.hit(stopped.length === 0 ? "site loss survived" : "site loss stopped a group");
    if (this.layout.settings.leaders!.includes(name)) run.hit("site of the leaders lost");
    restart();
    for (const [index, group] of GROUPS.entries()) {
      const value = await this.#read(group);
      if (value < (arePossible[index] ? 2 : 1)) run.fail("Z3", `group ${group} has lost a write, and has ${value}`);
    }
  }

  #findProblem(group: number): readonly [invariant: "Z1" | "Z2", what: string] | null {
    const { sites: siteOf, names, settings } = this.layout;
    const leader = this.cluster.nodes.find((node) => node.replica(group)?.state().role === "leader");
    if (leader === undefined) return ["Z1", `group ${group} has no leader`];
    const { members } = leader.replica(group)!.state().membership;
    const misplaced = group === MAIN_GROUP ? null : findMisplacedVoters(this.layout, members);
    if (misplaced !== null) return ["Z1", `group ${group} ${misplaced}`];
    const votersIn = (site: string): number => members.voters.filter(({ node }) => siteOf[node - 1] === site).length;
    const decisive = names.find((site) => 2 * votersIn(site) >= members.voters.length);
    if (decisive !== undefined && settings.replicas !== undefined && (names.length > 2 || members.voters.length > 3))
      return ["Z1", `group ${group} has half of its voters in ${decisive}`];
    const { leaders = [] } = settings;
    if (leaders.length === 0 || leaders.includes(siteOf[leader.id - 1]!)) return null;
    return ["Z2", `group ${group} is led by node ${leader.id}`];
  }

  /** The members that the running replicas of a group know. */
  #memberIds(group: number): readonly number[] {
    const states = this.cluster.nodes.flatMap((node) => node.replica(group)?.state() ?? []);
    return states.flatMap(({ membership: { members } }) =>
      [...members.voters, ...members.nonVoters].map(({ node }) => node),
    );
  }

  #inSite(site: string): readonly VirtualNode[] {
    return this.cluster.nodes.filter(({ id }) => this.layout.sites[id - 1] === site);
  }

  /** Returns the function that starts the nodes again. */
  #powerOff(site: string): () => void {
    const running = this.#inSite(site).filter(({ isUp }) => isUp);
    for (const node of running) node.losePower();
    return () => {
      for (const node of running) node.supervisor.start();
    };
  }

  async #canWrite(group: number, mustSurvive: boolean): Promise<boolean> {
    // The loss of a site costs an election: about 0.6 s and 5 round trips (operating/layouts.md).
    const isTimed = !mustSurvive || this.#run.world.hasDefaultLimits;
    try {
      await this.#write(group, 2, isTimed ? { timeoutMs: LOSS_MS } : PATIENT);
      return true;
    } catch (error) {
      if (error instanceof QuorateError) return false;
      throw error;
    }
  }

  #write(group: number, value: number, limit: typeof PATIENT): Promise<unknown> {
    if (group === MAIN_GROUP) return this.#client.kv.put("key", `${value}`, limit);
    return this.#client.keyed(register).at(this.#keys.get(group)!).call(value, limit);
  }

  async #read(group: number): Promise<number> {
    if (group === MAIN_GROUP) return Number((await this.#client.kv.get("key", PATIENT))?.text ?? 0);
    return this.#client.keyed(register).at(this.#keys.get(group)!).read(null, PATIENT);
  }
}
