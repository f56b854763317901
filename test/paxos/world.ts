import { ENGINE_DEFAULTS, type Members, MAJORITY } from "@quorate/paxos";
import { member } from "./nodes.ts";
import { Lab } from "./lab.ts";
import type { Flying, LabNode } from "./lab-node.ts";
import { RareEvents } from "./rare-events.ts";
import { Trace } from "./trace.ts";

/**
 * The configuration of a random run: everything but its steps. Plain data, so that it can be
 * printed and replayed.
 */
export interface Setup {
  /** Number of initial voters: 1 to 5. */
  readonly voters: number;
  /** Number of nodes that are not members at first; a membership change may add them. */
  readonly spare: number;
  readonly leaseMs: number;
  /** Whether some clocks run 2 % faster or slower than real time. */
  readonly drifts: boolean;
  /** Maximum number of entries in one message. A small value splits promises into more pages. */
  readonly messageEntriesMax: number;
  readonly windowSlots: number;
  /** Whether records on the disk of node 1 may become unreadable. */
  readonly damages: boolean;
  /** Whether any node may lose its promise. The group then keeps at least three voters. */
  readonly forgets?: boolean;
  /** Whether removed replicas delete their data, and return with a snapshot of another node. */
  readonly leaves: boolean;
  readonly seed: number;
}

export const OPERATIONS = [
  "flow",
  "tick",
  "deliver",
  "duplicate",
  "drop",
  "sync",
  "propose",
  "campaign",
  "crash",
  "restart",
  "cut",
  "heal",
  "read",
  "change",
  "checkpoint",
  "transfer",
  "suspect",
  "damage",
  "wipe",
  "rival",
  "starve",
  "confide",
  "solicit",
  "forget",
] as const;

/** The kinds of messages that the operation `starve` holds back. */
const HELD_KINDS: readonly (readonly string[])[] = [
  [],
  ["accept"],
  ["accept"],
  ["learn", "snapshot"],
  ["accept", "learn", "snapshot"],
  ["promise"],
  ["pre-vote-answer"],
  ["read-bound"],
];

/**
 * One step of a schedule. Its numbers are taken modulo the number of choices, so every step stays
 * valid when shrinking removes others.
 */
export interface Step {
  readonly operation: (typeof OPERATIONS)[number];
  readonly a: number;
  readonly b: number;
  readonly c: number;
}

/** Returns a hash of its arguments, below 2^32. */
export function keyed(...parts: readonly number[]): number {
  let hash = 0x811c9dc5;
  for (const part of parts) {
    hash = Math.imul(hash ^ part, 0x85ebca6b);
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
    hash ^= hash >>> 16;
  }
  return hash >>> 0;
}

/**
 * A lab that runs random steps in any order, then repairs all faults and checks that the group
 * converges.
 */
export class World extends Lab {
  readonly rare: RareEvents;
  private readonly setup: Setup;
  private batches = 0;
  private reads = 0;

  constructor(setup: Setup) {
    const { leaseMs, messageEntriesMax, windowSlots, seed } = setup;
    const rare = new RareEvents();
    const voters = Array.from({ length: setup.voters }, (_, index) => index + 1);
    super(membersOf(voters, leaseMs), {
      spare: Array.from({ length: setup.spare }, (_, index) => setup.voters + index + 1),
      config: { seed, limits: { ...ENGINE_DEFAULTS.limits, messageEntriesMax, windowSlots } },
      clockRateOf: (id) => (setup.drifts ? [1, 1.02, 0.98][id % 3]! : 1),
      leaves: setup.leaves,
      observers: [rare],
    });
    this.rare = rare;
    this.setup = setup;
  }

  /** Starts recording a trace. */
  traced(): Trace {
    const trace = new Trace({ heartbeats: false, messages: true });
    this.recorder = trace;
    return trace;
  }

  step({ operation, a, b, c }: Step): void {
    const node = this.nodes[a % this.nodes.length]!;
    switch (operation) {
      case "flow":
        return this.flow(1 + (a % 12), b, c);
      case "tick":
        this.pass([1, 10, 60, 160, 350, 700][a % 6]!);
        return;
      case "deliver":
      case "duplicate": {
        if (this.wire.length === 0) return;
        const index = a % this.wire.length;
        const flying = this.wire[index]!;
        if (operation === "deliver") this.wire.splice(index, 1);
        return this.arrive(flying);
      }
      case "drop":
        if (this.wire.length > 0) this.wire.splice(a % this.wire.length, 1 + (b % 4));
        return;
      case "sync":
        return this.sync(node, 1 + (b % 4));
      case "propose": {
        const open = this.nodes.filter((one) => one.up && one.openBallot > 0);
        if (open.length === 0) return;
        for (let count = 0; count <= c % 4; count++) this.proposeNext(open[a % open.length]!);
        return;
      }
      case "campaign":
        if (node.up) this.turn(node, () => node.engine.campaignNow());
        return;
      case "crash":
        return this.crashWithLuck(node, b);
      case "restart":
        if (!node.hasLeft) return this.restart(node);
        if (this.comeBack(node, this.nodes[b % this.nodes.length]!)) this.rare.met("return");
        return;
      case "cut": {
        const other = this.nodes[b % this.nodes.length]!;
        this.cuts.add(`${node.id} ${other.id}`);
        if (c % 3 === 0) this.cuts.add(`${other.id} ${node.id}`);
        if (c % 7 === 0) {
          for (const one of this.nodes) {
            this.cuts.add(`${node.id} ${one.id}`);
            this.cuts.add(`${one.id} ${node.id}`);
          }
        }
        return;
      }
      case "heal":
        this.cuts.clear();
        return;
      case "read":
        for (const one of this.nodes) {
          if (!one.up || (one !== node && one.openBallot === 0)) continue;
          this.read(one, ++this.reads, false);
          this.read(one, ++this.reads, true);
        }
        return;
      case "change": {
        // After a change to a single voter, one unreadable sector could lose a chosen entry. So a
        // run has either damaged disks or membership changes.
        if (this.setup.damages) return;
        const open = this.nodes.filter((one) => one.up && one.openBallot > 0);
        if (open.length > 0) this.change(open[a % open.length]!, b, c);
        return;
      }
      case "checkpoint":
        if (node.up) this.checkpoint(node);
        return;
      case "transfer": {
        const open = this.nodes.find((one) => one.up && one.openBallot > 0);
        if (open !== undefined) this.turn(open, () => open.engine.transferTo(node.id));
        return;
      }
      case "suspect":
        for (const one of this.nodes) if (one.up && one !== node) this.turn(one, () => one.engine.suspect(node.id));
        return;
      case "rival":
        return this.rival(node, b, c);
      case "starve":
        return this.starve([50, 200, 800][a % 3]!, HELD_KINDS[b % HELD_KINDS.length]!, c);
      case "confide":
        return this.confide(node, b, c);
      case "solicit":
        return this.solicit(node, this.nodes[b % this.nodes.length]!, c);
      case "forget":
        return this.forget(node);
      case "damage":
        return this.damageFirst(b, c);
      case "wipe":
        return this.wipe(this.nodes.find((one) => one.removed) ?? node);
    }
  }

  /**
   * Repairs all faults and lets time pass. Throws unless a leader opens and all voters learn the
   * same log (K1).
   */
  heal(): void {
    this.cuts.clear();
    for (const node of this.nodes) node.syncs = true;
    for (const node of this.nodes) if (!node.up) this.restart(node);
    this.bringBack();
    for (const node of this.nodes) this.sync(node, Infinity);
    this.judge.observer.healed(this.nodes.map(({ id }) => id));
    let lastOpen = 0;
    let proposed = 0;
    let answer = "";
    let chosenBefore = 0;
    for (let waited = 0; waited < 12_000; waited += 10) {
      this.pass(10);
      this.settle();
      this.bringBack();
      const voters = this.voters();
      const open = voters.filter((node) => node.openBallot > 0);
      lastOpen = open.length === 1 ? lastOpen + 1 : 0;
      if (lastOpen > 20 && proposed < 3 && open[0]!.chosenTo >= chosenBefore) {
        const next = open[0]!.chosenTo + 1;
        answer = this.proposeNext(open[0]!);
        if (answer === "taken") {
          proposed++;
          chosenBefore = next;
        }
      }
      const top = Math.max(...voters.map((node) => node.chosenTo));
      if (
        proposed === 3 &&
        top >= chosenBefore &&
        voters.every((node) => node.chosenTo === top && !node.durable.promisedLost)
      ) {
        return this.checkDisks();
      }
    }
    const state = this.nodes.map(
      (node) => `${node.id}: chosenTo ${node.chosenTo}, open in ${node.openBallot}, leader ${node.leader}`,
    );
    throw new Error(`K1: no convergence: ${proposed} proposed, then "${answer}", ${state.join("; ")}`);
  }

  /** Starts the members that have left and are members again. */
  private bringBack(): void {
    const newest = this.nodes.reduce((one, other) => (other.up && other.chosenTo > one.chosenTo ? other : one));
    const { voters, nonVoters } = newest.membership.members;
    for (const node of this.nodes)
      if (node.hasLeft && [...voters, ...nonVoters].some((each) => each.node === node.id)) this.comeBack(node, newest);
  }

  private voters(): LabNode[] {
    const last = this.nodes.reduce((one, other) => (other.membership.slot > one.membership.slot ? other : one));
    return last.membership.members.voters.map((voter) => this.nodes[voter.node - 1]!);
  }

  /**
   * Delivers messages and syncs disks for some rounds. `luck` selects the share of messages lost or
   * delayed and of syncs skipped; `slow` may select a node whose disk does not sync.
   */
  private flow(rounds: number, luck: number, slow: number): void {
    const { seed } = this.setup;
    const lossPercent = [0, 0, 10, 30, 60][luck % 5]!;
    const slowNode = slow % (this.nodes.length * 2);
    for (let round = 0; round < rounds; round++) {
      this.pass(5);
      const flying = this.wire;
      this.wire = [];
      flying.forEach((one, index) => {
        const chance = keyed(seed, luck, slow, round, index) % 100;
        if (chance < lossPercent) {
          if (chance % 2 === 0) this.wire.push(one);
        } else this.arrive(one);
      });
      for (const node of this.nodes) {
        if (node.id - 1 === slowNode || keyed(seed, slow, round, node.id) % 100 < lossPercent) continue;
        this.sync(node, Infinity);
      }
    }
  }

  /**
   * Makes `node` campaign, collect promises and propose to some of the others. Mostly its votes
   * stay a minority, which leaves contending ballots behind.
   */
  private rival(node: LabNode, hearers: number, luck: number): void {
    if (!node.up) return;
    this.turn(node, () => node.engine.campaignNow());
    this.sync(node, Infinity);
    this.deliver(({ from, message }) => from.node === node.id && message.kind === "prepare");
    for (const one of this.nodes) this.sync(one, Infinity);
    this.deliver(({ to, message }) => to === node.id && message.kind === "promise");
    const hears = (id: number): boolean => keyed(hearers, id) % 3 === 0;
    this.deliver(({ from, to, message }) => from.node === node.id && message.kind === "accept" && hears(to));
    for (const one of this.nodes) if (hears(one.id) || luck % 2 === 0) this.sync(one, Infinity);
  }

  /**
   * Lets all run at full speed, which a vote recovery needs, but holds back some kinds of messages. `luck` may stall the
   * leader's disk, and decides whether those messages are lost or late.
   */
  private starve(ms: number, kinds: readonly string[], luck: number): void {
    const stalled = luck % 3 === 0 ? this.leader : null;
    const held: Flying[] = [];
    const abstaining = this.nodes.filter(({ durable }) => durable.promisedLost);
    for (let passed = 0; passed < ms; passed += 25) {
      this.pass(25);
      for (let hops = 0; hops < 8; hops++) {
        for (const node of this.nodes) if (node !== stalled) this.sync(node, Infinity);
        const regained = abstaining.find(({ durable }) => !durable.promisedLost);
        if (regained !== undefined && luck % 5 > 0) return this.ambush(regained, luck);
        held.push(...this.pick(({ message }) => kinds.includes(message.kind)));
        this.deliver(() => true);
      }
    }
    if (luck % 2 === 0) this.wire.push(...held);
  }

  /** Relies on a node at the moment at which it has regained its vote, before later messages can make up for a mistake. */
  private ambush(node: LabNode, luck: number): void {
    const { leader } = this;
    if (leader !== null) this.sync(leader, Infinity);
    // At a start, the judge compares the disk with all that the node has promised, and with all chosen entries.
    if (luck % 7 > 1) return this.restart(node);
    if (leader !== null) this.isolate(leader.id);
    this.rival(node, luck, luck);
  }

  /** The leader proposes to just enough nodes, so that the entry depends on the vote of `node`, which may then lose it. */
  private confide(node: LabNode, syncLuck: number, lossLuck: number): void {
    const { leader } = this;
    if (leader === null) return;
    const others = this.voters().filter((one) => one !== leader && one !== node);
    const hearers = [node, ...others.slice(0, Math.floor(others.length / 2))];
    this.proposeNext(leader);
    for (const flying of this.pick(({ message }) => message.kind === "accept"))
      if (hearers.some(({ id }) => id === flying.to)) this.arrive(flying);
    for (const one of hearers) this.sync(one, Infinity);
    if (syncLuck % 2 === 0) this.sync(leader, Infinity);
    this.deliver(({ to }) => to === leader.id);
    if (lossLuck % 4 > 0) this.forget(node);
  }

  /** A candidate gets the promise of `node` alone, for a ballot far above the others. Then `node` may lose it. */
  private solicit(node: LabNode, candidate: LabNode, luck: number): void {
    if (!candidate.up) return;
    for (let round = 0; round <= luck % 7; round++) this.turn(candidate, () => candidate.engine.campaignNow());
    this.sync(candidate, Infinity);
    for (const flying of this.pick(({ from }) => from.node === candidate.id))
      if (flying.to === node.id) this.arrive(flying);
    this.sync(node, Infinity);
    this.deliver(({ from, to }) => from.node === node.id && to === candidate.id);
    if (luck % 3 > 0) this.forget(node);
    if (luck % 2 === 0) return;
    // The others go on without the candidate for long enough that a careless recovery would end.
    this.cuts.clear();
    this.isolate(candidate.id);
    this.starve(1_500, [], luck);
    this.cuts.clear();
  }

  /** Restarts a node without its promise and its undecided votes, unless the others could then lack a quorum. */
  private forget(node: LabNode): void {
    const { forgets, voters, spare } = this.setup;
    const abstaining = this.nodes.filter((one) => one === node || one.durable.promisedLost).length;
    const votersMin = spare > 0 ? 3 : voters;
    if (forgets !== true || node.hasLeft || 2 * abstaining >= votersMin) return;
    if (abstaining > 1) this.rare.met("two lost promises");
    if (node.durable.promisedLost) this.rare.met("promise lost again");
    if (node.openBallot > 0) this.rare.met("promise lost by a leader");
    this.losePromise(node);
    this.restart(node);
  }

  private proposeNext(node: LabNode): string {
    return this.propose(node, node.openBallot, `b${++this.batches}`)[0]!;
  }

  /**
   * Crashes a node. Some of its unsynced records, always the oldest ones, may still reach the disk.
   */
  private crashWithLuck(node: LabNode, luck: number): void {
    const records = node.pending.flatMap((one) => one.records).length;
    this.crash(node, luck % 2 === 0 ? 0 : luck % (records + 1));
  }

  /** Damages the newest record of one of the last four slots of node 1, or its promised ballot. */
  private damageFirst(which: number, older: number): void {
    const node = this.nodes[0]!;
    const { accepted } = node.durable;
    if (!this.setup.damages || this.setup.voters < 3 || accepted.length === 0) return;
    if (older % 3 === 2) {
      this.losePromise(node);
      return this.restart(node);
    }
    const entry = accepted[accepted.length - 1 - (which % Math.min(4, accepted.length))]!;
    this.damage(node, entry.slot, older % 2 === 0, older % 5 === 0);
  }

  /** Proposes a random set of voters, at times with another lease duration. */
  private change(node: LabNode, which: number, more: number): void {
    const ids = this.nodes.map((one) => one.id);
    const voters = ids.filter((id) => keyed(which, id) % 2 === 0);
    if (this.setup.forgets === true && (voters.length < 3 || this.setup.spare === 0)) return;
    if (voters.length === 0) voters.push(ids[which % ids.length]!);
    const leaseMs = more % 4 === 0 ? [0, 100, 250][which % 3]! : this.setup.leaseMs;
    const target = membersOf(voters, leaseMs);
    const voting = target.voters.map((voter) => ({ ...voter, incarnation: this.node(voter.node).incarnation }));
    this.turn(node, () => node.engine.changeMembers({ ...target, voters: voting }));
  }
}

function membersOf(nodes: readonly number[], leaseMs: number): Members {
  return { voters: nodes.map((node) => member(node)), nonVoters: [], quorum: MAJORITY, leaseMs };
}
