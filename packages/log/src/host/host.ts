/**
 * Runs all replicas of one node. They share its data folder, WAL, transport and timer.
 *
 * 1. `starting`: the host claims the data folder and reads the WAL. It then creates its parts and opens the transport.
 *    With a superseded folder and `autoRejoin`, it creates no parts, and fails once it is invited or refused.
 * 2. `running`: the host sleeps until it has input, or until a part or a group is due. Each turn:
 *    - reads the clock, and visits the parts that are due, such as the forming of the cluster and the upkeep;
 *    - announces changes of this node to its peers, and opens the requested groups;
 *    - runs a turn of each replica that was woken or is due, and then the reads that wait for their turn;
 *    - sends the node's heartbeats, flushes the transport, starts the write of the log, runs the queued callbacks,
 *      and sets the alarm.
 * 3. `failed` or `closed`: all replicas end, and waiting callers are refused. A normal close saves final checkpoints.
 *
 * Invariants:
 * - A host starts once. After it has failed or was closed, it handles no message and runs no turn of a replica.
 * - A turn reads the clock after its messages have arrived, and before it sends any. Leases rely on this.
 * - No group opens before the node has formed or joined its cluster.
 * - A broken invariant, or any failure of the main group, stops the node. Errors that concern only one other group
 *   stop only its replica (`failure-scope.ts`).
 * - A host that fails with an open WAL keeps its claim on the folder until it is closed: writes may be in flight.
 */
import { argument, type Clock, type QuorateError } from "@quorate/base";
import type { Composite } from "@quorate/machine";
import { must, type Sender } from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import { MeteredDisk } from "../disk/metered-disk.ts";
import { SNAPSHOT_FOLDER } from "../format/snapshot-format.ts";
import { WAL_FOLDER } from "../wal/format.ts";
import { RetryingDisk } from "../disk/retrying-disk.ts";
import { closed, mayRejoin, oldCopy } from "../errors.ts";
import { CallbackQueue } from "../replica/context/callback-queue.ts";
import { Counters } from "../replica/context/counters.ts";
import type { IdleTime } from "../replica/context/log-clock.ts";
import type { GroupReplica } from "../replica/group-replica.ts";
import type { Replica } from "../replica/replica.ts";
import type { Pressure } from "../replica/context/replica-context.ts";
import { BlockReader } from "../store/block-reader.ts";
import type { Announcement, OldCopy, Relay } from "../transport/transport.ts";
import { DataFolder, type OpenedFolder } from "./data-folder.ts";
import { calmHeartbeatMsOf } from "./heard-process.ts";
import { checkOptions, HOST_ARGUMENTS, type HostOptions, type ReplicaOptions } from "./host-options.ts";
import type { DiskUse, Host, HostStatus, StoredGroup } from "./host-interface.ts";
import { afterIdentityWrites, clusterIdOf, writeIdentityInOrder } from "./identity.ts";
import { InvitationWait } from "./invitation.ts";
import { random48Bits } from "./keyed-random.ts";
import { PendingGroups } from "./pending-groups.ts";
import { ReadScheduler } from "./read-scheduler.ts";
import { SleepGuard } from "./sleep-guard.ts";
import { TurnEnd } from "./turn-end.ts";
import { type DuePart, TurnSchedule } from "./turn-schedule.ts";
import { PeerDirectory } from "../replica/context/peer-directory.ts";
import { ClusterFormation } from "./cluster-formation.ts";
import { DiskSpace } from "./upkeep/disk-space.ts";
import { Groups } from "./groups.ts";
import { IdleTimes } from "./idle-times.ts";
import { MessageRouter } from "./message-router.ts";
import { NodeWatch } from "./node-watch.ts";
import { LogScrubber } from "./upkeep/log-scrubber.ts";
import { LostFiles } from "./upkeep/lost-files.ts";
import { Scrubber } from "./upkeep/scrubber.ts";
import { createSnapshotTransfers, type SnapshotTransfers } from "./snapshot-transfers.ts";
import type { Timelines } from "./timeline.ts";
import { TimelineFence } from "./timeline-fence.ts";
import { Waves } from "./waves.ts";
import { Upkeep } from "./upkeep/upkeep.ts";
import type { LogLimits } from "../limits.ts";
import { entryBytesMax, type WalLimits } from "../wal/limits.ts";

/**
 * Starts a host and returns it immediately. In later turns, the host claims its data folder, reads
 * its log and forms or joins its cluster.
 *
 * @throws QuorateError `BAD_OPTION` for an invalid name, id, seed, limit or combination of limits.
 */
export function createHost(options: HostOptions): Host {
  argument.checkArguments("createHost", HOST_ARGUMENTS, arguments);
  const host = new RunningHost(checkOptions(options));
  host.start();
  return host;
}

class RunningHost implements Host {
  readonly #options: HostOptions;
  readonly #clock: Clock;
  readonly #life: number;
  readonly #schedule: TurnSchedule;
  readonly #turnEnd: TurnEnd;
  readonly #sleepGuard: SleepGuard;
  readonly #callbacks: CallbackQueue;
  readonly #readTurns: ReadScheduler;
  readonly #counters = new Counters();
  readonly #directory: PeerDirectory;
  readonly #pendingGroups = new PendingGroups();
  readonly #meter: MeteredDisk;
  readonly #disk: RetryingDisk;
  readonly #folder: DataFolder;
  /** `null` until the data folder is open. */
  #parts: HostParts | null = null;
  #invitationWait: InvitationWait | null = null;
  #state: "starting" | "running" | "failed" | "closed" = "starting";
  #error: QuorateError | null = null;
  /** Whether the last announcement is outdated. */
  #mustAnnounce = false;
  #isMemoryFull = false;
  /** `isMemoryFull` is a function of the caller, so no event shows a change. Turns call it again from this time on. */
  #nextMemoryCheckMs = -Infinity;
  #hasSpaceChanged = false;
  #hasGroupsToOpen = false;

  constructor(given: HostOptions) {
    this.#meter = new MeteredDisk(given.disk, [WAL_FOLDER, SNAPSHOT_FOLDER], given.diskBudgetBytes);
    this.#disk = new RetryingDisk(this.#meter, given.clock);
    const options = { ...given, disk: this.#disk };
    this.#options = options;
    this.#clock = options.clock;
    this.#life = random48Bits(options.seed, "life");
    this.#schedule = new TurnSchedule(options.clock, options.limits.tickMs, this.#turn);
    this.#sleepGuard = new SleepGuard(options.clock, () => {
      for (const replica of this.#replicas()) replica.handleSleep();
    });
    this.#callbacks = new CallbackQueue(() => this.#schedule.wake());
    this.#readTurns = new ReadScheduler(options.clock, options.limits.answerBytesPerTurn, () => this.#schedule.wake());
    this.#directory = new PeerDirectory(options.id);
    this.#turnEnd = new TurnEnd(options.clock);
    this.#folder = new DataFolder(options, this.#meter, (error) => this.#fail(error), this.#turnEnd.schedule);
  }

  start(): void {
    // If the disk is full, the start must not fail. Instead, steps that need space wait until there
    // is some.
    this.#disk.waitsForSpace = true;
    this.#folder.open((error, folder) => {
      this.#disk.waitsForSpace = false;
      if (error !== null) this.#fail(error);
      else if (folder.identity.state === "superseded" && this.#options.autoRejoin === true)
        this.#awaitInvitation(folder);
      else this.#startRunning(folder);
    });
  }

  open(options: ReplicaOptions, done: Done<Replica>): void {
    if (this.#isEnded()) return this.#callbacks.refuse(done, this.#endError());
    this.#pendingGroups.add(options, done);
    this.#hasGroupsToOpen = true;
    // Not now: a node may open hundreds of groups at once.
    this.#mustAnnounce = true;
    this.#schedule.wake();
  }

  status(): HostStatus {
    const parts = this.#parts;
    const formation = parts?.formation;
    const runningState = formation?.isSettled === true ? "formed" : "forming";
    const wal = this.#folder.log?.wal;
    const nowMs = this.#clock.nowMs();
    return {
      cluster: this.#options.cluster,
      node: this.#options.id,
      incarnation: (formation ?? this.#invitationWait)?.identity.incarnation ?? 0,
      life: this.#life,
      state: this.#state === "running" ? runningState : this.#state,
      missing: formation?.findMissingNodes() ?? [],
      ...(this.#invitationWait === null || this.#isEnded() ? {} : { awaitsInvitation: true }),
      error: this.#error,
      walUnit: wal?.unit ?? 0,
      walBytes: wal?.bytes ?? 0,
      walBytesWritten: wal?.bytesWritten ?? 0,
      diskFull: this.#isDiskFull(),
      ...(parts?.space.isFull === true ? { diskShortage: parts.space.status } : {}),
      ...(parts?.space.isStuck === true ? { diskExhausted: true } : {}),
      ...(parts === null || parts.space.capacityBytes === Infinity ? {} : { diskUse: this.#diskUse(parts.space) }),
      waitsForDisk: !this.#isDiskFull() && [...this.#replicas()].some((one) => one.waitsForDisk),
      pausedMs: this.#schedule.alarm.pausedMs,
      longestPauseMs: this.#schedule.alarm.findLongestPauseMs(nowMs),
      readQueueMs: this.#readTurns.delayMs,
      busiestReaders: this.#readTurns.findBusiest(),
      memoryFull: this.#isMemoryFull,
      ...(this.#isMemoryFull
        ? { groupsPausedForMemory: [...this.#replicas()].filter((one) => one.isPaused).length }
        : {}),
      ...(parts === null ? {} : { data: parts.upkeep.status }),
      hasLostPromises: this.#folder.log?.hasLostPromises ?? false,
      votesInNewGroups: this.#folder.log?.initialState.promisedLost !== true,
      shortage: this.#disk.shortage?.message ?? "",
      faults: this.#folder.faults,
      fetching: parts?.missingSnapshots.groups ?? [],
      arriving: parts?.snapshotReceiver.progress() ?? [],
      noSpaceAgeMs: parts?.snapshotReceiver.noSpaceAgeMs() ?? Infinity,
      groups: [...(parts?.groups.replicas.keys() ?? [])],
      failedGroups: parts?.groups.failures ?? [],
      differences: [
        ...(this.#options.transport.describeOtherClusters?.() ?? []),
        ...(parts?.fence.describeRivals() ?? []),
        ...this.#directory.describeDifferences(),
      ],
      silences: parts?.nodeWatch.silences() ?? [],
      turns: this.#schedule.turns,
      groupVisits: this.#schedule.visits,
      counters: this.#counters.all(),
    };
  }

  get timelines(): Timelines | null {
    return this.#parts?.fence ?? null;
  }

  supersede(group: number, emptyAt: number): boolean {
    this.#parts?.nodeWatch.supersede(group, emptyAt);
    const isOld = this.#parts?.groups.supersede(group, emptyAt) ?? false;
    if (isOld) this.#schedule.wake();
    return isOld;
  }

  storedGroups(): readonly StoredGroup[] {
    return this.#parts?.groups.findStored() ?? [];
  }

  relay(to: number, message: Relay): void {
    if (this.#state !== "running") return;
    this.#options.transport.send(0, this.#sender(), [to], message);
    this.#schedule.wake();
  }

  leaders(): ReadonlyMap<number, number> {
    return this.#parts?.nodeWatch.leaders() ?? new Map();
  }

  queuedBytes(node: number): number {
    return this.#options.transport.queuedBytes(node);
  }

  close(done: Done): void {
    if (this.#state === "closed") return this.#callbacks.add(done, null, undefined);
    const hasFailed = this.#state === "failed";
    this.#state = "closed";
    this.#endAll(null);
    if (hasFailed) {
      // The next host may start in this folder at once, and must find the mark of one that has retired.
      afterIdentityWrites(this.#disk, () =>
        this.#folder.closeAfterFailure((error) => this.#callbacks.add(done, error, undefined)),
      );
    } else {
      const closeFolder = (): void => this.#folder.close((error) => this.#callbacks.add(done, error, undefined));
      const parts = this.#parts;
      if (parts === null) closeFolder();
      else {
        const saveGroups = (): void => parts.groups.saveFinalCheckpoints(closeFolder);
        parts.snapshotReceiver.close(() => parts.idleTimes.close(saveGroups));
      }
    }
    this.#schedule.wake();
  }

  #awaitInvitation({ identity, unitAtStart }: OpenedFolder): void {
    const { disk, transport, limits, walLimits } = this.#options;
    const wait = (this.#invitationWait = new InvitationWait({
      disk,
      identity,
      meter: this.#meter,
      isEnded: () => this.#isEnded(),
      end: (error) => this.#fail(error),
    }));
    // It names no timeline, so that no peer adopts it, or stops because of it.
    const announcement = createAnnouncement(this.#pendingGroups.machines, limits, walLimits);
    const sender = { ...this.#sender(), incarnation: identity.incarnation, unitAtStart };
    transport.announce(sender, { ...announcement, clusterId: clusterIdOf(identity) });
    transport.open(
      (_from, _group, message) => {
        if (message.kind === "announcement") wait.hear(message);
      },
      () => undefined,
    );
  }

  #startRunning(folder: OpenedFolder): void {
    const { transport } = this.#options;
    must(this.#parts === null, "a host starts once");
    this.#parts = this.#createParts(folder);
    this.#parts.idleTimes.load();
    folder.log.wal.onSpaceChanged = this.#noteSpace;
    // They may have taken the descriptors that are reserved for the log.
    this.#disk.onShortage = () => this.#parts!.blocks.closeFiles();
    this.#state = "running";
    this.#announce();
    transport.open(
      (from, group, message) => {
        if (this.#state === "running") this.#parts!.router.receive(from, group, message);
      },
      (node) => {
        if (this.#parts!.nodeWatch.suspect(node)) for (const replica of this.#replicas()) replica.suspect(node);
      },
    );
    this.#schedule.wake();
  }

  #createParts(folder: OpenedFolder): HostParts {
    return createHostParts(folder, {
      options: this.#options,
      meter: this.#meter,
      life: this.#life,
      schedule: this.#schedule,
      pendingGroups: this.#pendingGroups,
      callbacks: this.#callbacks,
      readTurns: this.#readTurns,
      counters: this.#counters,
      directory: this.#directory,
      sender: () => this.#sender(),
      isLeaseValid: (validUntilMs) => this.#sleepGuard.isLeaseValid(validUntilMs),
      receiveOldCopy: (message) => this.#receiveOldCopy(message),
      announce: () => {
        this.#announce();
        this.#schedule.wake();
      },
      onSettled: () => (this.#mustAnnounce = true),
      noteSpace: this.#noteSpace,
      retire: (error) =>
        this.#retire("superseded", (writeProblem) =>
          this.#options.autoRejoin === true && writeProblem === "" ? mayRejoin(this.#options.id, error) : error,
        ),
      stopError: () => (this.#isEnded() ? this.#endError() : null),
      fail: (error) => this.#fail(error),
    });
  }

  // ── turns ──

  readonly #noteSpace = (): void => {
    this.#hasSpaceChanged = true;
    this.#schedule.wake();
  };

  #checkSpace({ space, upkeep }: HostParts): void {
    this.#hasSpaceChanged = false;
    space.reschedule();
    upkeep.noteSpace();
    if (!space.isAnnouncedIn(this.#directory.ownAnnouncement)) this.#mustAnnounce = true;
  }

  #checkMemory(nowMs: number): void {
    this.#nextMemoryCheckMs = nowMs + this.#options.limits.tickMs;
    if ((this.#options.isMemoryFull?.() ?? false) === this.#isMemoryFull) return;
    this.#isMemoryFull = !this.#isMemoryFull;
    this.#mustAnnounce = true;
  }

  /**
   * Handles all input that arrived since the last turn.
   *
   * This method reads the clock after all messages of the turn have arrived, and before it sends
   * any. Leases rely on this order. For the leader, a lease starts before it sends the heartbeat.
   * For the follower, the lease starts after the heartbeat has arrived. So the leader stops using
   * the lease before the follower may vote for another leader.
   */
  readonly #turn = (): void => {
    this.#schedule.begin();
    if (this.#state !== "running") return this.#callbacks.flush();
    const parts = this.#parts!;
    const nowMs = this.#sleepGuard.nowMs();
    this.#callbacks.isInTurn = this.#turnEnd.isInTurn = true;
    try {
      this.#work(parts, nowMs);
      this.#turnEnd.end();
      this.#callbacks.flush();
    } finally {
      // The process may survive an exception, and the host would then sleep for good.
      this.#turnEnd.end();
      this.#schedule.sleep(parts.deadlines, nowMs);
    }
  };

  #work(parts: HostParts, nowMs: number): void {
    const { nodeWatch, space } = parts;
    const stalledMs = this.#schedule.measureStall(nowMs);
    if (nowMs >= space.outdatedMs || (this.#hasSpaceChanged && space.isLogStarved)) space.rebalance(nowMs);
    if (this.#hasSpaceChanged) this.#checkSpace(parts);
    if (nowMs >= this.#nextMemoryCheckMs) this.#checkMemory(nowMs);
    for (const part of parts.dueParts) if (nowMs >= part.dueMs && this.#state === "running") part.turn(nowMs);
    if (this.#state !== "running") return;
    if (this.#mustAnnounce) this.#announce();
    if (this.#hasGroupsToOpen) this.#openGroups(parts);
    if (nodeWatch.begin(nowMs, stalledMs)) this.#schedule.visitAll();
    this.#takeTurns(nowMs);
    if (this.#readTurns.isActive) this.#readTurns.endTurn();
    if (this.#state !== "running") return;
    if (nowMs >= nodeWatch.dueMs) {
      nodeWatch.send(nowMs);
      if (this.#clock.reached !== undefined) this.#assertNothingSkipped(parts, nowMs);
    }
    this.#options.transport.endTurn();
  }

  /** Asks what production never asks, so that a simulation shows a lost wake-up as a failure, and not as a delay. */
  #assertNothingSkipped({ groups, space, waves }: HostParts, nowMs: number): void {
    const isAnnounced = space.isAnnouncedIn(this.#directory.ownAnnouncement);
    const isKnown = isAnnounced && (!space.isLogStarved || nowMs >= space.outdatedMs);
    must(isKnown || this.#hasSpaceChanged, "the log reports each change of its space");
    for (const [group, replica] of groups.replicas)
      if (waves.dueMs === Infinity && !this.#schedule.visitsSoon(group, nowMs))
        must(!replica.hasWork(nowMs), "a group that has work is woken or due");
  }

  #openGroups({ formation, idleTimes, groups }: HostParts): void {
    if (!formation.isSettled || !idleTimes.isLoaded) return;
    this.#hasGroupsToOpen = false;
    for (const { options, done } of this.#pendingGroups.takeAll()) groups.open(formation.identity, options, done);
  }

  /** Runs a turn of every group that was woken or is due. A replica that throws may have a torn state, so it must end. */
  #takeTurns(nowMs: number): void {
    const { groups, nodeWatch, upkeep } = this.#parts!;
    const { replicas } = groups;
    const woken = this.#schedule.takeWoken(replicas, nowMs);
    for (const group of woken.keys()) {
      const replica = replicas.get(group);
      try {
        replica?.turn(nowMs, woken.get(group));
      } catch (thrown) {
        groups.fail(group, thrown);
        if (this.#state !== "running") return;
      }
      if (replica !== undefined) nodeWatch.setOwnNotice(replica.notice);
      this.#schedule.setDue(group, replica?.nextTurnMs(nowMs) ?? Infinity, nowMs);
    }
    if (woken.size > 0) upkeep.noteWork();
    if (nowMs >= groups.dueMs) groups.leaveRemoved();
  }

  #replicas(): Iterable<GroupReplica> {
    return this.#parts?.groups.replicas.values() ?? [];
  }

  /** Announces the supported state machines and limits to the peers if they have changed. */
  #announce(): void {
    this.#mustAnnounce = false;
    const { limits, walLimits, transport, nodeJs, protocol } = this.#options;
    const { number, id, isOpen } = this.#parts!.fence.current;
    const { invitation } = this.#parts!.fence;
    const hasChanged = this.#directory.setOwnAnnouncement({
      ...createAnnouncement(this.#pendingGroups.machines, limits, walLimits),
      calmHeartbeatMs: calmHeartbeatMsOf(protocol),
      ...this.#parts!.space.announced,
      ...(this.#isMemoryFull ? { memory: { level: "full", isPassing: false } } : {}),
      ...(nodeJs === undefined ? {} : { nodeJs }),
      ...(number === 0 ? {} : { timeline: { number, id, isOpen } }),
      ...(invitation === undefined ? {} : { invitation }),
      ...(this.#parts!.formation.isSettled ? { clusterId: this.#parts!.fence.clusterId } : {}),
    });
    if (!hasChanged) return;
    transport.announce(this.#sender(), this.#directory.ownAnnouncement);
    // Limits and upgrades of all groups depend on what this node has announced.
    this.#schedule.visitAll();
  }

  #diskUse({ capacityBytes, account: { usedShare, growthBytesMax } }: DiskSpace): DiskUse {
    return { capacityBytes, fileSystemBytes: this.#meter.fileSystemBytes, usedShare, growthBytesMax };
  }

  #isDiskFull(): boolean {
    return this.#parts?.space.isFull ?? false;
  }

  #sender(): Sender {
    return {
      node: this.#options.id,
      incarnation: this.#parts?.formation.identity.incarnation ?? 0,
      life: this.#life,
      unit: this.#folder.log?.wal.unit ?? 0,
      unitAtStart: this.#parts?.folder.unitAtStart ?? 0,
    };
  }

  /**
   * Stops this node permanently if a peer proves that the disk of this node is an old copy (rule
   * 14).
   *
   * The node marks its identity as `old-copy`. Without this mark, peers might not recognize the old
   * copy after a restart, because its log has grown since.
   */
  #receiveOldCopy(message: OldCopy): void {
    const { folder, formation } = this.#parts!;
    const { identity, isSettled } = formation;
    const { incarnation } = identity;
    const why = explainOldCopy(message, { incarnation, life: this.#life, unitAtStart: folder.unitAtStart });
    if (why === null || !isSettled) return this.#counters.add("old-copy-not-meant");
    this.#retire("old-copy", (addition) => oldCopy(this.#options.id, why + addition));
  }

  /** Stops this node, and marks its folder so that no later process uses it. */
  #retire(state: "old-copy" | "superseded", createError: (addition: string) => QuorateError): void {
    const { disk, onFailed } = this.#options;
    const { identity } = this.#parts!.formation;
    this.#stopWithError(createError(""));
    writeIdentityInOrder(disk, { ...identity, state }, (error) => {
      if (this.#state === "closed") return;
      if (error !== null) this.#error = createError(`. It cannot be written down: ${error.message}`);
      onFailed(this.#error!);
    });
  }

  // ── failure and closing ──

  #isEnded(): boolean {
    return this.#state === "failed" || this.#state === "closed";
  }

  #endError(): QuorateError {
    return this.#error ?? closed(`node ${this.#options.id}`, "not-applied", null);
  }

  #fail(error: QuorateError): void {
    if (this.#isEnded()) return;
    this.#stopWithError(error);
    this.#options.onFailed(error);
  }

  /** Stops sending and refuses all callers. */
  #stopWithError(error: QuorateError): void {
    this.#state = "failed";
    this.#error = error;
    this.#endAll(error);
    this.#parts?.snapshotReceiver.close(() => undefined);
    // If the log is open, writes may still be in progress. The folder then stays claimed until the
    // host is closed or the process ends.
    if (this.#folder.log === null) this.#folder.release();
    this.#schedule.wake();
  }

  #endAll(error: QuorateError | null): void {
    this.#disk.close();
    this.#schedule.alarm.stop();
    this.#parts?.snapshotSender.close();
    this.#parts?.blocks.close();
    for (const replica of this.#replicas()) replica.end(error);
    for (const { done } of this.#pendingGroups.takeAll()) this.#callbacks.refuse(done, this.#endError());
    this.#options.transport.close();
  }
}

/** The parts of a host that exist once its data folder is open. */
interface HostParts extends SnapshotTransfers {
  readonly blocks: BlockReader;
  readonly folder: OpenedFolder;
  readonly formation: ClusterFormation;
  readonly fence: TimelineFence;
  readonly groups: Groups;
  readonly idleTimes: IdleTimes;
  readonly nodeWatch: NodeWatch;
  readonly router: MessageRouter;
  readonly space: DiskSpace;
  readonly upkeep: Upkeep;
  readonly waves: Waves;
  /** The parts that a turn visits before the groups, in this order. */
  readonly dueParts: readonly DuePart[];
  /** These, and the parts that it visits after the groups. */
  readonly deadlines: readonly Pick<DuePart, "dueMs">[];
}

/** What the parts need from their host. */
interface HostPartsContext {
  readonly options: HostOptions;
  readonly meter: MeteredDisk;
  readonly life: number;
  readonly schedule: TurnSchedule;
  readonly pendingGroups: PendingGroups;
  readonly callbacks: CallbackQueue;
  readonly readTurns: ReadScheduler;
  readonly counters: Counters;
  readonly directory: PeerDirectory;
  sender(): Sender;
  isLeaseValid(validUntilMs: number): boolean;
  receiveOldCopy(message: OldCopy): void;
  announce(): void;
  onSettled(): void;
  noteSpace(): void;
  retire(error: QuorateError): void;
  /** Why the host has stopped; `null` while it runs. */
  stopError(): QuorateError | null;
  /** Stops the node. */
  fail(error: QuorateError): void;
}

/** Creates the parts of a host and connects them. */
function createHostParts(folder: OpenedFolder, context: HostPartsContext): HostParts {
  const { options, schedule, pendingGroups, stopError } = context;
  const [{ wal }, { snapshots }] = [folder.log, folder];
  const wakeForSlot = (group: number): void => schedule.wakeForSlot(group);
  const waves = new Waves(wal, wakeForSlot, () => schedule.wakeAfterTick());
  const replicas = (): Iterable<GroupReplica> => groups.replicas.values();
  const space: DiskSpace = new DiskSpace(
    { ...context, wal, snapshots, replicas: () => groups.replicas },
    folder.capacityBytes,
  );
  const blocks = new BlockReader(options.disk, options.clock, options.blockReadsMax ?? 2, options.openRowFilesMax);
  const shared = {
    waves,
    space,
    nodeStore: { snapshots: folder.snapshots, blocks, clock: options.clock },
    pressure: (): Pressure => upkeep.pressure,
    wholeSnapshotBytes: (): number => upkeep.checkpointCost,
    ...context,
    folder,
    wake: () => schedule.wake(),
    wakeGroup: (group: number) => schedule.wakeGroup(group),
    wakeForSlot,
    wakeAll: () => schedule.wakeAll(),
    replica: (group: number): GroupReplica | undefined => groups.replicas.get(group),
  };
  const idleTimes = new IdleTimes({ ...shared, measure: () => measureIdleTimes(nodeWatch, groups) });
  const nodeWatch: NodeWatch = new NodeWatch({ ...shared, replicas, greet: (node) => idleTimes.tell(node) });
  const transfers = createSnapshotTransfers({
    ...shared,
    snapshots: folder.snapshots,
    leaderOf: (group) => nodeWatch.leaderOf(group),
  });
  const groups: Groups = new Groups({
    ...shared,
    ...transfers,
    heardNodes: nodeWatch,
    idleTimes,
    timeline: () => fence.current,
    onStarted: () => scrubber.reschedule(),
    onLeft: (group, notice) => {
      pendingGroups.remove(group);
      if (notice !== null) nodeWatch.setOwnNotice(notice);
    },
  });
  const formation = new ClusterFormation(folder.identity, { ...shared, isEnded: () => stopError() !== null });
  const fence: TimelineFence = new TimelineFence({ ...shared, ...transfers, formation, groups });
  const router = new MessageRouter({
    ...shared,
    ...transfers,
    fence,
    formation,
    groups,
    idleTimes,
    nodeWatch,
    isWanted: (group) => pendingGroups.has(group),
  });
  const upkeep: Upkeep = new Upkeep({ ...shared, wal, replicas: groups.replicas });
  const scrubber: Scrubber = new Scrubber(options.clock, groups.replicas, random48Bits(options.seed, "scrubber"));
  const { faults } = folder.snapshots;
  const logScrubber = new LogScrubber(options.clock, options.limits.tickMs, wal, (fault) => faults.push(fault));
  const lostFiles = new LostFiles(options, wal, folder.snapshots, groups.replicas);
  const upkeepParts = [space, logScrubber, upkeep, scrubber, lostFiles];
  const dueParts = [formation, fence, transfers.missingSnapshots, idleTimes, waves, ...upkeepParts];
  const resources = { folder, space, blocks, upkeep, waves, dueParts, deadlines: [...dueParts, groups, nodeWatch] };
  return { ...resources, formation, fence, groups, idleTimes, nodeWatch, router, ...transfers };
}

function measureIdleTimes(nodeWatch: NodeWatch, groups: Groups): readonly IdleTime[] {
  nodeWatch.reportNotices();
  // A replica that has failed may have stopped in the middle of a batch.
  const intact = [...groups.replicas.values()].filter(({ failure }) => failure === null || failure.code === "CLOSED");
  return intact.map((replica) => replica.measureIdleTime());
}

/**
 * Returns the state machines, limits and settings that a node announces to its peers.
 */
function createAnnouncement(
  composites: Iterable<Pick<Composite, "machines" | "limits">>,
  limits: LogLimits,
  walLimits: WalLimits,
): Announcement {
  const compositeList = [...composites];
  const machines = compositeList.flatMap((composite) => composite.machines);
  const machinesByName = new Map(machines.map((machine) => [machine.name, machine]));
  return {
    kind: "announcement",
    machines: [...machinesByName.values()].sort((one, other) => (one.name < other.name ? -1 : 1)),
    limits: { commandBytesMax: limits.commandBytesMax, entryBytesMax: entryBytesMax(walLimits) },
    settings: Object.fromEntries(compositeList.flatMap((composite) => Object.entries(composite.limits))),
    addresses: [],
  };
}

/** The disk and the process of this node. */
interface OwnProcess {
  readonly incarnation: number;
  readonly life: number;
  /** The last write unit on the disk when this process started. */
  readonly unitAtStart: number;
}

/**
 * Returns why a peer's report proves that the disk of this node is an old copy (rule 14); `null` if
 * it does not prove that. Votes may be missing on an old copy.
 *
 * The write units of each disk are numbered. `unit` is the last write unit of this disk that the
 * peer has heard of. If the last write unit on the disk had a lower number when this process
 * started, the disk is an old copy. A report about another disk (`incarnation`) or another process
 * (`life`) proves nothing.
 */
function explainOldCopy(
  { incarnation, life, unit }: OldCopy,
  { incarnation: ownIncarnation, life: ownLife, unitAtStart }: OwnProcess,
): string | null {
  if (incarnation !== ownIncarnation || life !== ownLife || unit <= unitAtStart) return null;
  return `a peer heard of write unit ${unit}, but this process started with write unit ${unitAtStart}`;
}
