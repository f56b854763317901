import { QuorateError } from "@quorate/base";
import { addressesOfArbiter, catalogMachine, type CatalogState } from "@quorate/catalog";
import type { ServedTimeline } from "@quorate/client";
import { type Host, isSameTimeline, type Replica } from "@quorate/log";
import type { CallOptions } from "@quorate/machine";
import { CONTROLLER_LOCK, type StandbyReport, standbyReportCodec, type StandbyRisk, TOPICS } from "@quorate/placement";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { type Duty, IDLE } from "../runtime/duty.ts";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import { readLocally } from "../runtime/read-locally.ts";
import { Arbiter, type ConnectArbiter } from "./arbiter.ts";
import { ArbiterError, refusal, type StandbyContext } from "./context.ts";
import { failOverHere } from "./decide.ts";
import { FailoverRetry } from "./failover-retry.ts";
import { FailoverWatch } from "./failover-watch.ts";
import type { ForcedNote } from "./forced-note.ts";
import { MarkKeeper } from "./mark-keeper.ts";
import {
  addressesCodec,
  arbiterIdCodec,
  decisionCodec,
  detachedCodec,
  failoverCodecs,
  forceCodec,
  STANDBY_TOPICS,
  surveyCodec,
} from "./messages.ts";
import { NodeFailover } from "./node-failover.ts";
import { findOwnRisks } from "./own-risks.ts";
import { proveFailover } from "./prove-failover.ts";

const TICK_MS = 500;
/** The connection to an arbiter is closed after this long without use. */
const UNUSED_MS_MAX = 30_000;
const NOTHING: Uint8Array = new Uint8Array(0);

/** What {@link NodeStandby} needs from its node. */
export interface NodeStandbyOptions extends NodeContext {
  readonly cluster: string;
  /** A node without a site runs no timer here, unless it finds a standby. */
  readonly hasSite: boolean;
  readonly forcedNote: ForcedNote;
  readonly connectArbiter: ConnectArbiter | undefined;
  /** This node's copy of the catalog; null until it is read. */
  catalog(): CatalogState | null;
  /** The addresses of all nodes of this cluster. */
  endpoints(): readonly string[];
  /** Opens the replica of a keyed group, if this node knows the group. */
  openGroup(group: number): void;
}

interface Parts {
  readonly context: StandbyContext;
  readonly keeper: MarkKeeper;
  readonly failover: NodeFailover;
  readonly retry: FailoverRetry;
  readonly watch: FailoverWatch;
}

/** Everything that a node does for a standby site, above its replicas (docs/internals/protocol-standby.md). */
export class NodeStandby implements NodePart {
  readonly #options: NodeStandbyOptions;
  readonly #duty: Duty;
  readonly #arbiters = new Map<string, { readonly arbiter: Arbiter; usedMs: number }>();
  /** Null until the node serves. */
  #parts: Parts | null = null;
  #isTicking = false;
  /** The last timeline whose failover needs nothing more from this node. */
  #finishedTimeline = 0;

  constructor(options: NodeStandbyOptions) {
    this.#options = options;
    this.#duty = options.duty("standby", { round: () => this.#tick(this.#started), wakeMs: TICK_MS });
  }

  start(host: Host, main: Replica): void {
    const context: StandbyContext = {
      ...this.#options,
      host,
      main,
      pauseMs: () => (this.#isActive ? TICK_MS : IDLE),
      readCatalog: () => readOwnCatalog(main),
      changeCatalog: (command) =>
        this.#withClient((quorate, limit) => quorate.machine(catalogMachine).call(command, limit)),
      arbiter: (name) => this.#arbiter(host, addressesOfArbiter(name)),
    };
    const failover = new NodeFailover(context);
    this.#parts = {
      context,
      failover,
      keeper: new MarkKeeper(context),
      retry: new FailoverRetry(context, failover),
      watch: new FailoverWatch(context, failover),
    };
    const hasStandby = main.state().membership.members.standby !== undefined;
    if (this.#options.hasSite || hasStandby || failover.timeline.number > 0) this.wake();
    failover.duty.start();
  }

  /** Must be called when a leader on this node has a new request for the arbiter. */
  wake(): void {
    if (this.#parts === null) return;
    this.#isTicking = true;
    this.#duty.start();
    this.#parts.keeper.duty.wake();
  }

  async close(): Promise<void> {
    await Promise.all([...this.#arbiters.values()].map(({ arbiter }) => arbiter.close()));
    this.#arbiters.clear();
  }

  /** Returns fields for the status of the node; none if it has never had a standby. */
  status(): Readonly<Record<string, string | number>> {
    if (this.#parts === null || !this.#isConcerned(this.#parts)) return {};
    const { timeline, problem, groups } = this.#report();
    return {
      timeline,
      standbyLagMs: Math.max(0, ...groups.map(({ lagMs }) => lagMs)),
      standbyLagEntries: groups.reduce((sum, { lagSlots }) => sum + lagSlots, 0),
      groupsOutOfSync: groups.filter(({ state }) => state !== "in-sync" && state !== "asynchronous").length,
      standbyProblem: problem,
      standbyRisks: this.findRisks().join(" "),
    };
  }

  /** Returns why the standby protects less than its settings promise, as far as this node sees. */
  findRisks(): readonly StandbyRisk[] {
    const catalog = this.#options.catalog();
    if (this.#parts === null || catalog?.standby === undefined) return [];
    return findOwnRisks(this.#parts.context, catalog, this.#report());
  }

  /** Returns null while a failover is neither possible nor over, so that clients learn nothing new. */
  timelineForClients(): ServedTimeline | null {
    if (this.#parts === null || !this.#isTicking || !this.#isConcerned(this.#parts)) return null;
    const { clusterId, current } = this.#parts.context.host.timelines!;
    return current.isOpen ? { clusterId, number: current.number } : null;
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [TOPICS.standby]: () => standbyReportCodec.encode(this.#report()),
    [STANDBY_TOPICS.survey]: async () => surveyCodec.encode(await this.#started.failover.survey()),
    [STANDBY_TOPICS.detach]: async (content) =>
      detachedCodec.encode(await this.#started.failover.detach(decodeContent(decisionCodec, content))),
    [STANDBY_TOPICS.failover]: async (content) => {
      const { context, failover } = this.#started;
      return failoverCodecs.result.encode(
        await failOverHere(context, failover, decodeContent(failoverCodecs.request, content)),
      );
    },
    [STANDBY_TOPICS.fallBack]: (content) => {
      this.#started.keeper.permit = decodeContent(forceCodec, content);
      this.wake();
      return NOTHING;
    },
    [STANDBY_TOPICS.tryArbiter]: async (content) => {
      const arbiter = this.#started.context.arbiter(decodeContent(addressesCodec, content).addresses);
      if ((await arbiter.findEndpoints()).some((endpoint) => this.#options.endpoints().includes(endpoint)))
        throw refusal("it is a node of this cluster. The arbiter must be another cluster, at a third place");
      return arbiterIdCodec.encode({ id: (await arbiter.read()).id });
    },
  };

  get #started(): Parts {
    if (this.#parts !== null) return this.#parts;
    throw new QuorateError("NOT_FORMED", `node ${this.#options.node} does not serve yet`, { outcome: "not-applied" });
  }

  #isConcerned({ context, failover }: Parts): boolean {
    return failover.timeline.number > 0 || context.main.state().membership.members.standby !== undefined;
  }

  /** The main group may lose its standby before the others do. */
  get #isActive(): boolean {
    return this.#isConcerned(this.#started) || this.#arbiters.size > 0 || this.#started.keeper.permit !== null;
  }

  #report(): StandbyReport {
    const { keeper, failover, retry, watch } = this.#started;
    const { problem } = this.#duty;
    const unfinished = problem === "" ? "" : `the catalog has not recorded the failover: ${problem}`;
    const problems = [retry.duty.problem, failover.problem, unfinished, keeper.duty.problem, watch.duty.problem];
    return {
      timeline: failover.timeline.number,
      isPaused: !failover.timeline.isOpen,
      mayFallBack: keeper.permit !== null,
      isForced: keeper.permit?.isForced ?? false,
      problem: (problems.find((each) => each !== "") ?? "").slice(0, 2_000),
      groups: keeper.groups,
      lacksArbiter: [...keeper.duty.errors, ...watch.duty.errors].some((error) => error instanceof ArbiterError),
    };
  }

  #tick(parts: Parts): number {
    const { keeper, watch, retry, failover } = parts;
    if (this.#isActive) {
      keeper.duty.start();
      watch.duty.start();
      retry.duty.start();
    }
    const { isOpen, number } = failover.timeline;
    if (isOpen && number > this.#finishedTimeline) this.#duty.spawn("finish", () => this.#finish(parts));
    for (const [addresses, { arbiter, usedMs }] of this.#arbiters) {
      if (this.#options.clock.nowMs() - usedMs < UNUSED_MS_MAX) continue;
      this.#arbiters.delete(addresses);
      void arbiter.close();
    }
    return TICK_MS;
  }

  /** Starts the groups of which no replica has survived, and records the failover in the catalog. */
  async #finish({ context: { host, main, node }, failover: { timeline, detached } }: Parts): Promise<void> {
    const { takeover, number, id } = timeline;
    if (takeover === null || detached === null) {
      this.#finishedTimeline = number;
      return;
    }
    const catalog = await readOwnCatalog(main);
    const stored = new Set(host.storedGroups().map(({ group }) => group));
    const left = host.timelines!.describeLeft();
    const missing = catalog.groups.flatMap(({ timeline: createdIn = 0 }, index) => {
      const group = FIRST_KEYED_GROUP + index;
      const { voters = takeover.participants, emptyAt = 0 } =
        takeover.groups.find((each) => each.group === group) ?? {};
      const isMissing = !stored.has(group) || left.some((each) => each.group === group && each.slot < emptyAt);
      return createdIn !== number && isMissing && voters.some((voter) => voter.node === node) ? [group] : [];
    });
    for (const group of missing) this.#options.openGroup(group);
    if (catalog.timeline !== undefined && isSameTimeline(catalog.timeline, timeline)) {
      if (missing.length === 0) this.#finishedTimeline = number;
    } else if (main.state().openBallot !== 0) {
      const { site: to, participants } = detached.decision;
      const command = {
        kind: "fail-over",
        to,
        participants,
        timeline: { number, id, isLossy: takeover.start.isLossy },
      } as const;
      const proof = proveFailover(takeover, detached.decision, catalog);
      await this.#withClient(async (quorate, limit) => {
        // Its holder is gone, and the session would last for half a minute.
        await quorate.lock.forceRelease(CONTROLLER_LOCK, { now: true, reason: "failover", ...limit });
        await quorate.machine(catalogMachine).call(proof === null ? command : { ...command, proof }, limit);
      });
    }
  }

  async #withClient(work: (quorate: Quorate, limit: CallOptions) => Promise<unknown>): Promise<void> {
    const { client, signal } = this.#options;
    await client.use((quorate) => work(quorate, { timeoutMs: 5_000, signal }), 0);
  }

  #arbiter(host: Host, addresses: string): Arbiter {
    const { node, cluster, clock, connectArbiter } = this.#options;
    if (connectArbiter === undefined) throw refusal("this program cannot connect to an arbiter");
    if (this.#options.signal.aborted) throw new QuorateError("CLOSED", "the node stops", { outcome: "not-applied" });
    const name = `${cluster}/${host.timelines!.clusterId.toString(16)}`;
    const arbiter = this.#arbiters.get(addresses)?.arbiter ?? new Arbiter(addresses, name, connectArbiter, node, clock);
    this.#arbiters.set(addresses, { arbiter, usedMs: clock.nowMs() });
    return arbiter;
  }
}

async function readOwnCatalog(main: Replica): Promise<CatalogState> {
  const { name, codecs } = catalogMachine;
  return codecs.answer.decode((await readLocally(main, name, codecs.query.encode(null))).bytes);
}
