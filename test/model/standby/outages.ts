/** The faults of two sites and their arbiter. Each lasts until the model ends it. */
import type { Timeline } from "@quorate/log";
import type { TwoSites } from "../../../sim/src/campaign/scenarios/standby/two-sites.ts";
import type { VirtualNode } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";
import type { Course, Moment, Site } from "./commands.ts";

export function timelineAt(node: VirtualNode): Timeline | undefined {
  return node.running?.node.host?.timelines?.current;
}

export class Outages {
  readonly #run: Run;
  readonly #sites: TwoSites;
  /** The functions that mend the cut links. A site stands for its link to the arbiter. */
  readonly #cuts = new Map<Site | "between", () => void>();

  constructor(run: Run, sites: TwoSites) {
    this.#run = run;
    this.#sites = sites;
  }

  isCut(link: Site | "between"): boolean {
    return this.#cuts.has(link);
  }

  cut(link: Site | "between"): void {
    const { world, east, west, arbiter } = this.#sites;
    if (this.isCut(link)) return;
    this.#cuts.set(link, link === "between" ? world.cut(east, west) : world.cut(this.#sites[link], arbiter));
  }

  mend(link: Site | "between"): void {
    this.#cuts.get(link)?.();
    this.#cuts.delete(link);
  }

  powerOff(nodes: readonly VirtualNode[]): void {
    for (const node of nodes) if (node.isUp) node.losePower();
  }

  powerOn(nodes: readonly VirtualNode[]): void {
    const down = nodes.filter((node) => !node.isUp && !this.#sites.superseded.has(node));
    for (const node of down) this.#run.spawn(this.#sites.restart(node));
  }

  async emptyArbiter(): Promise<void> {
    const arbiter = this.#sites.arbiter[0]!;
    arbiter.wipe();
    await arbiter.start();
  }

  /** Injects the faults of `course` into the next failovers of a site, until `isOver`. */
  async interrupt(site: Site, { nodeLosses, ending }: Course, isOver: () => boolean): Promise<void> {
    const nodes = this.#sites[site];
    for (const loss of nodes.length < 3 ? [] : nodeLosses) {
      if (!(await this.#reach(nodes, loss, isOver))) return;
      const running = nodes.filter(({ isUp }) => isUp);
      this.powerOn(nodes);
      this.powerOff(running.filter((_, index) => index === loss.victim % running.length));
    }
    if (!(await this.#reach(nodes, ending, isOver))) return;
    if (ending.fault === "power cut") this.powerOff(nodes);
    if (ending.fault === "arbiter cut off") this.cut(site);
  }

  async #reach(nodes: readonly VirtualNode[], { step, afterMs }: Moment, isOver: () => boolean): Promise<boolean> {
    const { world } = this.#sites;
    const timelines = (): Timeline[] => nodes.flatMap((node) => timelineAt(node) ?? []);
    const before = Math.max(0, ...timelines().map(({ number }) => number));
    const isThere = ({ number, isOpen }: Timeline): boolean => number > before && (isOpen || step === "detached");
    await world.until(() => isOver() || timelines().some(isThere), 300_000);
    if (afterMs > 0) await world.sleep(afterMs);
    return !isOver();
  }
}
