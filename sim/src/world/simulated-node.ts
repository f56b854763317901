import type { Code, QuorateError } from "@quorate/base";
import { type AssembledNode, GROUPS_FILE } from "@quorate/cluster";
import type { DiskOperation, MemoryDisk, Replica, ReplicaState } from "@quorate/log";
import type { DataLossGuard } from "./data-loss-guard.ts";
import { DiskCondition } from "./disk-condition.ts";
import { type CopiedGroup, copyDisk, type DiskCopy, findOutdatedGroups, isKnownAsOld } from "./disk-copy.ts";
import { type DiskWorld, FaultyDisk, type SpaceShortage } from "./faulty-disk.ts";
import { clocksOf, type MachineClocks } from "./machine-clocks.ts";
import {
  LAST_RELEASE,
  MAIN_GROUP,
  machinesOfRelease,
  type MachinesUnderTest,
  releasesOf,
  supports,
} from "./machines-under-test.ts";
import type { SimulatedNetwork } from "./network.ts";
import type { NodeSettings } from "./node-limits.ts";
import { NodeProcess, type NodeProcessOptions, type NodeProcessWorld } from "./node-process.ts";
import { Process } from "./process.ts";
import { quorumZoneOf } from "./quorum-rule.ts";
import type { ListeningSide } from "./socket-pair.ts";
import { TokensFile, usesTokens } from "./tokens-file.ts";
import type { Report } from "../facts/catalogue.ts";
import type { Coverage } from "../facts/coverage.ts";

/** Time until the operator notices that the peers ignore a node with an old copy of its disk. */
const OLD_COPY_NOTICED_MS = 1500;
/** Time within which a serving replica must report the unreadable slots of a damaged disk. */
const DAMAGE_REPORTED_MS = 500;
/** A process that stopped serving is restarted after this time. */
const RESTART_MS = 500;

/** The parts of the simulated world that a node uses. */
interface NodeWorld extends DiskWorld, NodeProcessWorld {
  readonly network: SimulatedNetwork;
  readonly nodes: readonly SimulatedNode[];
  readonly groups: readonly (NodeProcessWorld["groups"][number] & CopiedGroup)[];
  readonly dataLossGuard: DataLossGuard;
  readonly haveAllLogsBegun: boolean;
  /** Called when the disk of a node begins an operation. */
  diskOperates(node: SimulatedNode, operation: DiskOperation): void;
}

/**
 * One machine of the cluster. Its disk and clocks outlive the node processes (production code) that
 * run on it.
 */
export class SimulatedNode {
  readonly id: number;
  readonly clocks: MachineClocks;
  /** Null if the run uses no tokens. */
  readonly tokensFile: TokensFile | null;
  /** The failure domain of the machine; always 0 unless the quorum rule is `zones`. */
  readonly zone: number;
  readonly #disk: FaultyDisk;
  /** The running process; null if there is none. */
  process: Process | null = null;
  /** The production code that runs in `process`; null if there is none. */
  #nodeProcess: NodeProcess | null = null;
  /** Number of processes that this machine has started. */
  startCount = 0;
  /** The installed release. Spare machines begin with release 1, because an operator would install a new one. */
  release: number;
  /** What the next process gets in place of the settings of the run. */
  settings: NodeSettings = {};
  /** The incarnation of the disk; 0 before the node belongs to a cluster. */
  incarnation = 0;
  /** Whether this node joins an existing cluster instead of forming one. */
  #joins: boolean;
  /** Whether the process has failed with an expected error, and will be restarted. */
  #hasFailed = false;
  #isStopping = false;
  /** What faults have done to the disk. */
  readonly #condition = new DiskCondition();
  /** When the replica of the current process began to serve. */
  #servesFromMs = Infinity;
  /** The copy of the disk that a fault may put back later. */
  #copy: DiskCopy | null = null;
  readonly #addresses: NodeProcessOptions["addresses"] = { saved: [] };
  readonly #world: NodeWorld;

  constructor(world: NodeWorld, id: number) {
    this.#world = world;
    this.id = id;
    this.clocks = clocksOf(world, id);
    this.zone = quorumZoneOf(world.config, id);
    const { machines } = machinesOfRelease(world.systemUnderTest, world.config, 0);
    const names = machines.map(({ name }) => name);
    this.tokensFile = usesTokens(world.config) ? new TokensFile(world, id, names) : null;
    this.#joins = id > world.config.nodes;
    this.release = this.#joins ? 1 : 0;
    this.#disk = new FaultyDisk(world, this, (operation) => world.diskOperates(this, operation));
  }

  /** Returns the replica of a group that serves now; null if there is none. */
  replicaOf(group: number): Replica | null {
    return this.#nodeProcess?.replicas.find(group) ?? null;
  }

  /** The replicas that serve now. */
  get replicas(): readonly Replica[] {
    return this.#nodeProcess?.replicas.all ?? [];
  }

  /** The production node in `process`; null if there is none. */
  get running(): AssembledNode | null {
    return this.#nodeProcess?.node ?? null;
  }

  /** Whether the node has saved which keyed groups exist. It learns this as a member of group 1. */
  get knowsGroups(): boolean {
    return this.disk.paths().includes(GROUPS_FILE);
  }

  /** The simulated disk. */
  get disk(): MemoryDisk {
    return this.#disk.memory;
  }

  start(): void {
    // A process supervisor does not wait for an orderly stop forever.
    if (this.#isStopping) this.kill();
    if (this.process !== null) return;
    // The operator has noticed that the peers ignore this node, and replaces the disk.
    if (this.#condition.hasUsedOldCopy(this.startCount)) return this.rejoin();
    const { network, time } = this.#world;
    this.clocks.endAllSleep();
    network.setPowerLost(this.id, false);
    this.startCount += 1;
    this.#hasFailed = false;
    const { release, settings, disk } = this;
    const releases = releasesOf(this.#world.systemUnderTest.machinesOf(MAIN_GROUP));
    const hasLastRelease = releases[release] === releases[LAST_RELEASE];
    this.#condition.processStarts({ hasLastRelease, failsSync: this.#disk.failsSync });
    this.#servesFromMs = Infinity;
    this.process = new Process(time, this.clocks);
    this.#nodeProcess = new NodeProcess(this.#world, {
      process: this.process,
      node: this.id,
      disk,
      addresses: this.#addresses,
      tokensFile: this.tokensFile,
      joins: this.#joins,
      start: this.startCount,
      release,
      settings,
      onFailed: (error) => this.#handleFailure(error),
      onServing: () => this.#startedServing(),
      onUpgraded: (replica) => checkUpgrade(this.#world, replica.state()),
    });
  }

  #startedServing(): void {
    const { config, coverage, time } = this.#world;
    this.incarnation = this.#nodeProcess!.node.incarnation();
    this.#servesFromMs = time.nowMs;
    if (this.#joins && this.id <= config.nodes) coverage.hit("node with a wiped disk serves again");
    this.#condition.isWiped = false;
    this.#checkGapIsReported();
  }

  /** Checks M2 for whole write units. Most hold only chosen entries, whose loss other safeguards hide. */
  #checkGapIsReported(): void {
    const gap = this.#disk.damage.findGap();
    if (gap === undefined || this.running!.host!.status().faults.some(({ file }) => file.startsWith("wal/"))) return;
    const what = `a synced write is missing in ${gap.path} at byte ${gap.position}`;
    this.#world.report("M2", `node ${this.id} has recovered its log and reports no damage, but ${what}`);
  }

  /**
   * Replaces the machine's disk by an empty one, as after a loss of the machine. The next process
   * is not told about the loss.
   */
  wipe(): void {
    this.#world.network.setPowerLost(this.id, true);
    this.#end();
    this.#world.observer.powerLost(this.id);
    this.#disk.replaceByEmpty();
    this.#addresses.saved = [];
    this.#world.observer.diskReplaced(this.id, true, 0);
    this.incarnation = 0;
    this.#condition.wiped();
  }

  /**
   * Kills the process; the next start runs the next release. But before the logs of all groups say
   * which versions of the state machines are in force, the release must stay the same.
   */
  upgrade(): void {
    if (this.replicas.length > 0 && this.#world.haveAllLogsBegun) this.#installNextRelease();
    this.kill();
  }

  #installNextRelease(): void {
    this.release = Math.min(this.release + 1, LAST_RELEASE);
  }

  /** Lets the process hand over its groups and close its log before it ends. */
  stop(): void {
    const { process } = this;
    if (process === null || this.#isStopping) return;
    this.#isStopping = true;
    this.#nodeProcess!.close(() => {
      if (this.process === process) this.kill();
    });
  }

  /** Kills the process. The operating system keeps everything that the process wrote. */
  kill(): void {
    if (this.process === null) return;
    this.#end();
    this.disk.kill();
    this.#world.observer.processDied(this.id);
  }

  /**
   * Cuts the power. Each unsynced sector is kept, lost or torn, depending on `randomBits` and its
   * position.
   */
  losePower(randomBits: number): void {
    this.#world.network.setPowerLost(this.id, true);
    this.#end();
    this.#world.observer.powerLost(this.id);
    if (this.#disk.losePower(randomBits)) this.#world.observer.logTorn(this.id);
  }

  /** Leaves little or no free space on the disk until the returned function is called. */
  fillDisk(shortage: SpaceShortage): () => void {
    return this.#disk.fill(shortage);
  }

  /**
   * Stalls the disk until the returned function is called. All waiting operations complete then.
   */
  stallDisk(): () => void {
    return this.#disk.stall();
  }

  /** Leaves the process without free file descriptors until the returned function is called. */
  lackDescriptors(): () => void {
    return this.#disk.lackDescriptors();
  }

  /** Makes the next sync of a matching file fail, unless the returned function is called first. */
  failSync(matches: (path: string) => boolean): () => void {
    if (this.process === null) return () => undefined;
    this.#condition.expectError("LOG_FAILED");
    return this.#disk.failSync(matches);
  }

  /** Whether the node runs, and all groups that have data on it serve. */
  get areAllServing(): boolean {
    return this.#nodeProcess?.areAllServing ?? false;
  }

  /** Puts an old copy of the disk back if that is allowed, or else makes a copy for later. */
  swapCopy(): void {
    if (this.putBackCopy() || !this.areAllServing) return;
    const memberships = this.replicas.map((replica) => replica.state().membership.members);
    this.#copy =
      copyDisk(this, this.running!.host!.status().walUnit, memberships, this.#world.time.nowMs) ?? this.#copy;
  }

  /**
   * Puts an old copy of the disk back. Returns false if that is not allowed. In each group of which
   * the copy lacks data, the other voters must know that the copy is old. The cluster must also
   * survive the loss of this data.
   */
  putBackCopy(): boolean {
    const copy = this.#copy;
    const { dataLossGuard, groups, nodes } = this.#world;
    // A damaged disk may not show everything that the node has written.
    if (copy?.incarnation !== this.incarnation || dataLossGuard.isLost(this.id, this.incarnation)) return false;
    const outdated = findOutdatedGroups(copy, this.disk, groups);
    if (outdated.length === 0 || !outdated.every((group) => isKnownAsOld(copy, this.id, group, nodes))) return false;
    if (!dataLossGuard.tryLose(this)) return false;
    this.#putBack(copy.disk, outdated);
    return true;
  }

  /** Flips bits in synced data. Does nothing if nothing was synced. */
  flipSyncedBits(randomBits: number): void {
    if (this.#disk.damage.flipSyncedBits(randomBits)) this.#recordDamage();
  }

  /** Makes a synced block unreadable. Does nothing if nothing was synced. */
  spoilBlock(randomBits: number): void {
    if (!this.#disk.damage.spoilBlock(randomBits)) return;
    this.#recordDamage();
    // Until the whole block is written again, a write to a part of it fails.
    this.#condition.hasBadBlock = true;
    this.#condition.expectError("LOG_FAILED");
  }

  /** Loses the next write to the log, or sends it to a wrong position. */
  spoilWrite(kind: "lost" | "misdirected", randomBits: number): void {
    if (this.process === null) return;
    this.#disk.damage.spoilNextWrite(kind, randomBits);
    this.#recordDamage();
  }

  /**
   * Returns the object that accepts client connections; null if no process runs, or if the process
   * has no file descriptors left.
   */
  listener(): Pick<ListeningSide, "process" | "frameBytesMax" | "accept"> | null {
    return this.#disk.lacksDescriptors ? null : (this.#nodeProcess?.listener() ?? null);
  }

  /** The same for the connections of other nodes. */
  peerListener(): Pick<ListeningSide, "process" | "accept"> | null {
    return this.#disk.lacksDescriptors ? null : (this.#nodeProcess?.peerListener() ?? null);
  }

  /** Returns the ballot in which this node leads a group and accepts requests; 0 if it does not. */
  openBallotIn(group: number): number {
    return this.#nodeProcess?.replicas.openBallotIn(group) ?? 0;
  }

  /** See `NodeReplicas.ownWatchCount`. */
  ownWatchCount(group: number): number {
    return this.#nodeProcess?.replicas.ownWatchCount(group) ?? 0;
  }

  /** Whether the process has noticed that the disk is full. */
  get isDiskFull(): boolean {
    return this.running?.host!.status().diskFull ?? false;
  }

  /** See `HostStatus.hasLostPromises`; false while no process runs. */
  get hasLostPromises(): boolean {
    return this.running?.host!.status().hasLostPromises ?? false;
  }

  /** Records in the run's coverage whether connections or requests were refused or passed on. */
  recordRequestCoverage(): void {
    this.#nodeProcess?.recordRequestCoverage();
  }

  /** Reads the public state of all replicas, and reacts to errors in it. */
  checkState(): void {
    for (const { id } of this.#world.groups) this.checkStateIn(id);
  }

  /**
   * Reads the public state of the replica of a group, and reacts to errors in it. Returns null if
   * the node does not serve this group.
   */
  checkStateIn(group: number): ReplicaState | null {
    const runningProcess = this.#nodeProcess;
    const status = this.replicaOf(group)?.state();
    if (status === undefined) return null;
    const { hash } = this.#world;
    hash.add(status.chosenTo);
    hash.add(status.digest);
    hash.add(status.ballot);
    this.#handleDamage();
    // The node may have been restarted because of the damage.
    if (status.error !== null && this.#nodeProcess === runningProcess) this.#handleFailure(status.error);
    return status;
  }

  #putBack(copy: MemoryDisk, outdatedGroups: readonly CopiedGroup[]): void {
    this.#world.network.setPowerLost(this.id, true);
    this.#end();
    this.#world.observer.powerLost(this.id);
    this.#disk.replaceBy(copy);
    for (const { id } of outdatedGroups) this.#world.observer.diskReplaced(this.id, false, id);
    this.#condition.replacedByOldCopy(this.startCount + 1);
    this.#copy = null;
    this.#world.coverage.hit("old copy of a disk put back");
    this.start();
    const { process } = this;
    this.#world.time.after(OLD_COPY_NOTICED_MS, () => {
      if (this.process === process) this.rejoin();
    });
  }

  #recordDamage(): void {
    this.#condition.damaged(this.startCount + 1);
    this.#world.observer.diskDamaged(this.id);
  }

  /**
   * Checks whether all replicas have repaired their damage from peers. If one may have lost a vote,
   * this incarnation can never vote again, and the node rejoins with an empty disk. If operators choose
   * the members, it also does so if replicas that are added to this disk later could not vote.
   */
  #handleDamage(): void {
    const condition = this.#condition;
    const { coverage, dataLossGuard, time, placement } = this.#world;
    if (!condition.hasFoundDamage(this.startCount)) return;
    const damages = this.replicas.map((replica) => replica.state().damage);
    if (damages.some(({ repaired, faulty }) => repaired > 0 && faulty === 0))
      coverage.hit("corruption in the middle of a log repaired");
    if (time.nowMs - this.#servesFromMs < DAMAGE_REPORTED_MS) return;
    if (damages.some(({ abstains }) => abstains) || (placement === null && this.hasLostPromises)) return this.rejoin();
    // A replica whose snapshot was damaged does not serve before it has another snapshot. An old
    // copy is never trusted again, even if it is readable.
    if (!this.areAllServing || damages.some(({ faulty }) => faulty > 0) || condition.isOldCopy) return;
    // The block stays unreadable. It may contain a vote, which the next process could not read. So
    // the operator replaces the disk.
    if (condition.hasBadBlock) return this.rejoin();
    condition.repaired();
    dataLossGuard.repaired(this);
  }

  /**
   * Replaces the disk by an empty one and lets the node join the cluster. It gets a new
   * incarnation, which replaces the old one.
   */
  rejoin(): void {
    this.wipe();
    this.#joins = true;
    this.#condition.isWiped = false;
    this.start();
  }

  #end(): void {
    this.#isStopping = false;
    this.#disk.processEnded();
    this.#nodeProcess?.end();
    this.#nodeProcess = null;
    this.process = null;
    // This closes the transport of the ended process. The new transport is never opened, so peers
    // cannot connect to this node.
    this.#world.peers.transport(this.id);
  }

  /**
   * Handles a process that stopped serving. It is restarted if a known cause explains the error;
   * any other error is a violation.
   */
  #handleFailure(error: QuorateError): void {
    if (error.code === "CLOSED") return;
    this.#world.observer.processFailed(this.id, error);
    if (this.#condition.isExpected(error.code)) {
      if (!this.#hasFailed) this.#scheduleRestart(error.code);
      this.#hasFailed = true;
      return;
    }
    this.#world.report("X2", `node ${this.id} stopped serving: ${error.code}: ${error.message}`);
  }

  /** Restarts the process after a delay, as a process supervisor would. */
  #scheduleRestart(code: Code): void {
    const { process } = this;
    this.#world.time.after(RESTART_MS, () => {
      if (this.process !== process) return;
      // The messages of these errors tell the operator to empty the folder and to start the node
      // with `join`.
      if (code === "WIPED" || code === "LOG_CORRUPT") return this.rejoin();
      if (code === "LOG_NEWER") this.#installNextRelease();
      this.kill();
      this.start();
    });
  }
}

interface UpgradedCluster {
  readonly coverage: Coverage;
  readonly report: Report;
  readonly nodes: readonly { readonly incarnation: number; readonly release: number }[];
  readonly systemUnderTest: MachinesUnderTest;
}

/**
 * Checks G7: when a new version of a state machine comes into force on a node, every voter runs a
 * release that supports it. `state` is the state of the node's replica.
 */
function checkUpgrade({ coverage, report, nodes, systemUnderTest }: UpgradedCluster, state: ReplicaState): void {
  // The node may already know a later membership. Its voters may differ from those at the slot
  // where the version came into force, so nothing can be checked.
  if (state.membership.slot > state.appliedTo) return;
  coverage.hit("machines upgraded");
  const machines = systemUnderTest.machinesOf(state.group);
  if (!supports(machines, 1, state.versions)) coverage.hit("machines upgraded again");
  for (const { node, incarnation } of state.membership.members.voters) {
    const voter = nodes[node - 1]!;
    if (voter.incarnation !== incarnation || supports(machines, voter.release, state.versions)) continue;
    report("G7", `a new version of a machine is in force, and node ${node} votes without supporting it`);
  }
}
