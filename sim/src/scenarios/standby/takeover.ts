import { QuorateError } from "@quorate/base";
import type { FailoverResult } from "@quorate/cluster";
import type { Timeline } from "@quorate/log";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { StandbyGhost } from "./ghost.ts";
import type { Step } from "./plan.ts";
import type { TwoSites } from "./two-sites.ts";

export type Site = "east" | "west";

/** The lock of a lost site and `failoverAfterMs` end long before, even if nodes and the arbiter have just restarted. */
const AUTOMATIC_MS_MAX = 25_000;
const ATTEMPTS_MAX = 20;
/** Longer than a crashed node stays down, and than the others need to replace their failover twice. */
const FINISH_MS_MAX = 40_000;

/** The failover to one site, as its operator sees it. */
export class Takeover {
  readonly nodes: readonly VirtualNode[];
  readonly #run: ScenarioRun;
  readonly #sites: TwoSites;
  readonly #ghost: StandbyGhost;
  readonly #site: Site;
  #isOver = false;
  /** The node that has died during the failover, and stays down until `revive`. */
  #dead: VirtualNode | undefined;
  /** Whether that has happened to a failover that had begun without a loss. */
  #hasLostMinority = false;

  constructor(run: ScenarioRun, sites: TwoSites, ghost: StandbyGhost, site: Site) {
    this.nodes = sites[site];
    this.#run = run;
    this.#sites = sites;
    this.#ghost = ghost;
    this.#site = site;
  }

  /** The newest timeline that a failover has opened at a running node of the site. */
  get opened(): Timeline | undefined {
    return this.#timelines
      .filter(({ number, isOpen }) => number > 0 && isOpen)
      .sort((one, other) => other.number - one.number)[0];
  }

  /** Whether all running nodes of the newest timeline have opened it, with new members in each group, and its record. */
  get #isFinished(): boolean {
    const { number = 0 } = this.opened ?? {};
    const nodes = this.nodes.filter((node) => this.#sites.timelineOf(node) === number);
    const hasNewMembers = ({ replicas }: VirtualNode): boolean =>
      replicas.every((replica) => replica.state().membership.members.timeline === number);
    return (
      this.#timelines.every((timeline) => timeline.number <= number) &&
      nodes.every(hasNewMembers) &&
      nodes.some((node) => node.assembled.keyedGroups.catalog?.timeline?.number === number)
    );
  }

  /** Runs `site failover` once. Returns the message of its error, if it has one. */
  command(options: {
    acceptsLoss?: boolean;
    isForced?: boolean;
    isDryRun?: boolean;
  }): Promise<FailoverResult | string> {
    if (options.acceptsLoss === true) {
      this.#ghost.mayLose = true;
      this.#ghost.onLossAccepted();
    }
    return this.#sites
      .operate((operator) => operator.failOver(this.#site, { ...options, lockPauseMs: 500 }), this.nodes)
      .catch((error: unknown) => (error instanceof QuorateError ? error.message : Promise.reject(error as Error)));
  }

  /** Waits for the site to take over by itself, for as long as that would lose nothing. */
  async expectAutomatic(): Promise<void> {
    const { world } = this.#run;
    for (const endMs = world.nowMs + AUTOMATIC_MS_MAX; this.opened === undefined;) {
      const trial = await this.command({ isDryRun: true });
      if (this.opened !== undefined) break;
      if (typeof trial === "string" ? isNeedless(trial) : trial.losses.length > 0) return;
      if (world.nowMs > endMs) this.#run.fail("Y13", `site ${this.#site} has not taken over: ${JSON.stringify(trial)}`);
      const untilMs = world.nowMs + 3_000;
      while (this.opened === undefined && world.nowMs < untilMs) await world.sleep(100);
    }
    this.#run.hit("automatic failover");
  }

  /** Tries first without a loss. Returns null if no failover is needed, or if one has opened without an answer. */
  async byHand(isForced: boolean): Promise<FailoverResult | null> {
    let answer: FailoverResult | string = "";
    for (let attempt = 0, acceptsLoss = false; this.opened === undefined; attempt++) {
      if (attempt === ATTEMPTS_MAX) throw new Error(`no failover was possible: ${JSON.stringify(answer)}`);
      answer = await this.command({ acceptsLoss, isForced });
      if (typeof answer !== "string" && answer.isOpen) {
        this.#run.hit(answer.losses.length === 0 ? "failover by hand" : "failover with a loss");
        return answer;
      }
      if (typeof answer !== "string") {
        if (this.#hasLostMinority && !acceptsLoss) this.#run.fail("Y17", JSON.stringify(answer.losses));
        acceptsLoss = true;
      } else if (isNeedless(answer)) break;
      else await this.#run.world.sleep(700);
    }
    return null;
  }

  /** Checks Y17. Returns the answer of the command if a node has died with entries that a loss had spared. */
  async untilFinished(): Promise<FailoverResult | null> {
    const hasFinished = (): Promise<boolean> =>
      this.#run.world
        .until(() => this.#isFinished, FINISH_MS_MAX)
        .then(
          () => true,
          () => false,
        );
    if (await hasFinished()) return null;
    const { problems } = await this.#sites.operate((operator) => operator.status(), this.nodes);
    const isAsked = this.#ghost.mayLose && this.#dead !== undefined && problems.join().includes("--accept-loss");
    const answer = isAsked ? await this.command({ acceptsLoss: true }) : problems.join();
    if (typeof answer === "string" || !(await hasFinished())) {
      this.#run.fail("Y17", `the failover to ${this.#site} does not finish: ${JSON.stringify(answer)}`);
      return null;
    }
    this.#run.hit("second loss accepted");
    return answer;
  }

  /** Lets some participants lose power when the failover reaches `step`. Resolves once they run again, or after `end`. */
  async crashAt(step: Step, victims: readonly VirtualNode[]): Promise<void> {
    if (!(await this.#reach(step))) return;
    this.#run.hit(`crash at "${step}"`);
    const running = victims.filter(({ isUp }) => isUp);
    for (const node of running) node.losePower();
    await this.#run.world.sleep(this.#run.random("rest").pick([0, 1_500, 1_500, 9_000]));
    await Promise.all(running.map((node) => this.#sites.restart(node)));
  }

  async killAt(step: Step, victim: VirtualNode): Promise<void> {
    if (!(await this.#reach(step))) return;
    this.#run.hit("participant dead for good");
    this.#hasLostMinority = !this.#ghost.mayLose && this.#timelines.some(({ number }) => number > 0);
    this.#dead = victim;
    victim.losePower();
    victim.supervisor.keepsDown = true;
  }

  async revive(): Promise<void> {
    if (this.#dead === undefined) return;
    this.#dead.supervisor.keepsDown = false;
    await this.#sites.restart(this.#dead);
  }

  end(): void {
    this.#isOver = true;
  }

  /** Returns false if the failover has ended without that step. */
  async #reach(step: Step): Promise<boolean> {
    const { world } = this.#run;
    const hasReached = this.#conditionOf(step, world.nowMs + this.#run.random("crash").below(600));
    await world.until(() => this.#isOver || hasReached(), 300_000);
    return !this.#isOver;
  }

  get #timelines(): readonly Timeline[] {
    return this.nodes.flatMap((node) => (node.isUp ? (node.assembled.host?.timelines?.current ?? []) : []));
  }

  #conditionOf(step: Step, decidingMs: number): () => boolean {
    const begun = (): readonly Timeline[] => this.#timelines.filter(({ number }) => number > 0);
    const some = (holds: (node: VirtualNode) => boolean) => (): boolean =>
      this.nodes.some((node) => (this.#sites.timelineOf(node) ?? 0) > 0 && holds(node));
    let firstNotes = "";
    return {
      deciding: () => this.#run.world.nowMs >= decidingMs,
      detached: () => begun().length > 0,
      // The report is added to the notes.
      reported: () => begun().some(({ notes }) => notes.length > (firstNotes ||= notes).length),
      open: some(() => true),
      "all open": () => begun().filter(({ isOpen }) => isOpen).length === this.nodes.length,
      elected: some((node) => node.replica()?.state().role === "leader"),
      "first batch": some((node) => (node.replica()?.state().revision ?? 0) > 1e9),
      recorded: some((node) => node.assembled.keyedGroups.catalog?.timeline !== undefined),
    }[step];
  }
}

function isNeedless(message: string): boolean {
  return message.includes("is the primary already");
}
