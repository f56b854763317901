import type { Clock } from "@quorate/base";
import { catalogMachine, type CatalogState, rangesOf } from "@quorate/catalog";
import { LOCATE_TOPIC, locateCodecs } from "@quorate/client";
import { NAMES_TOPIC, namesCodecs } from "@quorate/kv";
import type { Replica } from "@quorate/log";
import type { MachineDefinition, Shape } from "@quorate/machine";
import { type AskNode, RANGE_LIMITS, RANGE_TOPICS, rangeCodecs, type RangeLimits } from "@quorate/placement";
import type { LiveRanges, Quorate } from "@quorate/sdk";
import type { KeyedGroups } from "../groups/keyed-groups.ts";
import type { Bugs } from "../runtime/bugs.ts";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import { readNames } from "./keyspace-names.ts";
import { Locator } from "./locator.ts";
import { Mover, type MoveSlice } from "./mover.ts";
import { OwnClient } from "../runtime/own-client.ts";
import { queryLocally } from "../runtime/read-locally.ts";
import { RangeController } from "./range-controller.ts";
import { RangeReporter } from "./range-reporter.ts";

/** A leader checks the size of a group this often while the group gets commands of `splitBytes`. */
const SIZE_CHECKS = 16;

/** What {@link NodeRanges} needs from its node. */
export interface NodeRangesContext {
  readonly node: number;
  readonly clock: Clock;
  readonly bugs: Bugs;
  readonly limits: Partial<RangeLimits>;
  readonly groups: KeyedGroups;
  readonly definitions: readonly MachineDefinition<Shape>[];
  /** Returns a new client that is connected to this node without a network. */
  readonly connect: () => Quorate;
  readonly ask: AskNode;
  readonly moveSlice: MoveSlice;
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
export class NodeRanges {
  readonly reporter: RangeReporter;
  readonly #context: NodeRangesContext;
  readonly #closing = new AbortController();
  readonly #client: OwnClient;
  readonly #locator: Locator;
  readonly #mover: Mover;
  readonly #controller: RangeController;
  #main: Replica | null = null;

  constructor(context: NodeRangesContext) {
    const { clock, bugs, groups, connect, definitions, ask, moveSlice } = context;
    const client = new OwnClient(clock, connect);
    const shared = {
      clock,
      bugs,
      client,
      limits: { ...RANGE_LIMITS, ...context.limits },
      signal: this.#closing.signal,
    };
    this.#context = context;
    this.#client = client;
    this.#locator = new Locator(clock, groups, client);
    this.reporter = new RangeReporter(clock, () => groups.replicas, definitions, {
      stepBytes: shared.limits.splitBytes / SIZE_CHECKS,
      onStep: (group) => bugs.guard("size check", () => this.#checkSize(group, shared.limits.splitBytes)),
    });
    const leads = (group: number): boolean =>
      groups.replicas.some((replica) => replica.group === group && replica.state().openBallot !== 0);
    const countCommands = (): number =>
      [this.#main!, ...groups.replicas].reduce((sum, replica) => sum + replica.state().commandsApplied, 0);
    this.#mover = new Mover({ ...shared, moveSlice, leads, countCommands, catalog: () => groups.catalog });
    this.#controller = new RangeController({ ...shared, ask, catalogIfLeading: () => this.#catalogIfLeading() });
  }

  /** Must be called once the node serves. */
  start(main: Replica): void {
    const wake = (): void => {
      this.#mover.wake();
      this.#controller.wake();
    };
    this.#main = main;
    this.#context.groups.onCatalog = wake;
    main.followLeader(() => this.#controller.wake());
    wake();
  }

  close(): Promise<void> {
    this.#closing.abort();
    return this.#client.close();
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
    const problem = this.#controller.problem || (this.#mover.progress[0]?.problem ?? "");
    return {
      ...(this.counts.hasRepairReport ? { repairReport: 1 } : {}),
      ...(problem === "" ? {} : { rangeProblem: problem }),
    };
  }

  /** Returns the ranges that this node leads, and the moves that it runs, for the live page. */
  async live(): Promise<LiveRanges> {
    const { catalog } = this.#context.groups;
    const ordered = catalog === null ? [] : rangesOf(catalog).moves;
    const groups = await this.reporter.report(true);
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
      return namesCodecs.answer.encode(await this.#client.use((quorate) => readNames(quorate, request)));
    },
    [RANGE_TOPICS.report]: async (content) => {
      const { node, busyMs } = this.#context;
      const groups = await this.reporter.report(decodeContent(rangeCodecs.measures, content));
      return rangeCodecs.report.encode({ node, busyMs: busyMs(), groups, moves: this.#mover.progress });
    },
    [RANGE_TOPICS.survey]: async (content) =>
      rangeCodecs.segments.encode(await this.reporter.survey(decodeContent(rangeCodecs.survey, content))),
    [RANGE_TOPICS.oversized]: () => {
      this.#controller.wake();
      return new Uint8Array(0);
    },
  };

  /** A bulk import can write several times `splitBytes` between two rounds. If this request fails, the next round does its work. */
  async #checkSize(group: number, splitBytes: number): Promise<void> {
    const { groups, ask } = this.#context;
    const replica = groups.replicas.find((each) => each.group === group);
    const leader = this.#main?.state().leader ?? 0;
    // The end of a move causes a round anyway.
    if (replica === undefined || leader === 0 || (groups.catalog?.ranges?.moves.length ?? 0) > 0) return;
    const { sizes } = await queryLocally(replica, { kind: "status" });
    if (sizes.reduce((sum, { bytes }) => sum + bytes, 0) > splitBytes)
      await ask(leader, RANGE_TOPICS.oversized, new Uint8Array(0));
  }

  #catalogIfLeading(): CatalogState | null {
    const { openBallot, versions } = this.#main!.state();
    return openBallot !== 0 && (versions.get(catalogMachine.name) ?? 0) >= 2 ? this.#context.groups.catalog : null;
  }
}
