/** Follows the stops of the diary in all groups, and checks the stop rules that show in single events (D13 to D16). */
import { QuorateError } from "@quorate/base";
import { readNote, type SnapshotHead } from "@quorate/log";
import { type Composite, type MachineStop, NO_KEEPER } from "@quorate/machine";
import { type DurableState, type Entry, type Member, nodeOf } from "@quorate/paxos";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import { readOwnPart } from "../../../world/state/impure-parts.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { ScenarioRun } from "../scenario.ts";
import { DIARY } from "./diary.ts";

export const STOP_EVENTS: readonly string[] = [
  ...["machine stopped", "machine resumed", "dispute settled", "dispute without a keeper", "keeper replaced"],
  ...["keeper is not the leader", "machine released during a dispute", "replica in doubt has applied an entry"],
];

const NO_BYTES = new Uint8Array(0);

/** What the log of one group says, after the last slot that any replica has applied. */
export class GroupStops {
  slot = 0;
  round = 0;
  keeper: number | null = null;
  stop: MachineStop | null = null;
  /** The node that has proposed the last batch in which the diary ran, on the first replica that applied it. */
  answerer = 0;
  /** The slot of the last such batch. */
  ranAt = 0;
  /** The last audit that the log has sealed. */
  sealedTo = 0;
  /** The fewest voters that the group has had in this round. */
  voterCountMin: number = Infinity;
  /** By the slot of an audit in this round, and by the hash of the diary: the nodes that had it. */
  readonly holders: Map<number, Map<number | null, Set<number>>> = new Map();
}

export class StopChecker extends IgnoringObserver {
  readonly groups: Map<number, GroupStops> = new Map();
  /** All that the logs have had. */
  readonly stops: MachineStop[] = [];
  /** While this is set, the leader can reach every voter, so it must name the last answerer. */
  areAllReachable = false;
  /** When a replica has last been so far behind that a snapshot replaced its state, before any audit could judge that. */
  overtakenMs: number = -1;
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  /** By node: the revision of the last step of the diary since the node has applied an entry. */
  readonly #steps = new Map<number, number>();
  /** By group and node. */
  readonly #states = new Map<string, Composite>();

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    super();
    this.#run = run;
    this.#cluster = cluster;
    cluster.observe(this);
  }

  stateOf(node: number, group: number): Composite | undefined {
    return this.#states.get(`${group} ${node}`);
  }

  /** See `Surroundings.onStep`. */
  diaryRuns(node: number, revision: number): void {
    this.#steps.set(node, revision);
  }

  override replicaBegan(
    node: number,
    _self: Member,
    _life: number,
    _disk: DurableState,
    state: Composite,
    group: number,
  ): void {
    this.#states.set(`${group} ${node}`, state);
    this.#steps.delete(node);
  }

  override snapshotInstalled(node: number, _head: SnapshotHead, state: Composite, group: number): void {
    if (this.stateOf(node, group)?.stops!.doubted.length === 0) this.overtakenMs = this.#run.world.nowMs;
    this.#states.set(`${group} ${node}`, state);
  }

  override snapshotBegun(node: number, { slot }: SnapshotHead, { stops }: Composite, group: number): void {
    if (stops!.doubted.length > 0)
      this.#run.fail("D14", `node ${node} doubts its state, but takes a checkpoint at slot ${slot} of group ${group}`);
  }

  override applied(node: number, entry: Entry, tookEffect: boolean, state: Composite, id: number): void {
    const stepRevision = this.#steps.get(node) ?? 0;
    this.#steps.delete(node);
    this.#states.set(`${id} ${node}`, state);
    if (!tookEffect || entry.kind !== "batch" || !state.versions.has(DIARY)) return;
    const where = `in slot ${entry.slot} of group ${id}`;
    const stops = state.stops!;
    const stop = stops.find(DIARY);
    if (stop !== null && stepRevision > stop.revisionTo && stepRevision <= state.revision)
      this.#run.fail(
        "D13",
        `the diary is stopped since revision ${stop.revisionTo}, but runs on node ${node} ${where}`,
      );
    if (stops.doubted.length > 0) this.#run.hit("replica in doubt has applied an entry");
    if ((stop !== null || stops.doubted.length > 0) && isReadable(state))
      this.#run.fail(
        stop === null ? "D14" : "D13",
        `node ${node} must answer no query of the diary ${where}, but does`,
      );
    const group = this.groups.getOrInsertComputed(id, () => new GroupStops());
    const note = readNote(entry.bytes);
    if (entry.slot > group.slot) {
      group.slot = entry.slot;
      group.sealedTo = Math.max(group.sealedTo, note?.[1] ?? 0);
      this.#followOrder(group, state, entry, where);
      const { voters } = this.#cluster.groups[id - 1]!.members.currentMembers!;
      group.voterCountMin = Math.min(group.voterCountMin, voters.length);
      if (stops.findLastSlot(DIARY) === entry.slot) [group.answerer, group.ranAt] = [nodeOf(entry.origin), entry.slot];
    }
    if (note === null || stops.keeper === null || stops.round !== group.round) return;
    const holders = group.holders.getOrInsertComputed(entry.slot, () => new Map());
    holders.getOrInsertComputed(readOwnPart(state, DIARY), () => new Set()).add(node);
  }

  #followOrder(group: GroupStops, state: Composite, { origin }: Entry, where: string): void {
    const run = this.#run;
    const { round, keeper } = state.stops!;
    const stop = state.stops!.find(DIARY);
    if (stop !== null && group.stop === null) {
      this.stops.push(stop);
      run.hit("machine stopped");
      if (this.areAllReachable && keeper !== group.answerer)
        run.fail("D15", `the stop ${where} names node ${keeper}, but node ${group.answerer} has answered last`);
    }
    if (stop === null && group.stop !== null) {
      run.hit("machine resumed");
      if (keeper !== null) run.fail("D16", `the diary resumes ${where}, during a dispute`);
    }
    if (stop?.isReleased === true) run.hit("machine released during a dispute");
    group.stop = stop;
    if (round === group.round) return;
    if (keeper === null) this.#checkSettlement(group, where);
    else if (keeper === NO_KEEPER) run.hit("dispute without a keeper");
    else if (group.keeper !== null) run.hit("keeper replaced");
    else if (keeper !== nodeOf(origin)) run.hit("keeper is not the leader");
    Object.assign(group, { round, keeper, voterCountMin: Infinity });
    group.holders.clear();
  }

  /** A state whose rows the checker cannot read may be that of the keeper. */
  #checkSettlement({ holders, keeper, voterCountMin }: GroupStops, where: string): void {
    this.#run.hit("dispute settled");
    const hasMajority = [...holders.values()].some((byHash) =>
      [...byHash.values()].some((nodes) => {
        const alike = nodes.union(byHash.get(null) ?? new Set<number>());
        return alike.has(keeper!) && 2 * alike.size > voterCountMin;
      }),
    );
    if (!hasMajority)
      this.#run.fail("D16", `the dispute is settled ${where}, but no majority has had the state of node ${keeper}`);
  }
}

/** A replica refuses a query of a stopped or doubted machine before it decodes it, and so reads no rows. */
function isReadable(state: Composite): boolean {
  try {
    state.query(DIARY, NO_BYTES);
    return true;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return error.code !== "MACHINE_STOPPED" && error.code !== "TOO_STALE";
  }
}
