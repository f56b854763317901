import { QuorateError } from "@quorate/base";
import { catalogMachine, type CatalogState } from "@quorate/catalog";
import { pause } from "@quorate/client";
import type { Host } from "@quorate/log";
import type { SupportedMachine } from "@quorate/machine";
import {
  briefReportRequestCodec,
  encodePlacementStatus,
  findMissingMachine,
  forwardedRequestCodec,
  nodeReportCodec,
  NodeReporter,
  PlacementController,
  placementRequestCodec,
  readStandbyReports,
  readView,
  REPLICAS,
  roundTripCodecs,
  RoundTripMeter,
  situationOf,
  type Step,
  stepCodec,
  toBriefReport,
  TOPICS,
  type View,
} from "@quorate/placement";
import type { LiveReplica } from "@quorate/sdk";
import { toLiveReplicas } from "./groups/live-replicas.ts";
import type { Duty } from "./runtime/duty.ts";
import type { NodeContext, NodePart } from "./runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "./runtime/node-requests.ts";
import type { NodeHooks } from "./node-options.ts";
import { CatchUp, findStandbyNodes } from "./groups/catch-up.ts";
import { findHeardNodes } from "./groups/heard-nodes.ts";

/** Two heartbeats of a calm node. */
const FIRST_HEARTBEATS_MS = 200;
const DUTY = "placement controller";

/**
 * The catalog entry of a node whose entry is not needed, because only its report matters. The
 * catalog may be unreadable, or may not have the node yet.
 */
const UNREGISTERED = { incarnation: 0, life: 0, zone: "", keyed: [], state: "up" } as const;

export interface NodePlacementOptions {
  /** The state machines that this program supports. */
  readonly machines: readonly SupportedMachine[];
  /** See `NodeOptions.repairAfterMs`. */
  readonly repairAfterMs: number | undefined;
  /** See `ControllerOptions.catalog`. */
  readonly catalog: () => CatalogState | null;
  readonly startStep: NonNullable<NodeHooks["startStep"]>;
}

/**
 * Connects a node to the placement of replicas and leaders: the node reports its load, starts steps
 * for the groups that it leads, and runs a controller.
 */
export class NodePlacement implements NodePart {
  readonly #context: NodeContext;
  readonly #options: NodePlacementOptions;
  readonly #controller: PlacementController;
  readonly #duty: Duty;
  /** Null until the node serves. */
  #reporter: NodeReporter | null = null;
  readonly #catchUp: CatchUp;
  readonly #roundTrips: RoundTripMeter;
  #hasCaughtUp = false;
  /** Whether the last call of `hasCaughtUp` has found a group whose machines this program lacks. */
  lacksMachine = false;
  /** Null until the node serves. */
  #host: Host | null = null;

  constructor(context: NodeContext, options: NodePlacementOptions) {
    const { node, clock, bugs, ask, connect } = context;
    const { repairAfterMs, catalog } = options;
    this.#context = context;
    this.#options = options;
    this.#catchUp = new CatchUp(node);
    this.#roundTrips = new RoundTripMeter(clock, ask);
    this.#controller = new PlacementController({
      node,
      clock,
      connect: () => {
        const quorate = connect();
        return { catalog: quorate.machine(catalogMachine), lock: quorate.lock, close: () => quorate.close() };
      },
      lacksSpace: () => context.mainReplica()?.lacksMargin?.() === true,
      catalog,
      ask,
      explain: (error) => bugs.triage(DUTY, error).message,
      ...(repairAfterMs === undefined ? {} : { repairAfterMs }),
    });
    const { roundMs } = this.#controller;
    const backoff = { firstMs: roundMs, mostMs: roundMs };
    this.#duty = context.duty(DUTY, { round: () => this.#controller.round(), wakeMs: roundMs, backoff });
  }

  /**
   * Throws if the leaders report a machine or a version that this program lacks. The node's own disk does not show
   * that if it is new, or was down during an upgrade. Leaders that are unknown or silent do not prevent the start.
   */
  async requireMachines(host: Host, hasJoined: boolean): Promise<void> {
    const { node, clock, signal } = this.#context;
    // A node that has just joined may be ready before the first heartbeat tells it who leads.
    if (hasJoined && host.status().silences.length === 0) await pause(clock, FIRST_HEARTBEATS_MS, signal);
    const leaders = await this.#readReports([...host.leaders().values()].filter((leader) => leader !== node));
    const own = { ...UNREGISTERED, node, report: this.#createReporter(host).report() };
    const lack = findMissingMachine({ ...leaders, nodes: [own, ...leaders.nodes] }, node);
    if (lack !== null) throw lack;
  }

  start(host: Host): void {
    this.#host = host;
    this.#reporter = this.#createReporter(host);
    this.#duty.start();
  }

  /** Stops the controller, so that another node can take over. Never rejects. */
  handOver(): Promise<void> {
    void this.#duty.stop();
    return this.#controller.close();
  }

  /**
   * Returns whether this node has caught up since its start (see `CatchUp`). Once this is true, it
   * stays true: a replica that is copied or slow later must not take the node out of service.
   */
  async hasCaughtUp(): Promise<boolean> {
    if (this.#hasCaughtUp || this.#host === null) return this.#hasCaughtUp;
    const { node: self, ask } = this.#context;
    const catalog = this.#options.catalog();
    if (this.#mayBeUnknownStandby(catalog)) return false;
    const standbyNodes = catalog === null ? [] : findStandbyNodes(catalog);
    const isInStandby = standbyNodes.includes(self);
    const needed = [...new Set([self, ...this.#host.leaders().values()])];
    // A request to a silent node would outlast the probe.
    const peers = isInStandby ? findHeardNodes(this.#host).filter((node) => standbyNodes.includes(node)) : [];
    const [reports, standbyReports] = await Promise.all([
      this.#readReports([...needed, ...peers]),
      readStandbyReports(isInStandby ? needed : [], ask),
    ]);
    const view = catalog === null ? reports : withLayout(reports, catalog);
    this.lacksMachine = findMissingMachine(reports, self) !== null;
    this.#hasCaughtUp ||=
      !this.lacksMachine &&
      reports.nodes.every(({ node, report }) => report !== null || !needed.includes(node)) &&
      this.#catchUp.findIncomplete(view).length === 0 &&
      (!isInStandby || this.#catchUp.findOutOfSync(situationOf(view, { standbyReports })).length === 0);
    return this.#hasCaughtUp;
  }

  /** Returns the replicas of this node for the live page. */
  liveReplicas(): readonly LiveReplica[] {
    return this.#reporter === null ? [] : toLiveReplicas(this.#reporter.report());
  }

  /** Answers the requests of controllers and operators, by topic. */
  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [TOPICS.report]: (content) => {
      if (this.#reporter === null)
        throw new QuorateError("NOT_FORMED", `node ${this.#context.node} does not serve yet`, {
          outcome: "not-applied",
        });
      const report = this.#reporter.report();
      if (content.length === 0) return nodeReportCodec.encode(report);
      return nodeReportCodec.encode(toBriefReport(report, decodeContent(briefReportRequestCodec, content)));
    },
    [TOPICS.step]: (content) => this.#startStep(decodeContent(stepCodec, content)),
    [TOPICS.placement]: (content) => {
      const request = decodeContent(placementRequestCodec, content);
      return encodePlacementStatus({ ...this.#controller.status(request.group), problem: this.#duty.problem }, request);
    },
    [TOPICS.roundTrips]: async (content) =>
      roundTripCodecs.answer.encode(await this.#roundTrips.measure(decodeContent(roundTripCodecs.request, content))),
    [TOPICS.echo]: () => new Uint8Array(0),
    [TOPICS.forward]: (bytes) => {
      const { node, topic, content } = decodeContent(forwardedRequestCodec, bytes);
      return this.#context.ask(node, topic, content);
    },
  };

  /** Only its entry in the catalog tells whether a non-voter is in the standby site. */
  #mayBeUnknownStandby(catalog: CatalogState | null): boolean {
    const main = this.#context.mainReplica()?.state();
    const hasStandby = (catalog?.standby ?? main?.membership.members.standby) !== undefined;
    if (!hasStandby || main?.role === "leader" || main?.role === "follower") return false;
    return catalog?.nodes.some(({ node, state }) => node === this.#context.node && state !== "removed") !== true;
  }

  #createReporter(host: Host): NodeReporter {
    const { clock, replicas } = this.#context;
    const { machines, repairAfterMs } = this.#options;
    return new NodeReporter({
      clock,
      host,
      replicas,
      machines,
      ...(repairAfterMs === undefined ? {} : { repairAfterMs }),
    });
  }

  #readReports(nodes: readonly number[]): Promise<View> {
    return readView({ nodes: [...new Set(nodes)].map((node) => ({ ...UNREGISTERED, node })) }, this.#context.ask);
  }

  #startStep(step: Step): Promise<Uint8Array> {
    const { node, replicas } = this.#context;
    const replica = replicas().find(({ group }) => group === step.group);
    if (replica === undefined) {
      const message = `node ${node} has no replica of group ${step.group}`;
      throw new QuorateError("NO_LEADER", message, { outcome: "not-applied" });
    }
    return new Promise((resolve, reject) =>
      this.#options.startStep(step, replica, (error) => (error === null ? resolve(new Uint8Array(0)) : reject(error))),
    );
  }
}

/** Adds what decides how many replicas each site gets. Readiness waits for no more than the default number of voters. */
function withLayout(reports: View, { nodes, sites, standby }: CatalogState): View {
  const replicas = Math.min(sites?.replicas ?? REPLICAS, REPLICAS);
  if (standby === undefined) return { ...reports, replicas };
  const registered = nodes
    .filter(({ state }) => state !== "removed")
    .map((entry) => ({ ...entry, report: reports.nodes.find(({ node }) => node === entry.node)?.report ?? null }));
  const others = reports.nodes.filter(({ node }) => registered.every((entry) => entry.node !== node));
  return { replicas, standby, nodes: [...registered, ...others] };
}
