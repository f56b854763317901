import type { Sender } from "@quorate/paxos";
import type { GroupReplica } from "../replica/group-replica.ts";
import type { HeardNode, HeardNodes } from "../replica/context/heard-nodes.ts";
import type { PeerDirectory } from "../replica/context/peer-directory.ts";
import type { LeadershipNotice, NodeHeartbeat } from "../transport/transport.ts";
import { findCloseNodes, type GroupMembers } from "./close-nodes.ts";
import { MAIN_GROUP } from "../main-group.ts";
import { calmHeartbeatMsOf, HeardProcess, RARE_MS } from "./heard-process.ts";
import type { HostOptions } from "./host-options.ts";
import { OwnNotices } from "./own-notices.ts";

/** What `NodeWatch` needs from the host. */
export interface NodeWatchContext {
  readonly options: Pick<HostOptions, "clock" | "transport" | "protocol">;
  readonly life: number;
  readonly directory: Pick<PeerDirectory, "nodes" | "announcementOf">;
  replicas(): Iterable<GroupMembers>;
  replica(group: number): Pick<GroupReplica, "hearLeader" | "members"> | undefined;
  sender(): Sender;
  /** Called for each heartbeat of a new process of `node`, until it is known to hear this process. */
  greet(node: number): void;
  /** Makes sure that the host soon runs a turn of `group`; `wakeAll`: of all groups. */
  wakeGroup(group: number): void;
  wakeAll(): void;
  wake(): void;
}

/** How long a node has sent no heartbeat. */
export interface NodeSilence {
  readonly node: number;
  readonly silentMs: number;
}

/** The group id of messages that belong to no group. */
const NO_GROUP = 0;
/** A peer counts as punctual this many election timeouts after its last late heartbeat. */
const PUNCTUAL_TIMEOUTS = 10;

/**
 * Exchanges heartbeats with all other nodes, even if no group is busy. A heartbeat says which
 * groups its sender leads, and the log time of these groups.
 *
 * The heartbeats replace those of idle groups (rule 27). Each group gets a turn when another node
 * falls silent, is heard again or has been restarted, or when a notice for the group has changed.
 *
 * A node is _calm_ while all peers are alive and punctual, and have confirmed its notices. If all nodes say so, they
 * send half as many heartbeats. The timeout stays the same, so a failure is noticed no later.
 *
 * In a large cluster, two nodes that share no group exchange heartbeats rarely, unless a notice has changed.
 */
export class NodeWatch implements HeardNodes {
  version = 0;
  stalledMs = 0;
  /** When the next heartbeat is due, or a close process may fall silent. `send` is needed only from then on. */
  dueMs: number = -Infinity;
  readonly #context: NodeWatchContext;
  readonly #ownNotices = new OwnNotices();
  /** By node: the newest process of that node from which this process has heard. */
  readonly #heard = new Map<number, HeardProcess>();
  /** The processes that were not distant at the last heartbeat; null if all are close. */
  #close: readonly HeardProcess[] | null = null;
  /** By group that was created anew: the slot after which its new log begins. */
  readonly #emptyAt = new Map<number, number>();
  #sentMs = -Infinity;
  #intervalMs: number;
  readonly #calmMs: number;

  constructor(context: NodeWatchContext) {
    this.#context = context;
    this.#intervalMs = context.options.protocol.heartbeatMs;
    this.#calmMs = calmHeartbeatMsOf(context.options.protocol);
  }

  all(): Iterable<HeardNode> {
    return this.#heard.values();
  }

  receive(from: Sender, message: NodeHeartbeat): void {
    const { options, life, wakeAll } = this.#context;
    const nowMs = options.clock.nowMs();
    const last = this.#heard.get(from.node);
    // Ignore late messages of a process that was replaced. But if the newer process is silent, the
    // older one may still run: both exist for a while if the node got a new disk.
    if (last?.previousLife === from.life && last.isAlive) return;
    const isKnown = last?.from.life === from.life;
    const heardProcess = isKnown ? last : this.#replaceProcess(last, from, nowMs);
    const hasReturned = heardProcess.hear(nowMs);
    if (hasReturned || !isKnown) wakeAll();
    if (!heardProcess.hasConfirmed) this.#context.greet(from.node);
    heardProcess.hasConfirmed ||= message.heardLife === life;
    heardProcess.knownVersion = message.heardLife === life ? message.heardVersion : 0;
    heardProcess.allowsRare = message.allowsRare === true;
    heardProcess.isCalm = message.isCalm === true;
    if (!heardProcess.isCalm) this.#hurry();
    if (message.base <= heardProcess.version && heardProcess.version < message.version) {
      for (const notice of message.claims) this.#changeNotice(heardProcess, notice);
      heardProcess.version = message.version;
    }
    heardProcess.clockMs = Math.max(heardProcess.clockMs, message.clockMs);
    this.version += 1;
  }

  /**
   * Must be called at the start of each turn. Returns whether all groups must get a turn now: a node
   * has fallen silent, or this process was stalled. A leader that learned of the stall only in a
   * later turn would resign, because nobody seems to have answered it for too long.
   */
  begin(nowMs: number, stalledMs: number): boolean {
    this.stalledMs = stalledMs;
    let hasChanged = stalledMs > this.#context.options.protocol.electionTimeoutMs;
    if (nowMs < this.dueMs && !hasChanged) return false;
    // The cost of a turn must not grow with the cluster, so distant processes are checked once for each heartbeat.
    const close = this.#close;
    for (const heardProcess of close === null || this.#isHeartbeatDue(nowMs) ? this.#heard.values() : close)
      if (heardProcess.checkSilence(nowMs, this.stalledMs)) hasChanged = true;
    if (hasChanged) this.version += 1;
    return hasChanged;
  }

  /**
   * Records that the process of `node` has probably ended. It counts as silent until its next
   * heartbeat. Returns whether it counted as alive before.
   */
  suspect(node: number): boolean {
    const heardProcess = this.#heard.get(node);
    if (heardProcess === undefined) return true;
    const wasAlive = heardProcess.isAlive;
    heardProcess.isAlive = false;
    this.version += 1;
    return wasAlive;
  }

  /**
   * Stores this process's own notice for a group. Call it after each turn of the group, and when its
   * replica has left.
   */
  setOwnNotice(notice: LeadershipNotice): void {
    if (this.#ownNotices.set(notice)) this.#hurry();
  }

  /** Returns to the full rate of heartbeats. */
  #hurry(): void {
    const { heartbeatMs } = this.#context.options.protocol;
    if (this.#intervalMs === heartbeatMs) return;
    this.#intervalMs = heartbeatMs;
    this.dueMs = Math.min(this.dueMs, this.#sentMs + heartbeatMs);
    this.#context.wake();
  }

  /** Ignores the leaders of the old log of a group that was created anew (rule 61). */
  supersede(group: number, emptyAt: number): void {
    this.#emptyAt.set(group, emptyAt);
    for (const { notices } of this.#heard.values()) {
      const notice = notices.get(group);
      if (notice === undefined || !this.#isOfOldLog(notice)) continue;
      notices.delete(group);
      this.version += 1;
    }
  }

  #isOfOldLog({ group, openedTo }: LeadershipNotice): boolean {
    return openedTo < (this.#emptyAt.get(group) ?? 0);
  }

  /** Passes the newest log time of each notice to its replica. Idle replicas do not read it themselves. */
  reportNotices(): void {
    for (const heardProcess of this.#heard.values())
      for (const group of heardProcess.notices.keys()) this.#reportNotice(heardProcess, group);
  }

  /** Sends heartbeats if they are due. Call it at the end of a turn. */
  send(nowMs: number): void {
    if (this.#isHeartbeatDue(nowMs)) this.#sendHeartbeats(nowMs);
    this.dueMs = this.#sentMs + this.#intervalMs;
    for (const heardProcess of this.#close ?? this.#heard.values())
      if (heardProcess.isAlive) this.dueMs = Math.min(this.dueMs, heardProcess.heardMs + heardProcess.silentMsMax);
  }

  #sendHeartbeats(nowMs: number): void {
    const { options, directory, sender, replica, replicas } = this.#context;
    this.#sentMs = nowMs;
    const from = sender();
    const closeNodes = findCloseNodes(from.node, replica(MAIN_GROUP)?.members, replicas());
    const isCalm = closeNodes === null && this.#isCalm(nowMs);
    this.#intervalMs = isCalm ? this.#calmMs : options.protocol.heartbeatMs;
    for (const node of directory.nodes) {
      if (isCalm && !this.#heard.get(node)!.isCalm) this.#intervalMs = options.protocol.heartbeatMs;
      const pace = this.#choosePace(node, closeNodes?.has(node) ?? true, nowMs);
      if (pace === "skip") continue;
      const heartbeat = this.#heartbeatTo(node, nowMs);
      if (isCalm) options.transport.send(NO_GROUP, from, [node], { ...heartbeat, allowsRare: false, isCalm });
      else
        options.transport.send(
          NO_GROUP,
          from,
          [node],
          pace === "rare" ? { ...heartbeat, allowsRare: true } : heartbeat,
        );
    }
    this.#close = closeNodes === null ? null : [...this.#heard.values()].filter(({ isDistant }) => !isDistant);
  }

  /** Returns, for each node that this process has heard from, how long it has sent no heartbeat. */
  silences(): readonly NodeSilence[] {
    const nowMs = this.#context.options.clock.nowMs();
    return [...this.#heard].map(([node, { heardMs }]) => ({ node, silentMs: nowMs - heardMs }));
  }

  /**
   * Returns the node that leads each group, as far as this process knows. Includes groups that this
   * node has no replica of. Leaves out groups whose leader is silent.
   */
  leaders(): ReadonlyMap<number, number> {
    const highestBallots = new Map<number, number>();
    const leaders = new Map<number, number>();
    const compare = (node: number, { group, ballot }: LeadershipNotice): void => {
      if (ballot <= (highestBallots.get(group) ?? 0)) return;
      highestBallots.set(group, ballot);
      leaders.set(group, node);
    };
    for (const notice of this.#ownNotices.all()) compare(this.#context.sender().node, notice);
    for (const [node, { notices, isAlive }] of this.#heard)
      if (isAlive) for (const notice of notices.values()) compare(node, notice);
    return leaders;
  }

  /**
   * Returns the other node that leads a group, as far as this process knows; undefined if it knows
   * none. Ignores silent nodes.
   */
  leaderOf(group: number): number | undefined {
    let leader: number | undefined;
    let highestBallot = 0;
    for (const [node, { notices, isAlive }] of this.#heard) {
      const ballot = isAlive ? (notices.get(group)?.ballot ?? 0) : 0;
      if (ballot > highestBallot) [leader, highestBallot] = [node, ballot];
    }
    return leader;
  }

  /**
   * Begins to store what is heard from a new process of a node. The notices of its previous process
   * end. They contain the difference between log time and the node's monotonic clock, and that
   * clock may have started again from zero.
   */
  #replaceProcess(last: HeardProcess | undefined, from: Sender, nowMs: number): HeardProcess {
    for (const { group } of last?.notices.values() ?? []) this.#reportNotice(last!, group);
    const { protocol } = this.#context.options;
    const heardProcess = new HeardProcess(from, last?.from.life ?? -1, nowMs, this.#ownNotices, protocol);
    this.#heard.set(from.node, heardProcess);
    return heardProcess;
  }

  #changeNotice(heardProcess: HeardProcess, notice: LeadershipNotice): void {
    const { group, ballot } = notice;
    this.#reportNotice(heardProcess, group);
    if (ballot === 0 || this.#isOfOldLog(notice)) heardProcess.notices.delete(group);
    else heardProcess.notices.set(group, notice);
    this.#context.wakeGroup(group);
  }

  /**
   * Reports a notice to the replica of its group before the notice ends, because the next leader
   * continues from the log time that it has reached (rule 8).
   */
  #reportNotice({ from, clockMs, notices }: HeardProcess, group: number): void {
    const notice = notices.get(group);
    if (notice !== undefined) this.#context.replica(group)?.hearLeader(from, notice, clockMs);
  }

  #isCalm(nowMs: number): boolean {
    const { options, directory } = this.#context;
    const { version } = this.#ownNotices;
    for (const node of directory.nodes) {
      const peer = this.#heard.get(node);
      if (peer?.isAlive !== true || !peer.hasConfirmed || peer.knownVersion !== version) return false;
      if (nowMs - peer.lateMs < PUNCTUAL_TIMEOUTS * options.protocol.electionTimeoutMs) return false;
      if (directory.announcementOf(node, peer.from.incarnation)?.calmHeartbeatMs !== this.#calmMs) return false;
    }
    return this.#calmMs > options.protocol.heartbeatMs;
  }

  #isHeartbeatDue(nowMs: number): boolean {
    return nowMs >= this.#sentMs + this.#intervalMs;
  }

  /**
   * Returns how often this node needs the heartbeats of `node`, or `skip` if none is due for it. Either of two nodes
   * makes the heartbeats of both frequent, so they need not agree on the members of any group.
   */
  #choosePace(node: number, isClose: boolean, nowMs: number): "frequent" | "rare" | "skip" {
    const { options } = this.#context;
    const peer = this.#heard.get(node);
    if (peer === undefined) return "frequent";
    const { isDistant, allowedRareMs } = peer;
    peer.setDistant(!isClose, nowMs);
    if (peer.isDistant !== isDistant) this.version += 1;
    const allowsRare =
      peer.isDistant && peer.isAlive && peer.hasConfirmed && peer.knownVersion === this.#ownNotices.version;
    if (allowsRare && peer.allowsRare && nowMs + options.protocol.heartbeatMs - allowedRareMs <= RARE_MS) return "skip";
    peer.allowedRareMs = allowsRare ? nowMs : -Infinity;
    return allowsRare ? "rare" : "frequent";
  }

  #heartbeatTo(node: number, nowMs: number): NodeHeartbeat {
    const heardProcess = this.#heard.get(node);
    const base = heardProcess?.knownVersion ?? 0;
    const { version, notices } = this.#ownNotices.findChangesSince(base);
    return {
      kind: "node-heartbeat",
      clockMs: nowMs,
      base,
      version,
      claims: notices,
      heardLife: heardProcess?.from.life ?? 0,
      heardVersion: heardProcess?.version ?? 0,
    };
  }
}
