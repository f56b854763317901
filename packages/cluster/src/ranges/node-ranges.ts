import { catalogMachine, type CatalogState, rangesOf } from "@quorate/catalog";
import { LOCATE_TOPIC, locateCodecs } from "@quorate/client";
import { NAMES_TOPIC, namesCodecs } from "@quorate/kv";
import type { Host, Replica } from "@quorate/log";
import type { MachineDefinition, Shape } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { countGroupsForNodes, RANGE_LIMITS, RANGE_TOPICS, rangeCodecs, type RangeLimits } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import type { LiveRanges } from "@quorate/sdk";
import type { KeyedGroups } from "../groups/keyed-groups.ts";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import type { NodeTransactions } from "../transactions/node-transactions.ts";
import { readNames } from "./keyspace-names.ts";
import { Locator } from "./locator.ts";
import { Mover } from "./mover.ts";
import { queryLocally } from "../runtime/read-locally.ts";
import { RangeController } from "./range-controller.ts";
import { RangeReporter } from "./range-reporter.ts";
import { type MoveRequest, SliceMove } from "./slice-move.ts";
import { lowestLateBytes } from "./split-rules.ts";

/** A leader checks the size of a group this often while the group gets commands of `splitBytes`. */
const SIZE_CHECKS = 16;

/** What {@link NodeRanges} needs from its node. */
export interface NodeRangesContext extends NodeContext {
  readonly limits: Partial<RangeLimits>;
  readonly hasChosenGroups: boolean;
  readonly repairAfterMs?: number | undefined;
  readonly groups: KeyedGroups;
  readonly definitions: readonly MachineDefinition<Shape>[];
  readonly transactions: NodeTransactions;
  /** See `AssembleNodeOptions.busyMs`. */
  readonly busyMs: () => number;
}

/** Figures about ranges for the metrics of one node. */
export interface RangeCounts {
  /** What this node has moved since it started. */
  readonly slices: number;
  readonly bytes: number;
  /** The keyed groups and the ordered moves in the cluster. */
  readonly groups: number;
  readonly moves: number;
  readonly hasRepairReport: boolean;
}

/** The work of one node on ranges: it answers lookups, reports its groups, runs moves, and may control them. */
export class NodeRanges implements NodePart {
  readonly #reporter: RangeReporter;
  readonly #context: NodeRangesContext;
  readonly #locator: Locator;
  readonly #mover: Mover;
  readonly #controller: RangeController;

  constructor(context: NodeRangesContext) {
    const { clock, bugs, groups, client, definitions, transactions } = context;
    const shared = { ...context, limits: { ...RANGE_LIMITS, ...context.limits } };
    this.#context = context;
    this.#locator = new Locator(clock, groups, client);
    this.#reporter = new RangeReporter(clock, () => groups.replicas, definitions, {
      stepBytes: shared.limits.splitBytes / SIZE_CHECKS,
      onStep: (group) => bugs.guard("size check", () => this.#checkSize(group, shared.limits)),
    });
    const prepareSlice = (request: MoveRequest): SliceMove => this.prepareSlice(request);
    this.#mover = new Mover({ ...shared, calls: transactions.calls, prepareSlice, catalog: () => groups.catalog });
    this.#controller = new RangeController({
      ...shared,
      catalogIfLeading: () => this.#catalogIfLeading(),
    });
  }

  serve({ group }: Replica, served: ServedReplica): ServedReplica {
    return group === MAIN_GROUP ? served : this.#reporter.observe(group, served);
  }

  start(_host: Host, main: Replica): void {
    const wake = (): void => {
      this.#mover.duty.start();
      this.#controller.duty.wake();
    };
    this.#context.groups.onCatalog = wake;
    main.followLeader(() => this.#controller.duty.wake());
    wake();
  }

  /** A slice that is under way still moves, as long as the node runs. */
  handOver(): void {
    void this.#controller.duty.stop();
    void this.#mover.duty.stop();
  }

  prepareSlice(request: MoveRequest): SliceMove {
    const { definitions, transactions } = this.#context;
    const endsSessions =
      definitions.find(({ name }) => name === request.machine)?.sharding?.endsSessionsOnMove === true;
    return new SliceMove({ ...transactions.contextFor(request.to), endsSessions }, request);
  }

  get counts(): RangeCounts {
    const { catalog } = this.#context.groups;
    const { moves = [], report = null } = catalog?.ranges ?? {};
    return {
      ...this.#mover.totals,
      groups: catalog?.groups.length ?? 0,
      moves: moves.length,
      hasRepairReport: report !== null,
    };
  }

  /** Returns fields for the status of the node; none while all is well. */
  status(): Readonly<Record<string, string | number>> {
    const problem = this.#controller.duty.problem || (this.#mover.progress[0]?.problem ?? "");
    const advice = this.#controller.mergeAdvice;
    return {
      ...(advice === null ? {} : { groupsInUse: advice[0], groupsAdvised: advice[1] }),
      ...(this.counts.hasRepairReport ? { repairReport: 1 } : {}),
      ...(problem === "" ? {} : { rangeProblem: problem }),
    };
  }

  /** Returns the ranges that this node leads, and the moves that it runs, for the live page. */
  async live(): Promise<LiveRanges> {
    const { catalog } = this.#context.groups;
    const ordered = catalog === null ? [] : rangesOf(catalog).moves;
    const groups = await this.#reporter.report(true);
    return {
      owned: groups.flatMap(({ group, revision, ranges }) => ranges.map((range) => ({ ...range, group, revision }))),
      moves: this.#mover.progress.flatMap(({ id, bytes: moved }) =>
        ordered.filter((move) => move.id === id).map(({ from, to, why, bytes }) => ({ from, to, why, bytes, moved })),
      ),
    };
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [LOCATE_TOPIC]: async (content) =>
      locateCodecs.answer.encode(await this.#locator.locate(decodeContent(locateCodecs.request, content))),
    [NAMES_TOPIC]: async (content) => {
      const request = decodeContent(namesCodecs.request, content);
      return namesCodecs.answer.encode(await this.#context.client.use((quorate) => readNames(quorate, request)));
    },
    [RANGE_TOPICS.report]: async (content) => {
      const { node, busyMs } = this.#context;
      const groups = await this.#reporter.report(decodeContent(rangeCodecs.measures, content));
      return rangeCodecs.report.encode({ node, busyMs: busyMs(), groups, moves: this.#mover.progress });
    },
    [RANGE_TOPICS.survey]: async (content) =>
      rangeCodecs.segments.encode(await this.#reporter.survey(decodeContent(rangeCodecs.survey, content))),
    [RANGE_TOPICS.rules]: () => {
      const { splitBytes, splitLateBytes = 0 } = { ...RANGE_LIMITS, ...this.#context.limits };
      return rangeCodecs.rules.encode({ splitBytes, splitLateBytes, addsGroups: !this.#context.hasChosenGroups });
    },
    [RANGE_TOPICS.transactions]: () => {
      const counts = [...this.#context.transactions.outcomes.values()];
      return rangeCodecs.transactions.encode(counts.reduce((sum, count) => sum + count, 0));
    },
    [RANGE_TOPICS.oversized]: () => {
      this.#controller.duty.wake();
      return new Uint8Array(0);
    },
  };

  /** A bulk import can write several times `splitBytes` between two rounds. If this request fails, the next round does its work. */
  async #checkSize(group: number, limits: RangeLimits): Promise<void> {
    const { groups, ask } = this.#context;
    const replica = groups.replicas.find((each) => each.group === group);
    const leader = this.#context.mainReplica()?.state().leader ?? 0;
    // The end of a move causes a round anyway.
    if (replica === undefined || leader === 0 || (groups.catalog?.ranges?.moves.length ?? 0) > 0) return;
    const isLate = groups.catalog !== null && countGroupsForNodes(groups.catalog) === 1;
    const splitBytes = isLate ? lowestLateBytes([limits]) : limits.splitBytes;
    const { sizes } = await queryLocally(replica, { kind: "status" });
    // From two thirds on, its tail may be split off.
    if (3 * sizes.reduce((sum, { bytes }) => sum + bytes, 0) > 2 * splitBytes)
      await ask(leader, RANGE_TOPICS.oversized, new Uint8Array(0));
  }

  #catalogIfLeading(): CatalogState | null {
    const { openBallot = 0, versions } = this.#context.mainReplica()?.state() ?? {};
    return openBallot !== 0 && (versions?.get(catalogMachine.name) ?? 0) >= 2 ? this.#context.groups.catalog : null;
  }
}
