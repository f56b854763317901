/**
 * Two sites take over from each other while the link between them is down. Faults interrupt their failovers.
 *
 * - No two timelines open with one number, unless the arbiter was bypassed or emptied.
 * - Soon after both sites reach the arbiter, at most one acknowledges writes.
 * - Once all nodes run, an operator who follows the messages gets a primary.
 * - The primary has each acknowledged write whose loss nobody has accepted.
 */
import assert from "node:assert/strict";
import { detachedCodec } from "../../packages/cluster/src/standby/messages.ts";
import { Random } from "../../sim/src/world/facts/random.ts";
import { unlessBug } from "../../sim/src/campaign/scenarios/standby/ghost.ts";
import { counter } from "../../sim/src/campaign/scenarios/standby/ledger.ts";
import { TwoSites } from "../../sim/src/campaign/scenarios/standby/two-sites.ts";
import type { VirtualNode, VirtualWorld } from "../cluster/virtual-cluster.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { COMMANDS, type Course, otherThan, type Site, SITES } from "./standby/commands.ts";
import { takeOver } from "./standby/operator.ts";
import { Outages, timelineAt } from "./standby/outages.ts";
import { Promises } from "./standby/promises.ts";

/** Time to start and to elect, for one site to write to the arbiter within 5 s, and for the other to read it. */
const SETTLE_MS = 14_000;
const WRITE_LIMIT = { timeoutMs: 2_000 };
const PATIENT = { timeoutMs: 20_000 };

const CONDITIONS = {
  replaced: "a replacement of a failover opens",
  overtaken: "a site takes over while the other has paused in a replacement",
  bypassed: "a failover opens without the arbiter",
  tie: "two timelines open with one number",
  stopped: "the arbiter stops a site that had taken over",
  failback: "a failback ends",
};

class StandbyModel {
  readonly #run: Run;
  readonly #sites: TwoSites;
  readonly #outages: Outages;
  readonly #promises = new Promises();
  /** The last timeline of each node that has entered one, also while the node is down. */
  readonly #entered = new Map<VirtualNode, { readonly isOpen: boolean; readonly isReplacement: boolean }>();
  /** The site that has last tried to be the primary. */
  #favourite: Site = "east";
  #lastCommand: Promise<unknown> = Promise.resolve();
  #writeCount = 0;

  constructor(run: Run) {
    this.#run = run;
    this.#sites = run.layout as TwoSites;
    this.#outages = new Outages(run, this.#sites);
    run.world.moments.arm(({ node, moment }) => {
      // The node adopts the timeline right after this moment.
      if (moment.startsWith("timeline-")) run.spawn(Promise.resolve().then(() => this.#observe(node as VirtualNode)));
      return false;
    });
  }

  failOver(_caller: Caller, courses: readonly Course[], arbiter: "as it is" | "emptied"): Promise<void> {
    return this.#inTurn(async () => {
      for (const course of courses) await this.#failOver(course);
      if (arbiter === "emptied") await this.#emptyArbiter();
      this.#favourite = await this.#findPrimary();
    });
  }

  failBack(): Promise<void> {
    return this.#inTurn(() => this.#failBack());
  }

  async end(): Promise<void> {
    await this.#checkWrites(this.#favourite);
  }

  /** There is one operator, however many callers the program has. */
  async #inTurn(command: () => Promise<unknown>): Promise<void> {
    this.#lastCommand = this.#lastCommand.then(command);
    await this.#lastCommand;
  }

  async #failOver(course: Course): Promise<void> {
    const [sites, outages] = [this.#sites, this.#outages];
    if (this.#isLeftBehind(otherThan(this.#favourite))) await this.#failBack();
    const other = this.#favourite;
    const site = otherThan(other);
    await this.#write(other);
    this.#favourite = site;
    outages.cut("between");
    if (course.other === "loses power") outages.powerOff(sites[other]);
    if (course.arbiter === "is cut off") outages.cut(site);
    else outages.mend(site);
    if (course.arbiter === "is emptied") await this.#emptyArbiter();
    outages.powerOn(sites[site]);
    if (course.lacksNode) outages.powerOff(sites[site].slice(2));
    await Promise.all([this.#write(other), sites.world.sleep(2_000)]);

    let isOver = false;
    const command = this.#takeOver(site).finally(() => (isOver = true));
    await Promise.all([command, outages.interrupt(site, course, () => isOver)]);
    await this.#findWriters();
  }

  #observe(node: VirtualNode): void {
    const timeline = timelineAt(node);
    if (timeline === undefined || timeline.notes === "") return;
    const { decision } = detachedCodec.decode(Buffer.from(timeline.notes, "hex"));
    const site = decision.site as Site;
    const isReplacement = decision.earlier !== undefined;
    this.#entered.set(node, { isOpen: timeline.isOpen, isReplacement });
    if (!timeline.isOpen) return;
    const isBlind = this.#outages.isCut(site) || this.#promises.isArbiterEmptied;
    if (decision.isConfirmed && (isReplacement ? isBlind : decision.arbiter === "")) {
      this.#run.hit(CONDITIONS.bypassed);
      this.#promises.arbiterBypassed();
    }
    if (this.#promises.opened(timeline)) this.#run.hit(CONDITIONS.tie);
    if (isReplacement) this.#run.hit(CONDITIONS.replaced);
    const rivals = this.#sites[otherThan(site)].flatMap((each) => this.#entered.get(each) ?? []);
    if (rivals.some((each) => each.isReplacement && !each.isOpen)) this.#run.hit(CONDITIONS.overtaken);
  }

  #isLeftBehind(site: Site): boolean {
    return this.#sites[site].every((node) => this.#sites.superseded.has(node));
  }

  async #emptyArbiter(): Promise<void> {
    this.#promises.arbiterEmptied();
    await this.#outages.emptyArbiter();
  }

  async #takeOver(site: Site): Promise<string> {
    const answer = await takeOver(this.#sites, site, ({ acceptsLoss }) => {
      if (acceptsLoss) this.#promises.lossAccepted(site);
    });
    if (answer === "open") this.#promises.tookOver(site);
    return answer;
  }

  /** Writes to the main group and to a keyed one. Returns whether the site has acknowledged either. */
  async #write(site: Site): Promise<boolean> {
    if (this.#sites[site].every(({ isUp }) => !isUp)) return false;
    const client = this.#sites.connect(this.#sites[site]);
    const [key, room] = [`key-${++this.#writeCount}`, `room-${this.#writeCount}`];
    const [put, call] = await Promise.all([
      client.kv.put(key, "", WRITE_LIMIT).catch(unlessBug),
      client.keyed(counter).at(room).call(null, WRITE_LIMIT).catch(unlessBug),
    ]);
    client.process.end();
    if (put !== undefined) this.#promises.acknowledged(site, key);
    if (call !== undefined) this.#promises.acknowledged(site, room);
    return put !== undefined || call !== undefined;
  }

  async #findWriters(): Promise<Site[]> {
    const answers = await Promise.all(SITES.map((site) => this.#write(site)));
    return SITES.filter((_, index) => answers[index]);
  }

  /** Ends all faults but the cut between the sites. Returns the site that acknowledges writes, if there is one. */
  async #bringBack(): Promise<Site | undefined> {
    const { world, cluster } = this.#sites;
    for (const site of SITES) this.#outages.mend(site);
    this.#outages.powerOn(cluster.nodes);
    await world.sleep(SETTLE_MS);
    const writers = await this.#findWriters();
    assert.ok(writers.length < 2, `both sites acknowledge writes: ${this.#describe()}`);
    const hasOpened = (site: Site): boolean => this.#sites[site].some((node) => this.#entered.get(node)?.isOpen);
    if (SITES.some((site) => hasOpened(site) && this.#isLeftBehind(site))) this.#run.hit(CONDITIONS.stopped);
    return writers[0];
  }

  /** Returns the primary, with the operator's help if there is none, and checks its data. */
  async #findPrimary(): Promise<Site> {
    let primary = await this.#bringBack();
    const answers: string[] = [];
    for (const site of [this.#favourite, otherThan(this.#favourite)]) {
      if (primary !== undefined) break;
      answers.push(`${site}: ${await this.#takeOver(site)}`);
      primary = await this.#bringBack();
    }
    assert.ok(primary !== undefined, `no site serves. ${answers.join("; ")}. ${this.#describe()}`);
    await this.#checkWrites(primary);
    return primary;
  }

  async #checkWrites(primary: Site): Promise<void> {
    const client = this.#sites.connect(this.#sites[primary]);
    for (const name of this.#promises.kept) {
      const isKept = name.startsWith("key")
        ? (await client.kv.get(name, PATIENT)) !== null
        : (await client.keyed(counter).at(name).read(null, PATIENT)) === 1;
      assert.ok(isKept, `site ${primary} has lost ${name}: ${this.#describe()}`);
    }
    client.process.end();
  }

  /** Follows the runbook: each node that is not in the primary's timeline joins with an empty folder. */
  async #failBack(): Promise<void> {
    const sites = this.#sites;
    if (!this.#outages.isCut("between")) return;
    this.#favourite = await this.#findPrimary();
    const timelines = sites[this.#favourite].flatMap((node) => timelineAt(node) ?? []);
    const { id } = timelines.find(({ isOpen }) => isOpen)!;
    const strays = sites.cluster.nodes.filter((node) => timelineAt(node)?.id !== id);
    for (const node of strays) node.wipe();
    this.#outages.mend("between");
    for (const node of strays) await sites.add(node);
    await sites.untilReady();
    this.#entered.clear();
    this.#promises.reunited();
    this.#run.hit(CONDITIONS.failback);
  }

  #describe(): string {
    const describeNode = (node: VirtualNode): string => {
      const timeline = timelineAt(node);
      if (timeline === undefined) return `node ${node.id} is down`;
      const problem = node.assembled.status()["standbyProblem"];
      return `node ${node.id} is ${timeline.isOpen ? "open" : "paused"} in timeline ${timeline.number} (${problem})`;
    };
    return this.#sites.cluster.nodes.map(describeNode).join(", ");
  }
}

function layout(world: VirtualWorld, nodes: number): TwoSites {
  const random = new Random(world.seed, "layout");
  const mode = random.pick(["protection", "protection", "availability", "availability", "performance"] as const);
  return new TwoSites(world, {
    mode,
    hasArbiter: true,
    sizes: [nodes - 3, 3],
    groups: 1,
    machines: [counter],
    electionTimeoutMs: 600,
    failoverAfterMs: mode === "performance" ? 0 : random.pick([0, "default"] as const),
  });
}

testModel("two sites with an arbiter end with one primary, however their failovers are interrupted", {
  commands: COMMANDS,
  conditions: Object.values(CONDITIONS),
  stepsMin: 1,
  stepsMax: 3,
  nodes: [4, 4, 6],
  isCalm: true,
  small: false,
  runs: 4,
  quickRuns: 1,
  sampledRuns: 0,
  layout,
  hasTwins: false,
  start: (run) => new StandbyModel(run),
});
