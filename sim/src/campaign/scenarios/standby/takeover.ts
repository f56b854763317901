import { QuorateError } from "@quorate/base";
import type { FailoverResult } from "@quorate/cluster";
import type { Timeline } from "@quorate/log";
import { eventually, type Problem, type PromisedTime, STUCK_MS } from "../../../world/facts/patience.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { StandbyGhost } from "./ghost.ts";
import type { Step } from "./plan.ts";
import type { TwoSites } from "./two-sites.ts";

export type Site = "east" | "west";

/** The lock of a lost site and `failoverAfterMs` end long before, even if nodes and the arbiter have just restarted. */
const TAKEN_OVER: PromisedTime = {
  ms: 25_000,
  promise: "a standby decides by itself after 4 s of silence (operating/layouts.md)",
};
/** The operator looks at a failover that is under way this often. */
const LOOK_MS = 3_000;
/** Before that, a crashed node may return, and the others may replace their failover twice. */
const ASKED_AFTER_MS = 40_000;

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
    let lookMs = world.nowMs;
    let trial: FailoverResult | string = "";
    const findDelay = async (): Promise<Problem> => {
      if (this.opened === undefined && world.nowMs >= lookMs) {
        trial = await this.command({ isDryRun: true });
        lookMs = world.nowMs + LOOK_MS;
      }
      const isExcused = typeof trial === "string" ? isNeedless(trial) : trial.losses.length > 0;
      if (this.opened !== undefined || isExcused) return "";
      return `site ${this.#site} has not taken over: ${JSON.stringify(trial)}`;
    };
    await eventually(world, "Y13", findDelay, { within: TAKEN_OVER });
    if (this.opened !== undefined) this.#run.hit("automatic failover");
  }

  /** Tries first without a loss. Returns null if no failover is needed, or if one has opened without an answer. */
  async byHand(isForced: boolean): Promise<FailoverResult | null> {
    let result: FailoverResult | null = null;
    let acceptsLoss = false;
    const tryFailover = async (): Promise<Problem> => {
      if (this.opened !== undefined) return "";
      const answer = await this.command({ acceptsLoss, isForced });
      if (typeof answer === "string") return isNeedless(answer) ? "" : `no failover is possible: ${answer}`;
      if (answer.isOpen) {
        this.#run.hit(answer.losses.length === 0 ? "failover by hand" : "failover with a loss");
        result = answer;
        return "";
      }
      if (acceptsLoss) return `the failover does not open: ${JSON.stringify(answer)}`;
      if (this.#hasLostMinority) this.#run.fail("Y17", JSON.stringify(answer.losses));
      acceptsLoss = true;
      return tryFailover();
    };
    await eventually(this.#run.world, "Y17", tryFailover, { pollMs: 700 });
    return result;
  }

  /** Checks Y17. Returns the answer of the command if a node has died with entries that a loss had spared. */
  async untilFinished(): Promise<FailoverResult | null> {
    const { world } = this.#run;
    let lookMs = world.nowMs + ASKED_AFTER_MS;
    let answer = "" as FailoverResult | string;
    const findDelay = async (): Promise<Problem> => {
      if (this.#isFinished) return "";
      if (typeof answer === "string" && world.nowMs >= lookMs) {
        const { problems } = await this.#sites.operate((operator) => operator.status(), this.nodes);
        const isAsked = this.#ghost.mayLose && this.#dead !== undefined && problems.join().includes("--accept-loss");
        answer = isAsked ? await this.command({ acceptsLoss: true }) : problems.join();
        lookMs = world.nowMs + LOOK_MS;
      }
      return `the failover to ${this.#site} does not finish: ${JSON.stringify(answer)}`;
    };
    await eventually(world, "Y17", findDelay, { pollMs: 5 });
    if (typeof answer === "string") return null;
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
    await world.until(() => this.#isOver || hasReached(), 4 * STUCK_MS);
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
