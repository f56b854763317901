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

/** The failover to one site, as its operator sees it. */
export class Takeover {
  readonly nodes: readonly VirtualNode[];
  readonly #run: ScenarioRun;
  readonly #sites: TwoSites;
  readonly #ghost: StandbyGhost;
  readonly #site: Site;
  #isOver = false;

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

  get isRecorded(): boolean {
    return this.nodes.some((node) => node.isUp && node.assembled.keyedGroups.catalog?.timeline !== undefined);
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
    for (let attempt = 0, acceptsLoss = false; this.opened === undefined || this.#isAbandoned; attempt++) {
      if (attempt === ATTEMPTS_MAX) throw new Error(`no failover was possible: ${JSON.stringify(answer)}`);
      answer = await this.command({ acceptsLoss, isForced });
      if (typeof answer !== "string" && answer.isOpen) {
        this.#run.hit(answer.losses.length === 0 ? "failover by hand" : "failover with a loss");
        return answer;
      }
      if (typeof answer !== "string") acceptsLoss = true;
      else if (isNeedless(answer)) break;
      else await this.#run.world.sleep(700);
    }
    return null;
  }

  /** Lets some participants lose power when the failover reaches `step`. Resolves once they run again, or after `end`. */
  async crashAt(step: Step, victims: readonly VirtualNode[]): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random("crash");
    const hasReached = this.#conditionOf(step, world.nowMs + random.below(600));
    await world.until(() => this.#isOver || hasReached(), 300_000);
    if (this.#isOver) return;
    this.#run.hit(`crash at "${step}"`);
    const running = victims.filter(({ isUp }) => isUp);
    for (const node of running) node.losePower();
    await world.sleep(random.pick([0, 1_500, 1_500, 9_000]));
    await Promise.all(running.map((node) => this.#sites.restart(node)));
  }

  end(): void {
    this.#isOver = true;
  }

  /** Whether a participant has left the open timeline before it had a leader. The command then asks to be repeated. */
  get #isAbandoned(): boolean {
    return !this.isRecorded && this.#timelines.some(({ number }) => number > this.opened!.number);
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
