import { crc32c, QuorateError } from "@quorate/base";
import { nameArbiter } from "@quorate/catalog";
import { type ArbiterRecord, arbiterRecordCodec, type Decision, judge, type NodeHoldings } from "@quorate/cluster";
import type { Composite } from "@quorate/machine";
import type { Entry, LogTail } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { TwoSites } from "./two-sites.ts";

const TRIAL_MS = 200;
const FIRST = "0.0";
const TRIAL: Omit<Decision, "arbiter" | "marks"> = {
  number: 1,
  base: { number: 0, id: 0 },
  site: "",
  participants: [],
  isConfirmed: true,
  isRetry: false,
  lockPauseMs: null,
  acceptsLoss: false,
  revision: 0,
};

/** Compares the logs of all timelines, and asks all the time what a failover would lose. */
export class StandbyGhost extends IgnoringObserver {
  /** Whether an operator has accepted a loss. */
  mayLose = false;
  onLossAccepted: () => void = () => undefined;
  /** The highest revision of the main group in the first timeline. */
  oldRevision = 0;
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  /** By group and slot: the entry in each timeline. */
  readonly #entries = new Map<string, Map<string, string>>();
  /** By group: the last slot that each node has applied in the first timeline. */
  readonly #appliedTo = new Map<number, Map<number, number>>();
  /** By timeline and group: the first slot that differs from the first timeline. */
  readonly #lostFrom = new Map<string, number>();

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    super();
    this.#cluster = cluster;
    cluster.observe(this);
    this.#run = run;
  }

  override applied(node: number, entry: Entry, _tookEffect: boolean, { revision }: Composite, group: number): void {
    this.#applied(this.#cluster.node(node), group, entry, revision);
  }

  /** Checks Y12 until a failover begins. */
  async tryFailovers(sites: TwoSites): Promise<void> {
    const [arbiter] = sites.arbiter;
    const reader = sites.arbiterCluster?.connect();
    for (let last: ArbiterRecord | null = null; ; await sites.world.sleep(TRIAL_MS)) {
      // In this order: the marks vouch for what was chosen before they are read.
      const chosenTo = new Map([...this.#appliedTo].map(([group, slots]) => [group, Math.max(...slots.values())]));
      const record = await readRecord(reader);
      if (sites.cluster.nodes.some((node) => node.isUp && (timelineOf(node) ?? FIRST) !== FIRST)) return;
      if (record !== null && record.id === last?.id) this.#compareMarks(last, record);
      last = record;
      const name = record === null ? "" : nameArbiter(arbiter!.endpoint, record.id);
      const decision = { ...TRIAL, arbiter: name, marks: record?.marks ?? [] };
      for (const site of [sites.east, sites.west])
        for (const nodes of subsetsOf(site.flatMap(holdingsOf))) this.#tryFailover(decision, nodes, chosenTo);
    }
  }

  #applied(node: VirtualNode, group: number, { slot, origin, kind, anchored, bytes }: Entry, revision: number): void {
    const timeline = timelineOf(node)!;
    const place = `slot ${slot} of group ${group}`;
    const value = `${origin} ${kind} ${crc32c(bytes)}`;
    const values = this.#entries.getOrInsertComputed(place, () => new Map());
    if ((values.get(timeline) ?? value) !== value)
      this.#run.fail("Y3", `node ${node.id} has another entry in ${place}`);
    values.set(timeline, value);
    if (!this.mayLose && new Set(values.values()).size > 1)
      this.#run.fail("Y1", `two timelines differ in ${place}, although no loss was accepted`);
    const appliedTo = this.#appliedTo.get(group) ?? new Map<number, number>();
    if (timeline === FIRST) {
      this.#appliedTo.set(group, appliedTo.set(node.id, Math.max(slot, appliedTo.get(node.id) ?? 0)));
      if (group === MAIN_GROUP) this.oldRevision = Math.max(this.oldRevision, revision);
    } else if (values.has(FIRST)) {
      const log = `${timeline} ${group}`;
      const lostFrom = this.#lostFrom.get(log) ?? Infinity;
      const { participants = [] } = node.assembled.host!.timelines!.current.takeover ?? {};
      if (values.get(FIRST) !== value) {
        this.#lostFrom.set(log, Math.min(slot, lostFrom));
        if (participants.some((each) => (appliedTo.get(each.node) ?? 0) >= slot))
          this.#run.fail("Y2", `${place} is lost, although a participant had applied it`);
      } else if (anchored && slot > lostFrom) this.#run.fail("Y2", `${place} takes effect without slot ${lostFrom}`);
    }
  }

  #compareMarks(before: ArbiterRecord, after: ArbiterRecord): void {
    for (const { group, ballot } of before.timeline.number === after.timeline.number ? before.marks : [])
      if ((after.marks.find((mark) => mark.group === group)?.ballot ?? 0) < ballot)
        this.#run.fail("Y12", `a deposed leader has replaced the mark of group ${group}`);
  }

  #tryFailover(decision: Decision, nodes: readonly NodeHoldings[], chosenTo: ReadonlyMap<number, number>): void {
    for (const { group } of judge(decision, nodes).filter(({ why }) => why === "")) {
      const tails = nodes.flatMap(({ groups }) => groups.find((each) => each.group === group)?.tail ?? []);
      for (let slot = Math.max(...tails.map((tail) => tail.chosenTo)) + 1; slot <= (chosenTo.get(group) ?? 0); slot++)
        if (!tails.some((tail) => hasVote(tail, slot)))
          this.#run.fail("Y12", `nodes ${nodes.map(({ node }) => node).join()} lack slot ${slot} of group ${group}`);
    }
  }
}

/** Returns null if there is no arbiter, or if it has no record or does not answer. */
export async function readRecord(reader: VirtualClient | undefined): Promise<ArbiterRecord | null> {
  const page = await reader?.kv.range({ prefix: "standby/" }, { timeoutMs: 500 }).catch(unlessBug);
  const [entry] = page?.entries ?? [];
  return entry === undefined ? null : arbiterRecordCodec.decode(entry.value);
}

/** Turns the failure of a call into `undefined`. */
export function unlessBug(error: unknown): undefined {
  if (!(error instanceof QuorateError)) throw error;
  return undefined;
}

function timelineOf(node: VirtualNode): string | null {
  const current = node.assembled.host?.timelines?.current;
  return current === undefined ? null : `${current.number}.${current.id}`;
}

function hasVote({ runs }: LogTail, slot: number): boolean {
  return (runs.find(({ slotTo }) => slot <= slotTo)?.ballot ?? 0) !== 0;
}

function holdingsOf(node: VirtualNode): readonly NodeHoldings[] {
  const replicas = node.isUp ? node.assembled.host?.timelines?.describeReplicas() : undefined;
  if (typeof replicas !== "object") return [];
  const groups = replicas.map((replica) => ({ ...replica, isProvisional: false, silentMs: null }));
  return [{ node: node.id, incarnation: node.assembled.incarnation(), groupCount: 0, groups, left: [] }];
}

/** Even a minority counts, because it could be part of the majority of a larger site. */
function subsetsOf<T>(all: readonly T[]): readonly (readonly T[])[] {
  return Array.from({ length: 2 ** all.length - 1 }, (_, bits) => all.filter((_item, at) => ((bits + 1) >> at) & 1));
}
