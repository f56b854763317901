import { type NodeDisk, type NodeState, type SiteSettings, zoneWithSite } from "@quorate/catalog";
import { REPAIR_AFTER_MS, SILENT_AFTER_MS, stableAfterMsOf } from "./limits.ts";
import type { NodeReport, View, ViewedNode } from "./view.ts";

/** The nodes of a view, and their state. It combines what all nodes report about each other. */
export class Nodes {
  /** The nodes that are not removed, in the order of their ids. */
  readonly present: readonly ViewedNode[];
  /**
   * The ids of the present nodes that have no zone. An operator may be setting the zones, one node
   * after the other. So until all nodes have one, no replica moves because of its zone.
   */
  readonly withoutZone: readonly number[];
  /** The ids of the present nodes that have no site. The same holds as for `withoutZone`. */
  readonly withoutSite: readonly number[];
  /** See `View.sites`. */
  readonly sites: SiteSettings;
  /** The reports of all nodes, including removed ones, which may still have replicas. */
  readonly reports: readonly NodeReport[];
  /** See `View.repairAfterMs`. */
  readonly repairAfterMs: number;
  /** See `stableAfterMsOf`. */
  readonly stableAfterMs: number;
  /** See `View.replicas`. */
  readonly replicas: number;
  /** With a standby: the only site that has voters. */
  readonly primarySite: string | undefined;
  readonly #all: readonly ViewedNode[];
  readonly #byId: ReadonlyMap<number, ViewedNode>;

  constructor({ nodes, replicas, sites = {}, standby, repairAfterMs = REPAIR_AFTER_MS }: View) {
    this.primarySite = standby?.primary;
    this.replicas = replicas;
    this.repairAfterMs = repairAfterMs;
    this.stableAfterMs = stableAfterMsOf(repairAfterMs);
    this.#all = nodes;
    this.present = nodes.filter(({ state }) => state !== "removed").sort((one, other) => one.node - other.node);
    this.withoutZone = this.present.filter(({ zone }) => zone === "").map(({ node }) => node);
    this.withoutSite = this.present.filter(({ site }) => site === undefined).map(({ node }) => node);
    this.sites = sites;
    this.reports = nodes.flatMap(({ report }) => report ?? []).sort((one, other) => one.node - other.node);
    const removed = nodes.filter(({ state, report }) => state === "removed" && report !== null);
    this.#byId = new Map([...removed, ...this.present].map((node) => [node.node, node]));
  }

  /** Returns the entry of a node that is not removed, or that still reports. */
  find(node: number): ViewedNode | undefined {
    return this.#byId.get(node);
  }

  /** Returns the state of a disk in the catalog; `up` if it is not registered. */
  stateOf({ node, incarnation }: NodeDisk): NodeState {
    const found = this.find(node);
    if (found?.incarnation === incarnation) return found.state;
    return this.#all.find((disk) => disk.node === node && disk.incarnation === incarnation)?.state ?? "up";
  }

  /**
   * Returns for how long a node has been silent, in milliseconds; 0 if it sent a report. It is
   * silent if no other node receives its heartbeats, or if it does not answer the controller, not
   * even through another node.
   *
   * If no running process has ever received one, `node` has been silent at least since the oldest
   * of them started.
   */
  silenceMs(node: number): number {
    const found = this.find(node);
    if (found?.report) return 0;
    const silences = this.reports.flatMap((report) => report.silences.filter((silence) => silence.node === node));
    const unheardMs =
      silences.length > 0
        ? Math.min(...silences.map(({ silentMs }) => silentMs))
        : Math.max(0, ...this.reports.map(({ upMs }) => upMs));
    return Math.max(unheardMs, found?.unansweredMs ?? 0);
  }

  isSilent(node: number): boolean {
    return this.silenceMs(node) >= SILENT_AFTER_MS;
  }

  /**
   * Returns whether the replicas of a node must be replaced, because it has been silent or crashing
   * for too long. A crashing node may send a report between two crashes.
   */
  isDead(node: number): boolean {
    return Math.max(this.silenceMs(node), this.find(node)?.unstableMs ?? 0) >= this.repairAfterMs;
  }

  /** See `ViewedNode.hasDeparted`. */
  hasDeparted(node: number): boolean {
    return this.find(node)?.hasDeparted === true;
  }

  /** Returns whether a node reports that its disk is full. */
  isDiskFull(node: number): boolean {
    return this.find(node)?.report?.diskFull === true;
  }

  /** See `HealthReport.avoidsLeading`. */
  avoidsLeading(node: number): boolean {
    return this.find(node)?.health?.avoidsLeading === true;
  }

  /** Returns the zone of a node. A node without a zone counts as a zone of its own. */
  zoneOf(node: number): string | number {
    const found = this.find(node);
    return found === undefined || found.zone === "" ? node : zoneWithSite(found);
  }

  /** Whether any node has a site. */
  get hasSites(): boolean {
    return this.withoutSite.length < this.present.length;
  }

  /** Whether an operator has chosen sites for the leaders. */
  get hasLeaderSites(): boolean {
    return (this.sites.leaders?.length ?? 0) > 0;
  }

  /** Returns whether a node is in one of `SiteSettings.leaders`. */
  isInLeaderSite(node: number): boolean {
    const site = this.find(node)?.site;
    return site !== undefined && this.sites.leaders?.includes(site) === true;
  }

  /** Returns whether a node can get more replicas (but see `canRun`), and can become the leader of more groups. */
  isAvailable(node: ViewedNode): boolean {
    return this.isHealthy(node) && node.report!.upMs >= this.stableAfterMs;
  }

  /** Returns whether a node is available, or will be once it has run for `stableAfterMs`. */
  isHealthy({ incarnation, state, report, health }: ViewedNode): boolean {
    if (health?.isDiskStalled === true) return false;
    return state === "up" && report !== null && report.incarnation === incarnation && !report.diskFull;
  }
}
