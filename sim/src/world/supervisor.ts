import type { Code, QuorateError } from "@quorate/base";
import { checkWholeSnapshot, type MemoryDisk, type ReplicaState } from "@quorate/log";
import { MAIN_GROUP } from "@quorate/ranges";
import { DiskCondition } from "./disk-condition.ts";
import { type CopiedGroup, copyDisk, type DiskCopy, findOutdatedGroups, isKnownAsOld } from "./disk-copy.ts";
import type { Process } from "./process.ts";
import type { NodeView } from "./surroundings.ts";

/** Interval between two reads of a node's status, in simulated milliseconds. */
const CHECK_MS = 50;
/** Time until the operator notices that the peers ignore a node with an old copy of its disk. */
const OLD_COPY_NOTICED_MS = 1500;
/** Time within which a serving replica must report the unreadable slots of a damaged disk. */
const DAMAGE_REPORTED_MS = 500;
/** A process that stopped serving is restarted after this time. */
const RESTART_MS = 500;

/**
 * Stands for the process supervisor and the operator of one machine. Faults stop the node and damage its disk through
 * this class. So it knows which errors are to be expected, and does what their messages say.
 */
export class Supervisor {
  /** While this is set, no fault brings the machine back. */
  keepsDown = false;
  /** Called when the node has started with an empty disk. Somebody must then make it a member again. */
  onRejoined: () => void = () => undefined;
  readonly #node: NodeView;
  /** What faults have done to the disk. */
  readonly #condition = new DiskCondition();
  #hasRejoined = false;
  #isWatching = false;
  /** Whether the process has failed with an expected error, and will be restarted. */
  #hasFailed = false;
  /** The process that hands over its groups, if there is one. */
  #stopping: Process | null = null;
  /** When the replica of the current process began to serve. */
  #servesFromMs = Infinity;
  /** The copy of the disk that a fault may put back later. */
  #copy: DiskCopy | null = null;

  constructor(node: NodeView) {
    this.#node = node;
  }

  /** Whether synced data was damaged, and the node has not repaired it yet. */
  get hasDamage(): boolean {
    return this.#condition.hasFoundDamage(Infinity);
  }

  /** Whether the node serves, and nothing is wrong with its disk or will stop it. */
  get isWell(): boolean {
    const hasProblem = this.hasDamage || this.#condition.isOldCopy || this.#hasFailed;
    return this.#node.running?.hasStarted === true && this.#stopping !== this.#node.process && !hasProblem;
  }

  /** Starts a process unless one runs. */
  start(): void {
    const node = this.#node;
    // A process supervisor does not wait for an orderly stop forever.
    if (this.#stopping === node.process) node.kill();
    if (node.process !== null || this.keepsDown) return;
    // The operator has noticed that the peers ignore this node, and replaces the disk.
    if (this.#condition.hasUsedOldCopy(node.startCount)) return this.rejoin();
    const running = node.launch();
    running.started.catch((error: unknown) => running.fail(error));
  }

  /** Lets the process hand over its groups and close its log before it ends. A node that still starts just ends. */
  stop(): void {
    const node = this.#node;
    const { running } = node;
    if (running === null || this.#stopping === running.process) return;
    if (!running.hasStarted) return node.kill();
    this.#stopping = running.process;
    const stopped = (): void => node.cluster.coverage.hit("node stopped in an orderly way");
    running.process.enter(() => void node.stop().then(stopped, (error: unknown) => running.fail(error)));
  }

  /** Replaces the disk by an empty one, as after a loss of the machine. The next process is not told about the loss. */
  wipe(): void {
    this.#node.cutPower();
    this.#node.wipe();
    this.#condition.wiped();
  }

  /** Replaces the disk by an empty one and lets the node join the cluster. Its new incarnation replaces the old one. */
  rejoin(): void {
    this.wipe();
    this.#node.configure({ join: true });
    this.#hasRejoined = true;
    this.#condition.isWiped = false;
    this.start();
    this.onRejoined();
  }

  /** Makes the next sync of a matching file fail, unless the returned function is called first. */
  failSync(matches: (path: string) => boolean): () => void {
    if (this.#node.process === null) return () => undefined;
    this.#condition.expectError("LOG_FAILED");
    return this.#node.disk.failSync(matches);
  }

  /** Flips bits in synced data. Does nothing if nothing was synced. */
  flipSyncedBits(randomBits: number): void {
    if (this.#node.disk.damage.flipSyncedBits(randomBits)) this.#recordDamage();
  }

  /** Flips a bit in a snapshot. The running process must find and repair that. */
  rotRows(path: string, randomBits: number): void {
    const { disk, startCount } = this.#node;
    disk.damage.flipBit(path, (randomBits >>> 3) % disk.memory.bytes(path).length, randomBits % 8);
    this.#recordDamage(this.#condition.hasUnfoundDamage(startCount) ? startCount + 1 : startCount);
  }

  /** Makes a synced block unreadable. Does nothing if nothing was synced. */
  spoilBlock(randomBits: number): void {
    if (!this.#node.disk.damage.spoilBlock(randomBits)) return;
    this.#recordDamage();
    // Until the whole block is written again, a write to a part of it fails.
    this.#condition.hasBadBlock = true;
    this.#condition.expectError("LOG_FAILED");
  }

  /** Loses the next write to the log, or sends it to a wrong position. */
  spoilWrite(kind: "lost" | "misdirected", randomBits: number): void {
    if (this.#node.process === null) return;
    this.#node.disk.damage.spoilNextWrite(kind, randomBits);
    this.#recordDamage();
  }

  /** Puts an old copy of the disk back if that is allowed, or else makes a copy for later. */
  swapCopy(): void {
    const node = this.#node;
    if (this.putBackCopy() || !node.areAllServing) return;
    const memberships = node.replicas.map((replica) => replica.state().membership.members);
    this.#copy =
      copyDisk(node, node.assembled.host!.status().walUnit, memberships, node.cluster.time.nowMs) ?? this.#copy;
  }

  /**
   * Puts an old copy of the disk back. Returns false if that is not allowed. In each group of which
   * the copy lacks data, the other voters must know that the copy is old. The cluster must also
   * survive the loss of this data.
   */
  putBackCopy(): boolean {
    const [node, copy] = [this.#node, this.#copy];
    const { id, incarnation, disk } = node;
    const { dataLossGuard, groups, nodes, name } = node.cluster;
    // A damaged disk may not show everything that the node has written.
    if (copy?.incarnation !== incarnation || dataLossGuard.isLost(id, incarnation)) return false;
    const outdated = findOutdatedGroups(name, copy, disk.memory, groups);
    if (outdated.length === 0 || !outdated.every((group) => isKnownAsOld(name, copy, id, group, nodes))) return false;
    if (!dataLossGuard.tryLose(node)) return false;
    this.#putBack(copy.disk, outdated);
    return true;
  }

  /** From now on, regularly reads the state of all replicas, and reacts to damage and errors in it. */
  watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const { cluster } = this.#node;
    const check = (): void => {
      if (this.#node.process?.isStopped !== true) for (const { id } of cluster.groups) this.checkStateIn(id);
      cluster.time.after(CHECK_MS, check);
    };
    cluster.time.after(CHECK_MS, check);
  }

  /** Reads the state of one replica, and reacts to errors in it. Returns null if the node does not serve this group. */
  checkStateIn(group: number): ReplicaState | null {
    const { running, cluster } = this.#node;
    const state = this.#node.replicaOf(group)?.state();
    if (state === undefined) return null;
    cluster.hash.add(state.chosenTo);
    cluster.hash.add(state.digest);
    cluster.hash.add(state.ballot);
    this.#handleDamage();
    // The node may have been restarted because of the damage.
    if (state.error !== null) running!.fail(state.error);
    return state;
  }

  processStarts(): void {
    const node = this.#node;
    this.#hasFailed = false;
    this.#servesFromMs = Infinity;
    this.#condition.processStarts({
      hasLastRelease: node.cluster.hasLastRelease(node),
      failsSync: node.disk.failsSync,
    });
  }

  beganToServe(): void {
    const { coverage, time } = this.#node.cluster;
    this.#servesFromMs = time.nowMs;
    if (this.#hasRejoined) coverage.hit("node with a wiped disk serves again");
    this.#condition.isWiped = false;
    this.#checkGapIsReported();
  }

  /** Returns whether a known cause explains why the process has stopped serving. If so, it is restarted. */
  handleFailure(error: QuorateError): boolean {
    if (error.code === "CLOSED") return true;
    this.#node.cluster.observer.processFailed(this.#node.id, error);
    if (!this.#condition.isExpected(error.code)) return false;
    if (!this.#hasFailed) this.#scheduleRestart(error.code);
    this.#hasFailed = true;
    return true;
  }

  /** Checks M2 for whole write units. Most hold only chosen entries, whose loss other safeguards hide. */
  #checkGapIsReported(): void {
    const { id, disk, cluster, assembled } = this.#node;
    const gap = disk.damage.findGap();
    if (gap === undefined || assembled.host!.status().faults.some(({ file }) => file.startsWith("wal/"))) return;
    const what = `a synced write is missing in ${gap.path} at byte ${gap.position}`;
    cluster.report("M2", `node ${id} has recovered its log and reports no damage, but ${what}`);
  }

  #putBack(copy: MemoryDisk, outdatedGroups: readonly CopiedGroup[]): void {
    const node = this.#node;
    const { observer, coverage, time } = node.cluster;
    node.cutPower();
    node.disk.replaceBy(copy);
    for (const { id } of outdatedGroups) observer.diskReplaced(node.id, false, id);
    this.#condition.replacedByOldCopy(node.startCount + 1);
    this.#copy = null;
    coverage.hit("old copy of a disk put back");
    this.start();
    const { process } = node;
    time.after(OLD_COPY_NOTICED_MS, () => {
      if (node.process === process) this.rejoin();
    });
  }

  #recordDamage(foundBy: number = this.#node.startCount + 1): void {
    this.#condition.damaged(foundBy);
    this.#node.cluster.observer.diskDamaged(this.#node.id);
    this.watch();
  }

  /**
   * Checks whether all replicas have repaired their damage from peers, and have regained their votes.
   */
  #handleDamage(): void {
    const [node, condition] = [this.#node, this.#condition];
    const { coverage, dataLossGuard, time } = node.cluster;
    if (!condition.hasFoundDamage(node.startCount)) return;
    const damages = node.replicas.map((replica) => replica.state().damage);
    if (damages.some(({ repaired, faulty }) => repaired > 0 && faulty === 0))
      coverage.hit("corruption in the middle of a log repaired");
    if (time.nowMs - this.#servesFromMs < DAMAGE_REPORTED_MS) return;
    // No leader talks to a removed replica, so it cannot regain its vote.
    const abstaining = node.replicas.map((replica) => replica.state()).filter(({ damage }) => damage.abstains);
    if (abstaining.some(({ group, role }) => group === MAIN_GROUP && role === "removed")) return this.rejoin();
    if (abstaining.length > 0) return;
    // A replica whose snapshot was damaged does not serve before it has another snapshot. An old
    // copy is never trusted again, even if it is readable.
    if (!node.areAllServing || damages.some(({ faulty }) => faulty > 0) || condition.isOldCopy) return;
    // The block stays unreadable. It may contain a vote, which the next process could not read. So
    // the operator replaces the disk.
    if (condition.hasBadBlock) return this.rejoin();
    if (this.#hasDamagedSnapshot()) return;
    condition.repaired();
    dataLossGuard.repaired(node);
  }

  /** A start reads only a part of a snapshot with rows, so the node may find such damage much later. */
  #hasDamagedSnapshot(): boolean {
    const { cluster, disk, replicas } = this.#node;
    const paths = disk.memory.paths();
    const contentOf = (path: string): Uint8Array | null => (paths.includes(path) ? disk.memory.bytes(path) : null);
    return replicas.some(({ group }) => {
      const newest = paths.findLast((path) => path.startsWith(`snapshot/${group}-`) && path.endsWith(".snap"));
      return (
        newest !== undefined && checkWholeSnapshot(cluster.name, newest, contentOf(newest)!, null, contentOf) === null
      );
    });
  }

  #scheduleRestart(code: Code): void {
    const node = this.#node;
    const { process } = node;
    node.cluster.time.after(RESTART_MS, () => {
      if (node.process !== process) return;
      // The messages of these errors tell the operator to empty the folder and to start the node
      // with `join`.
      if (code === "WIPED" || code === "LOG_CORRUPT") return this.rejoin();
      if (code === "LOG_NEWER") node.release += 1;
      node.kill();
      this.start();
    });
  }
}
