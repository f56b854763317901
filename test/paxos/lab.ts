import {
  type Ballot,
  createEngine,
  type DurableState,
  type DurableRecord,
  emptyDurableState,
  ENGINE_DEFAULTS,
  type EngineConfig,
  type Entry,
  type MembershipEpoch,
  type Members,
  type Output,
  type ProposeResult,
} from "@quorate/paxos";
import type { Observer } from "../../sim/src/world/facts/observer.ts";
import { probePromise } from "../../sim/src/world/probe-promise.ts";
import { textsOf } from "./batches.ts";
import { afterLeaving, damaged, keep, recovered, trimmed, voteFor, withoutPromise } from "./disk.ts";
import { compositeOf, GROUP, Judge } from "./judge.ts";
import { LabClient } from "./lab-client.ts";
import {
  FIRST_STATE,
  type Flying,
  type LabNode,
  type MachineState,
  newNode,
  type Snapshot,
  stateAfter,
  supplyOf,
} from "./lab-node.ts";
import { configOf, member } from "./nodes.ts";

export interface LabOptions {
  /** Nodes that are not members at first; a membership change may add them. */
  readonly spare?: readonly number[];
  readonly config?: Partial<EngineConfig>;
  /** Returns the speed of a node's clock relative to real time. Default: exact clocks. */
  readonly clockRateOf?: (node: number) => number;
  /** Whether removed replicas leave their group, and delete their data. The default is false. */
  readonly leaves?: boolean;
  /** Whether the judge checks each step. It knows only one timeline. The default is true. */
  readonly isJudged?: boolean;
  /** Observers besides the judge. */
  readonly observers?: readonly Observer[];
}

/** Creates a lab whose disks sync immediately. */
export function labOf(members: Members, options: LabOptions = {}): Lab {
  const lab = new Lab(members, options);
  for (const node of lab.nodes) node.syncs = true;
  return lab;
}

/** Receives every message and output of a lab, for example to write a trace. */
export interface Recorder {
  arrives(flying: Flying): void;
  outputs(node: LabNode, out: Output): void;
  sends(flying: Flying): void;
}

/**
 * Runs engines over a simulated network and simulated disks. A message stays on the wire until the
 * test delivers it. A crash loses records that were not synced. A {@link Judge} checks the
 * simulator's invariants at every step. Random schedules, written scenarios and most other tests of
 * the engine run on this class.
 */
export class Lab {
  readonly nodes: readonly LabNode[];
  readonly judge: Judge;
  wire: Flying[] = [];
  nowMs = 0;
  /** Cut links, each in one direction, as `from to`. */
  readonly cuts = new Set<string>();
  /** The nodes on whose disks no snapshot of a peer fits. */
  readonly withoutSpace = new Set<number>();
  /** Returns whether a link that is not cut loses a message now. */
  loses: (from: number, to: number) => boolean = () => false;
  /** The highest ballot that any node has reported so far. */
  highest = 0;
  recorder: Recorder | null = null;
  private readonly observer: Observer;
  private readonly config: Partial<EngineConfig>;
  private readonly formed: Members;
  private readonly client: LabClient;
  private readonly leaves: boolean;

  /** Creates a lab with these initial members. Its disks sync when the test says so. */
  constructor(members: Members, options: LabOptions = {}) {
    const { spare = [], config = {}, clockRateOf = () => 1, leaves = false, observers = [] } = options;
    this.leaves = leaves;
    this.config = config;
    this.formed = members;
    const ids = [...members.voters, ...members.nonVoters].map(({ node }) => node);
    this.nodes = [...ids, ...spare]
      .sort((one, other) => one - other)
      .map((id) => newNode(id, members, config, clockRateOf(id)));
    this.judge = new Judge(this.nodes, this, observers, options.isJudged);
    this.observer = this.judge.observer;
    this.client = new LabClient(this.observer);
    for (const node of this.nodes) this.began(node);
    for (const node of this.nodes) this.turn(node);
  }

  /** Returns the node with this id. The ids of a lab need not be consecutive. */
  node(id: number): LabNode {
    const node = this.nodes.find((one) => one.id === id);
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  private began(node: LabNode): void {
    const { id, incarnation, life, durable, state } = node;
    this.observer.processStarted(id, life);
    this.observer.replicaBegan(id, { ...member(id), incarnation }, life, durable, compositeOf(state), GROUP);
  }

  /**
   * Runs one turn of a node: advances its clock, gives it the input, and carries out its output.
   */
  turn(node: LabNode, input: () => void = () => {}): void {
    const nowMs = this.nowMs * node.rate;
    if (nowMs > node.tickedMs) {
      node.tickedMs = nowMs;
      node.engine.tick(nowMs);
    }
    input();
    while (node.engine.hasOutput) this.carryOut(node, node.engine.output());
    if (this.leaves && node.removed) return this.leave(node);
    if (node.syncs) this.sync(node, Infinity);
  }

  private carryOut(node: LabNode, out: Output): void {
    this.observer.output(node.id, out, node.tickedMs, GROUP);
    node.openBallot = out.openBallot;
    node.leader = out.leader;
    node.membership = out.membership;
    node.chosenTo = out.chosenTo;
    node.events.push(...out.events);
    node.reads.push(...out.reads);
    for (const event of out.events) {
      if (event.kind === "ballot-raised") this.highest = Math.max(this.highest, event.ballot);
      if (event.kind === "removed") node.removed = true;
      if (event.kind === "members-changed") node.removed = false;
    }
    if (out.records.length > 0) node.pending.push({ seq: out.seq, records: out.records });
    this.recorder?.outputs(node, out);
    for (const { to, message } of out.sends) {
      this.observer.messageSent(node.id, out.sender, to, message, GROUP);
      for (const one of to) this.wire.push({ from: out.sender, to: one, message });
    }
    for (const entry of out.chosen) this.apply(node, entry);
    for (const { to, slotFrom } of out.supply) {
      const message = supplyOf(node, slotFrom, this.config.limits ?? ENGINE_DEFAULTS.limits);
      if (message?.kind === "snapshot" && this.withoutSpace.has(to)) continue;
      if (message !== null) this.send({ from: out.sender, to, message });
    }
    for (const read of out.reads) this.client.answerRead(node, read);
    if (out.chosen.length > 0) node.engine.applied(out.chosenTo);
  }

  private apply(node: LabNode, entry: Entry): void {
    node.log.set(entry.slot, entry);
    node.state = stateAfter(node.state, entry);
    this.observer.applied(node.id, entry, node.state.orderState.tookEffect, compositeOf(node.state), GROUP);
    this.client.applied(entry, node.state.revision);
  }

  /** Sends a message that the host makes itself, not the engine. */
  private send(flying: Flying): void {
    const { from, to, message } = flying;
    if (message.kind !== "snapshot") this.observer.messageSent(from.node, from, [to], message, GROUP);
    this.wire.push(flying);
    this.recorder?.sends(flying);
  }

  /** Delivers a message, unless the receiver is down or the link is cut. */
  arrive(flying: Flying): void {
    const { from, to, message } = flying;
    const node = this.nodes.find((one) => one.id === to);
    if (node === undefined || !node.up || this.cuts.has(`${from.node} ${to}`) || this.loses(from.node, to)) return;
    this.recorder?.arrives(flying);
    if (message.kind === "snapshot") return this.install(node, message);
    this.observer.frameDelivered(0, from.node, to, [{ group: GROUP, sender: from, message }]);
    this.turn(node, () => node.engine.receive(from, message));
  }

  private install(node: LabNode, { slot, membership, state }: Snapshot): void {
    this.sync(node, Infinity);
    if (slot <= node.chosenTo) return;
    this.save(node, slot, membership, state);
    node.state = state;
    const head = { group: GROUP, slot, membership, ...state };
    this.turn(node, () => {
      node.engine.installed(slot, membership);
      this.observer.snapshotInstalled(node.id, head, compositeOf(state), GROUP);
      const promise = probePromise(node.engine, node.id, head);
      if (promise !== null) this.observer.promiseProbed(node.id, slot, promise, GROUP);
    });
  }

  /** Saves a snapshot, and trims the log below it. */
  private save(node: LabNode, slot: number, membership: MembershipEpoch, state: MachineState): void {
    node.durable = trimmed(node.durable, slot, membership);
    node.saved = state;
    this.judge.snapshotSaved(node.id);
  }

  /**
   * Takes a durable checkpoint of all slots that the node knows to be chosen, and trims the log
   * below it.
   */
  checkpoint(node: LabNode): void {
    const { chosenTo: slot, state } = node;
    if (slot <= node.durable.base || node.durable.faulty.some((one) => one <= slot)) return;
    this.sync(node, Infinity);
    this.save(node, slot, node.durable.memberships.filter((set) => set.slot <= slot).pop()!, state);
    this.turn(node, () => node.engine.checkpointed(slot));
  }

  /** Makes the oldest `most` writes durable, or all of them if `most` is `Infinity`. */
  sync(node: LabNode, most: number): void {
    if (!node.up) return;
    while (node.pending.length > 0) {
      const some = node.pending.splice(0, Math.min(most, node.pending.length));
      this.write(
        node,
        some.flatMap(({ records }) => records),
      );
      this.turn(node, () => node.engine.persisted(some[some.length - 1]!.seq, node.unit));
      if (most !== Infinity) return;
    }
  }

  /** Makes records durable, as one write unit. */
  private write(node: LabNode, records: readonly DurableRecord[]): void {
    node.unit++;
    for (const record of records) {
      if (record.kind === "accepted") {
        const old = voteFor(node.durable, record.entry.slot);
        if (old !== undefined) node.older.set(old.slot, old);
      }
      node.durable = keep(node.durable, record);
    }
    node.durable = { ...node.durable, unit: node.unit };
    this.judge.synced(node.id, records);
  }

  /**
   * Crashes a node. Of the unsynced records only the first `kept` are on the disk afterwards; the
   * engine was never told that these are durable.
   */
  crash(node: LabNode, kept = 0): void {
    if (!node.up) return;
    const left = node.pending.flatMap(({ records }) => records).slice(0, kept);
    if (left.length > 0) this.write(node, left);
    node.pending = [];
    node.up = false;
    node.openBallot = 0;
    this.observer.processDied(node.id);
  }

  restart(node: LabNode): void {
    if (node.hasLeft) return;
    this.crash(node);
    node.durable = recovered(node.durable);
    node.life++;
    node.up = true;
    node.log.clear();
    node.state = node.saved;
    node.chosenTo = node.durable.base;
    const { incarnation } = node;
    node.engine = createEngine(configOf(node.id, node.life, { ...this.config, incarnation }), node.durable);
    // A host tells a new engine the time before anything else.
    node.tickedMs = -1;
    this.began(node);
    this.turn(node);
  }

  /**
   * Restarts a removed node with an empty disk and a new incarnation (rule 14). Does nothing if the
   * node was not removed.
   */
  wipe(node: LabNode): void {
    if (!node.removed) return;
    this.crash(node);
    this.observer.diskReplaced(node.id, true, 0);
    node.removed = false;
    node.incarnation += 100;
    node.durable = emptyDurableState(this.formed);
    node.saved = FIRST_STATE;
    node.older.clear();
    node.unit = 0;
    this.restart(node);
  }

  /** Deletes the data of a removed replica, as its host does right after the turn. */
  private leave(node: LabNode): void {
    const { chosenTo, membership } = node;
    this.write(
      node,
      node.pending.flatMap(({ records }) => records),
    );
    node.pending = [];
    node.removed = false;
    node.durable = afterLeaving(node.durable, chosenTo, membership);
    node.saved = FIRST_STATE;
    node.older.clear();
    node.hasLeft = true;
    this.judge.replicaLeft(node.id);
    this.crash(node);
  }

  /**
   * Starts a replica that has left its group, if `donor` has a newer state than it had. Returns
   * whether it has started.
   */
  comeBack(node: LabNode, donor: LabNode): boolean {
    if (!node.hasLeft || !donor.up || donor.chosenTo <= node.durable.base) return false;
    node.hasLeft = false;
    this.save(node, donor.chosenTo, donor.membership, donor.state);
    this.restart(node);
    return true;
  }

  /** Replaces the disk with an older copy of itself. The node is down afterwards. */
  putBack(node: LabNode, durable: DurableState): void {
    this.crash(node);
    node.durable = durable;
    node.unit = durable.unit;
    this.observer.diskReplaced(node.id, false, GROUP);
  }

  /**
   * Makes the newest record of `slot` unreadable. The node is down afterwards.
   *
   * `older`: the previous record of that slot, if there is one, is still readable. `allAbove`: it
   * is unknown which records were lost, so the slots from `slot` on are marked faulty too.
   */
  damage(node: LabNode, slot: number, older: boolean, allAbove: boolean): void {
    this.crash(node);
    node.durable = damaged(node.durable, slot, older ? (node.older.get(slot) ?? null) : null, allAbove);
    this.observer.diskDamaged(node.id);
  }

  /** Makes the promised ballot and all undecided votes unreadable. The node is down afterwards. */
  losePromise(node: LabNode): void {
    this.crash(node);
    node.durable = withoutPromise(node.durable);
    this.observer.diskDamaged(node.id);
  }

  /** Advances real time, in steps of at most 10 ms. */
  pass(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs = Math.min(endMs, this.nowMs + 10);
      for (const node of this.nodes) if (node.up) this.turn(node);
    }
  }

  /** Advances time and delivers all messages. */
  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.pass(Math.min(10, endMs - this.nowMs));
      this.settle();
    }
  }

  /** Cuts all links between these nodes and the others. */
  isolate(...ids: readonly number[]): void {
    for (const { id } of this.nodes)
      for (const { id: other } of this.nodes)
        if (ids.includes(id) !== ids.includes(other)) this.cuts.add(`${id} ${other}`);
  }

  /** Removes the matching messages from the wire and returns them. */
  pick(named: (flying: Flying) => boolean): Flying[] {
    const picked = this.wire.filter(named);
    this.wire = this.wire.filter((flying) => !picked.includes(flying));
    return picked;
  }

  /**
   * Delivers the matching messages that are on the wire now. Messages sent in response stay on the
   * wire.
   */
  deliver(named: (flying: Flying) => boolean): void {
    for (const flying of this.pick(named)) this.arrive(flying);
  }

  /** Delivers all messages, including those sent in response, until the wire is empty. */
  settle(): void {
    for (let count = 0; this.wire.length > 0; count++) {
      if (count > 20_000) throw new Error("K3: the nodes talk without end");
      this.arrive(this.wire.shift()!);
    }
  }

  /** Returns the open leader if there is exactly one, else null. */
  get leader(): LabNode | null {
    const open = this.nodes.filter((node) => node.up && node.openBallot > 0);
    return open.length === 1 ? open[0]! : null;
  }

  /** Runs until exactly one leader is open, and returns it. Throws after `ms`. */
  elect(ms = 5_000): LabNode {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.run(10);
      if (this.leader !== null) return this.leader;
    }
    throw new Error(`nobody leads after ${ms} ms`);
  }

  /**
   * Proposes batches for the ballot `openBallot` at `node`, in one turn. Returns the engine's
   * answer to each.
   */
  propose(node: LabNode, openBallot: Ballot, ...texts: readonly string[]): ProposeResult[] {
    const batches = texts.map((text) => this.client.request(text));
    const answers: ProposeResult[] = [];
    this.turn(node, () => {
      for (const batch of batches) answers.push(node.engine.propose(openBallot, batch));
    });
    return answers;
  }

  /** Proposes one batch at the open leader `node`. Returns the engine's answer. */
  proposeOne(node: LabNode, text: string): ProposeResult {
    return this.propose(node, node.openBallot, text)[0]!;
  }

  read(node: LabNode, token: number, lease = false): void {
    this.client.reading(node, token, lease);
    this.turn(node, () => node.engine.read(token, lease));
  }

  /** Returns the batches that a node has learned as chosen since its last start, as text. */
  texts(id: number): string[] {
    return textsOf(this.node(id).log.values());
  }

  /**
   * Restarts all nodes, so that the checkers compare every disk with everything that was chosen (C3).
   */
  checkDisks(): void {
    for (const node of this.nodes) this.restart(node);
  }
}
