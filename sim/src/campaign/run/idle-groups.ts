import type { PeerMessage } from "@quorate/log";
import { SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import type { FaultKind } from "../../world/facts/fault.ts";
import { CUT_LINKS, POWER_LOSSES, RESTARTS } from "../faults/fault-effects.ts";
import { keyedBits, Purpose } from "../../world/facts/keyed-random.ts";
import { DO_NOTHING, type Undo, undoAll } from "../../faults/strike.ts";
import { areBothQuorums } from "../../world/active-memberships.ts";
import { MAIN_GROUP } from "../model/machines-under-test.ts";
import type { ModelGroup } from "../model/model-group.ts";
import {
  eventually,
  type Problem,
  type PromisedTime,
  type Waiter,
  type WaitOptions,
} from "../../world/facts/patience.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import { describeNode, isMember } from "./calm.ts";

/** A group counts as idle once its leader has sent nothing for this many election timeouts. */
const SILENT_TIMEOUTS = 2;
/** How long the test waits for that, in milliseconds. A group with leases is never idle. */
const IDLE_MS_MAX = 3000;
/** Interval between two attempts to get an answer, in milliseconds. */
const RETRY_MS = 5;
/** An idle group must answer within this many election timeouts. */
const ANSWER_TIMEOUTS_MAX = 2;
/**
 * Nodes that have measured long delays in the last 30 seconds wait for up to this many election
 * timeouts instead of one (see `ElectionTimeout`).
 */
const TIMEOUT_GROWTH_MAX = 8;
/** Time for the disk writes and messages of one command, in milliseconds. */
const COMMAND_MS_MAX = 50;
/** Election timeouts after which the followers of a dead leader have usually given it up. */
const NOTICED_TIMEOUTS = 3;
/** Lifetime of the session that the test opens, in milliseconds. */
const SESSION_TTL_MS = 10_000;

/**
 * Tests a group that was idle for a while, at the end of a run. The group must answer a command soon,
 * although a link is cut or a node is down (W2), and then although group 1 has no quorum (W4).
 *
 * The test cuts links and ends processes only if the faults of the run also do so. Otherwise, a
 * campaign without these faults would still find the bugs that they reveal.
 */
export class IdleGroupTest {
  readonly #world: ModelCluster;
  readonly #core: readonly VirtualNode[];
  readonly #group: ModelGroup;
  readonly #runUntil: (endMs: number, isMet: () => boolean) => Promise<void>;
  readonly #waiter: Waiter;
  readonly #bits: number;
  /**
   * Whether all nodes restart before the test. They then have forgotten the delays that the faults
   * caused, and must elect a new leader sooner.
   */
  readonly #restartsFirst: boolean;
  #heal: Undo = DO_NOTHING;
  #commandCount = 0;

  /** @param runUntil - runs the simulation until the condition is met, or until this time. */
  constructor(
    world: ModelCluster,
    core: readonly VirtualNode[],
    waiter: Waiter,
    runUntil: (endMs: number, isMet: () => boolean) => Promise<void>,
  ) {
    this.#world = world;
    this.#core = core;
    this.#waiter = waiter;
    this.#runUntil = runUntil;
    this.#bits = keyedBits(world.seed, Purpose.idleGroup, 0);
    this.#restartsFirst = this.#has(RESTARTS) && (this.#bits >>> 2) % 4 !== 0;
    this.#group = world.groups[1 + (this.#bits % (world.groups.length - 1))]!;
  }

  async run(): Promise<void> {
    const { time, groups } = this.#world;
    if (this.#world.placement !== null) this.#world.placement.areStepsLost = true;
    for (const { operator, checks } of groups) {
      operator.stopChanges();
      // From now on, too many nodes may be down for the other groups.
      checks?.liveness.end();
    }
    if (this.#restartsFirst) {
      this.#restart(this.#core);
      const findLeaderless = (): Problem => {
        const group = groups.find(({ operator }) => operator.leader() === null);
        return group && `group ${group.id} has no leader after a restart of all nodes`;
      };
      await eventually(this.#waiter, "K1", findLeaderless, { pollMs: RETRY_MS });
    }
    await this.#untilIdle();
    if (this.#world.violation !== null) return;
    await this.#expectAnswer("W2", this.#disturb(), { within: this.#answerTime });
    const words = this.#world.violation === null && this.#has(RESTARTS) ? this.#stopMainGroup() : null;
    if (words === null) return;
    // The nodes notice that group 1 has no leader.
    await this.#runUntil(time.nowMs + NOTICED_TIMEOUTS * this.#world.config.electionTimeoutMs, () => false);
    await this.#expectAnswer("W4", words);
  }

  /** Clients have ended, but their sessions still expire. So the group is silent only in between. */
  async #untilIdle(): Promise<void> {
    const { time, config } = this.#world;
    let sentMs = time.nowMs;
    const noteMessage = ({ kind }: PeerMessage): boolean => {
      if (kind === "accept" || kind === "heartbeat") sentMs = time.nowMs;
      return false;
    };
    const disarm = this.#world.whenSends(this.#group.id, noteMessage, DO_NOTHING);
    const silentMs = SILENT_TIMEOUTS * config.electionTimeoutMs;
    await this.#runUntil(time.nowMs + IDLE_MS_MAX, () => time.nowMs - sentMs > silentMs);
    disarm();
  }

  /** The time within which a group answers that only has to elect a leader. */
  get #answerTime(): PromisedTime {
    const timeoutMsMax = (this.#restartsFirst ? 1 : TIMEOUT_GROWTH_MAX) * this.#world.config.electionTimeoutMs;
    return {
      ms: ANSWER_TIMEOUTS_MAX * timeoutMsMax + COMMAND_MS_MAX,
      promise: "an election takes two election timeouts (operating/layouts.md)",
    };
  }

  /** @param words - what is out of order. */
  async #expectAnswer(invariant: "W2" | "W4", words: string, options: WaitOptions = {}): Promise<void> {
    const isAnswered = this.#sendCommand();
    const findSilence = (): Problem => {
      if (isAnswered()) return "";
      const nodes = this.#core.map((node) => describeNode(this.#world, node)).join("; ");
      return `group ${this.#group.id} was idle, and does not answer although only ${words}: ${nodes}`;
    };
    await eventually(this.#waiter, invariant, findSilence, { ...options, pollMs: RETRY_MS });
  }

  /** Whether the run has faults of at least one of these kinds. */
  #has(kinds: readonly FaultKind[]): boolean {
    return kinds.some((kind) => this.#world.config.kinds.includes(kind));
  }

  /** Stops a node or cuts a link, and returns a description. */
  #disturb(): string {
    const members = this.#core.filter((node) => isMember(node, this.#group.members));
    const one = members[(this.#bits >>> 8) % members.length]!;
    const other = members[(this.#bits >>> 16) % members.length]!;
    const canSpare = (node: VirtualNode): boolean =>
      this.#hasQuorum(
        this.#group,
        members.filter((each) => each !== node),
      );
    // Only the loss of the leader needs an election, so the leader is the most frequent victim.
    const leader = members.find((node) => node === this.#group.operator.leader());
    const victim = (this.#bits >>> 21) % 8 === 0 ? one : (leader ?? one);
    const canStop = this.#has(RESTARTS) && canSpare(victim);
    const canCut = this.#has(CUT_LINKS) && one !== other && canSpare(one) && canSpare(other);
    if (canCut && (!canStop || (this.#bits >>> 5) % 4 === 0)) {
      const { network } = this.#world;
      this.#heal = undoAll(network.cut(one.id, other.id), network.cut(other.id, one.id));
      return `the link between the nodes ${one.id} and ${other.id} is cut`;
    }
    return canStop ? this.#stop(victim) : "it was idle";
  }

  /**
   * Ends the process of a node, and returns a description. If only the process dies, the other nodes
   * notice it at once. If the machine loses power, they notice only its silence.
   */
  #stop(node: VirtualNode): string {
    const losesPower = this.#has(POWER_LOSSES) && (this.#bits >>> 27) % 4 !== 0;
    if (losesPower) node.losePower(this.#bits);
    else node.kill();
    return `node ${node.id} has ${losesPower ? "lost power" : "died"}`;
  }

  /**
   * Stops nodes until group 1 has no quorum, but the tested group still has one. Mostly,
   * the remaining nodes restart. Returns a description; null if this is impossible.
   */
  #stopMainGroup(): string | null {
    const [mainGroup] = this.#world.groups;
    const isInGroup = (node: VirtualNode): number => (isMember(node, this.#group.members) ? 1 : 0);
    let running = this.#core.filter((node) => node.process !== null);
    for (const node of [...running].sort((one, two) => isInGroup(one) - isInGroup(two))) {
      const others = running.filter((each) => each !== node);
      if (this.#hasQuorum(mainGroup!, running) && this.#hasQuorum(this.#group, others)) running = others;
    }
    if (this.#hasQuorum(mainGroup!, running) || !this.#hasQuorum(this.#group, running)) return null;
    this.#heal();
    const restarts = (this.#bits >>> 24) % 4 !== 0;
    for (const node of this.#core) if (!running.includes(node)) node.kill();
    if (restarts) this.#restart(running);
    this.#world.coverage.hit("group served while group 1 had no quorum");
    return `group ${MAIN_GROUP} has no quorum${restarts ? ", and all nodes have restarted" : ""}`;
  }

  #restart(nodes: readonly VirtualNode[]): void {
    for (const node of nodes) node.kill();
    for (const node of nodes) node.supervisor.start();
  }

  /** Whether these nodes can elect a leader. Replicas that have lost votes may still abstain. */
  #hasQuorum({ id: group, members: { currentMembers } }: ModelGroup, running: readonly VirtualNode[]): boolean {
    const voters = running.filter((node) => node.replicaOf(group)?.state().damage.abstains !== true);
    return (
      currentMembers !== null &&
      areBothQuorums(currentMembers, (id, incarnation) =>
        voters.some((node) => node.id === id && node.incarnation === incarnation),
      )
    );
  }

  /**
   * Sends a command to every node again and again, until one of them has answered. The command opens
   * a session. The log does this only once, since all copies have the same number. Returns a
   * function that tells whether it was answered.
   */
  #sendCommand(): () => boolean {
    let isAnswered = false;
    const { observer, time } = this.#world;
    const { id: group } = this.#group;
    const request = { session: 0, number: ++this.#commandCount + this.#bits };
    const command = sessionCommands.encodeOpen({ ttlMs: SESSION_TTL_MS });
    observer.requestSent(0, request.session, request.number, SESSION_MACHINE, command, group);
    const send = (): void => {
      if (isAnswered) return;
      for (const node of this.#core) {
        const replica = node.replicaOf(group);
        if (replica === null || node.openBallotIn(group) === 0) continue;
        node.process?.enter(() =>
          replica.submit(request, 0, SESSION_MACHINE, command, (error) => {
            if (error === null) isAnswered = true;
          }),
        );
      }
      time.after(RETRY_MS, send);
    };
    send();
    return () => isAnswered;
  }
}
