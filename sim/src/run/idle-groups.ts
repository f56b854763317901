import { SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import type { FaultKind } from "../facts/fault.ts";
import { CUT_LINKS, POWER_LOSSES, RESTARTS } from "../facts/fault-effects.ts";
import { keyedBits, Purpose } from "../facts/keyed-random.ts";
import { areBothQuorums } from "../world/active-memberships.ts";
import { MAIN_GROUP } from "../world/machines-under-test.ts";
import type { SimulatedGroup } from "../world/simulated-group.ts";
import type { SimulatedNode } from "../world/simulated-node.ts";
import type { World } from "../world/world.ts";
import { describeNode, isMember } from "./calm.ts";

/** How long no client uses the groups before the test, in milliseconds. */
const IDLE_MS = 3000;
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
/** Time in which nodes start and elect a leader, in milliseconds. */
const START_MS_MAX = 5000;
/** Lifetime of the session that the test opens, in milliseconds. */
const SESSION_TTL_MS = 10_000;

/** What is out of order while an idle group must answer. */
interface Disturbance {
  readonly words: string;
  /** The time within which the group must answer, in milliseconds. */
  readonly answerMsMax: number;
  readonly invariant: "W2" | "W4";
}

/**
 * Tests a group that was idle for a while, at the end of a run. The group must answer a command soon,
 * although a link is cut or a node is down (W2), or although group 1 has no quorum (W4).
 *
 * The test cuts links and ends processes only if the faults of the run also do so. Otherwise, a
 * campaign without these faults would still find the bugs that they reveal.
 */
export class IdleGroupTest {
  readonly #world: World;
  readonly #core: readonly SimulatedNode[];
  readonly #group: SimulatedGroup;
  readonly #runUntil: (endMs: number, isMet: () => boolean) => Promise<void>;
  readonly #bits: number;
  /**
   * Whether all nodes restart before the test. They then have forgotten the delays that the faults
   * caused, and must elect a new leader sooner.
   */
  readonly #restartsFirst: boolean;
  #isAnswered = false;

  /** @param runUntil - runs the simulation until the condition is met, or until this time. */
  constructor(
    world: World,
    core: readonly SimulatedNode[],
    runUntil: (endMs: number, isMet: () => boolean) => Promise<void>,
  ) {
    this.#world = world;
    this.#core = core;
    this.#runUntil = runUntil;
    this.#bits = keyedBits(world.seed, Purpose.idleGroup, 0);
    this.#restartsFirst = this.#has(RESTARTS) && (this.#bits >>> 25) % 2 === 0;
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
      await this.#runUntil(time.nowMs + START_MS_MAX, () => groups.every(({ operator }) => operator.leader() !== null));
    }
    await this.#runUntil(time.nowMs + IDLE_MS, () => false);
    if (this.#world.violation !== null) return;
    const { words, answerMsMax, invariant } = this.#disturb();
    const beganMs = time.nowMs;
    this.#sendCommand();
    await this.#runUntil(beganMs + answerMsMax, () => this.#isAnswered);
    if (this.#isAnswered || this.#world.violation !== null) return;
    const nodes = this.#core.map((node) => describeNode(this.#world, node)).join("; ");
    const what = `group ${this.#group.id} was idle, and does not answer within ${answerMsMax} ms although only ${words}`;
    this.#world.report(invariant, `${what}: ${nodes}`);
  }

  /** Whether the run has faults of at least one of these kinds. */
  #has(kinds: readonly FaultKind[]): boolean {
    return kinds.some((kind) => this.#world.config.kinds.includes(kind));
  }

  #disturb(): Disturbance {
    const { electionTimeoutMs } = this.#world.config;
    const timeoutMsMax = (this.#restartsFirst ? 1 : TIMEOUT_GROWTH_MAX) * electionTimeoutMs;
    const answerMsMax = ANSWER_TIMEOUTS_MAX * timeoutMsMax + COMMAND_MS_MAX;
    const members = this.#core.filter((node) => isMember(node, this.#group.members));
    const one = members[(this.#bits >>> 8) % members.length]!;
    const other = members[(this.#bits >>> 16) % members.length]!;
    const canSpare = (node: SimulatedNode): boolean =>
      this.#hasQuorum(
        this.#group,
        members.filter((each) => each !== node),
      );
    const choice = (this.#bits >>> 4) % 4;
    if (choice === 0 && this.#has(RESTARTS)) {
      const words = this.#stopMainGroup();
      if (words !== null) return { words, answerMsMax: answerMsMax + START_MS_MAX, invariant: "W4" };
    }
    if (choice === 1 && this.#has(CUT_LINKS) && one !== other && canSpare(one) && canSpare(other)) {
      this.#world.network.cut(one.id, other.id);
      this.#world.network.cut(other.id, one.id);
      return { words: `the link between the nodes ${one.id} and ${other.id} is cut`, answerMsMax, invariant: "W2" };
    }
    // Only the loss of the leader needs an election, so the leader is the most frequent victim.
    const leader = members.find((node) => node === this.#group.operator.leader());
    const victim = (this.#bits >>> 26) % 2 === 0 ? (leader ?? one) : one;
    if (choice >= 2 && this.#has(RESTARTS) && canSpare(victim)) {
      // If only the process dies, the other nodes notice it at once. If the machine loses power, they
      // notice only its silence.
      const losesPower = this.#has(POWER_LOSSES) && (this.#bits >>> 27) % 4 !== 0;
      if (losesPower) victim.losePower(this.#bits);
      else victim.kill();
      return { words: `node ${victim.id} has ${losesPower ? "lost power" : "died"}`, answerMsMax, invariant: "W2" };
    }
    return { words: "it was idle", answerMsMax, invariant: "W2" };
  }

  /**
   * Stops nodes until group 1 has no quorum, but the tested group still has one. Half of the time,
   * the remaining nodes restart. Returns a description; null if this is impossible.
   */
  #stopMainGroup(): string | null {
    const [mainGroup] = this.#world.groups;
    const isInGroup = (node: SimulatedNode): number => (isMember(node, this.#group.members) ? 1 : 0);
    let running = this.#core;
    for (const node of [...this.#core].sort((one, two) => isInGroup(one) - isInGroup(two))) {
      const others = running.filter((each) => each !== node);
      if (this.#hasQuorum(mainGroup!, running) && this.#hasQuorum(this.#group, others)) running = others;
    }
    if (this.#hasQuorum(mainGroup!, running)) return null;
    const restarts = (this.#bits >>> 24) % 2 === 0;
    for (const node of this.#core) if (!running.includes(node)) node.kill();
    if (restarts) this.#restart(running);
    this.#world.coverage.hit("group served while group 1 had no quorum");
    return `group ${MAIN_GROUP} has no quorum${restarts ? ", and all nodes have restarted" : ""}`;
  }

  #restart(nodes: readonly SimulatedNode[]): void {
    for (const node of nodes) node.kill();
    for (const node of nodes) node.start();
  }

  /** Whether these nodes can elect a leader. Replicas that have lost votes do not vote any more. */
  #hasQuorum({ id: group, members: { currentMembers } }: SimulatedGroup, running: readonly SimulatedNode[]): boolean {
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
   * a session. The log does this only once, since all copies have the same number.
   */
  #sendCommand(): void {
    const { observer, time } = this.#world;
    const { id: group } = this.#group;
    const request = { session: 0, number: 1 + this.#bits };
    const command = sessionCommands.encodeOpen({ ttlMs: SESSION_TTL_MS });
    observer.requestSent(0, request.session, request.number, SESSION_MACHINE, command, group);
    const send = (): void => {
      if (this.#isAnswered) return;
      for (const node of this.#core) {
        const replica = node.replicaOf(group);
        if (replica === null || node.openBallotIn(group) === 0) continue;
        node.process?.enter(() =>
          replica.submit(request, 0, SESSION_MACHINE, command, (error) => {
            if (error === null) this.#isAnswered = true;
          }),
        );
      }
      time.after(RETRY_MS, send);
    };
    send();
  }
}
