import assert from "node:assert/strict";
import type { NodeState, SiteSettings } from "@quorate/catalog";
import { checkMembers, MAJORITY, type Member, type Members } from "@quorate/paxos";
import {
  type GroupReport,
  type NodeReport,
  plan,
  showNote,
  type Step,
  type View,
  type ViewedNode,
} from "@quorate/placement";

/** A node of the model. */
export interface ModelNode {
  readonly node: number;
  incarnation: number;
  /** The incarnation of the disk that the catalog has. */
  registered: number;
  life: number;
  zone: string;
  site?: string;
  state: NodeState;
  isRunning: boolean;
  /** See `HostStatus.hasLostPromises`. */
  hasLostPromises: boolean;
  /** The size of its disk. */
  bytesMax: number;
  /** When new replicas did not fit on its disk. */
  readonly shortagesMs: number[];
  startedMs: number;
  /** Nodes on different sides do not hear each other. The controller is on side 0. */
  side: number;
  /** When this process last heard each other node. */
  heardMs: Map<number, number>;
}

/** A group of the model. */
export interface ModelGroup {
  readonly group: number;
  bytes: number;
  commandsPerSecond: number;
  slot: number;
  readonly firstMembers: Members;
  members: Members;
  changedMs: number;
  /** 0: none. */
  leader: number;
  leadingSinceMs: number;
  /** Bytes that each disk has. */
  readonly copied: Map<string, number>;
}

/** Options of `ModelCluster`. */
export interface ModelOptions {
  /** The zone of each first node. */
  readonly zones: readonly string[];
  /** Size and load of each group. */
  readonly groups: readonly { readonly bytes: number; readonly commandsPerSecond: number }[];
  readonly replicas?: number;
  /** The number of the first group. Default: 2. */
  readonly firstGroup?: number;
  /** Default: 100 MB/s. */
  readonly copiedPerMs?: number;
}

const MACHINES = [{ name: "rooms", versionMin: 1, versionMax: 1 }];
/** Nodes report a full disk for this long after a new replica did not fit. */
const FULL_MS = 300_000;

/**
 * A small model of a cluster that carries out the steps of `plan`. Copies take time, and nodes die,
 * return, join, leave and lose their disks.
 *
 * It fails if a step would endanger a group: each voter that leaves must have been replaced by a
 * replica that has caught up.
 */
export class ModelCluster {
  nowMs = 0;
  replicas: number;
  sites: SiteSettings = {};
  readonly nodes: ModelNode[] = [];
  readonly groups: ModelGroup[];
  /** All steps that were carried out. */
  readonly done: (readonly [atMs: number, step: Step])[] = [];
  readonly #copiedPerMs: number;

  constructor({ zones, groups, replicas = 3, firstGroup = 2, copiedPerMs = 100_000 }: ModelOptions) {
    this.replicas = replicas;
    this.#copiedPerMs = copiedPerMs;
    for (const zone of zones) this.join(zone);
    this.groups = groups.map((given, index) => {
      const voters = Array.from({ length: Math.min(replicas, zones.length) }, (_, member) => {
        return this.memberOf(this.nodes[(index + member) % zones.length]!);
      }).sort((one, other) => one.node - other.node);
      const copied = new Map(voters.map((voter) => [diskOf(voter), given.bytes]));
      const members = { voters, nonVoters: [], quorum: MAJORITY, leaseMs: 0 };
      const leader = this.nodes[index % zones.length]!.node;
      return {
        group: firstGroup + index,
        ...given,
        slot: 0,
        firstMembers: members,
        members,
        changedMs: 0,
        leader,
        leadingSinceMs: 0,
        copied,
      };
    });
    // A cluster that has been running for a while.
    this.pass(600_000);
  }

  memberOf({ node, incarnation }: ModelNode): Member {
    return { node, incarnation, zone: 0 };
  }

  join(zone: string = ""): ModelNode {
    const node: ModelNode = {
      node: this.nodes.length + 1,
      incarnation: 1,
      registered: 1,
      life: 1,
      zone,
      state: "up",
      isRunning: true,
      hasLostPromises: false,
      bytesMax: Infinity,
      shortagesMs: [],
      startedMs: this.nowMs,
      side: 0,
      heardMs: new Map(),
    };
    this.nodes.push(node);
    return node;
  }

  stop(node: ModelNode): void {
    node.isRunning = false;
  }

  start(node: ModelNode): void {
    if (node.isRunning) return;
    Object.assign(node, { isRunning: true, startedMs: this.nowMs, life: node.life + 1, heardMs: new Map() });
    if (node.state === "drained") node.state = "up";
  }

  /** Starts a node again with an empty disk, which is not registered yet. */
  wipe(node: ModelNode): void {
    this.stop(node);
    for (const { copied } of this.groups) copied.delete(diskOf(node));
    node.incarnation++;
    this.start(node);
  }

  /** Registers the present disk of a node instead of its lost one, as an operator does. */
  replaceDisk(node: ModelNode): void {
    if (node.registered !== node.incarnation && node.state === "leaving") node.state = "up";
    node.registered = node.incarnation;
  }

  /** Lets time pass: nodes hear each other, copies arrive, and groups without a leader elect one. */
  pass(ms: number): void {
    this.nowMs += ms;
    const running = this.nodes.filter(({ isRunning }) => isRunning);
    for (const node of running) {
      for (const other of running) {
        if (other !== node && other.side === node.side) node.heardMs.set(other.node, this.nowMs);
      }
    }
    for (const group of this.groups) this.#elect(group);
    for (const node of running) {
      const arriving = this.groups.filter((group) => this.#isArriving(group, node));
      for (const { copied, bytes } of arriving) {
        const before = copied.get(diskOf(node)) ?? 0;
        copied.set(diskOf(node), Math.min(bytes, before + (ms * this.#copiedPerMs) / arriving.length));
      }
      if (arriving.length === 0 || this.bytesOn(node) <= node.bytesMax) continue;
      for (const { copied } of arriving) copied.delete(diskOf(node));
      node.shortagesMs.push(this.nowMs);
    }
  }

  /** Returns how much data the disk of a node has. */
  bytesOn(node: ModelNode): number {
    return this.groups.reduce((sum, { copied }) => sum + (copied.get(diskOf(node)) ?? 0), 0);
  }

  /** What a controller on side 0 learns now. */
  view(): View {
    return {
      replicas: this.replicas,
      sites: this.sites,
      nodes: this.nodes.map((node): ViewedNode => ({
        node: node.node,
        incarnation: node.registered,
        life: node.life,
        zone: node.zone,
        ...(node.site === undefined ? {} : { site: node.site }),
        keyed: ["rooms"],
        state: node.state,
        report: node.isRunning && node.side === 0 ? this.#reportOf(node) : null,
      })),
    };
  }

  /** Carries out a step, unless the leader of the group refuses it. */
  apply(step: Step): boolean {
    const group = this.groups.find((each) => each.group === step.group)!;
    // Nodes may have stopped since the last election.
    this.#elect(group);
    if (step.leader !== group.leader || step.slot !== group.slot) return false;
    if (step.kind === "hand-over") {
      const to = group.members.voters.find(({ node }) => node === step.to);
      assert.ok(to !== undefined, "only a voter can lead");
      if (!this.hasCaughtUp(group, to)) return false;
      group.leader = step.to;
      group.leadingSinceMs = this.nowMs;
    } else this.#change(group, step.target);
    this.done.push([this.nowMs, step]);
    return true;
  }

  /** What the present plan says to people. */
  notes(): string {
    return plan(this.view()).notes.map(showNote).join("; ");
  }

  /** Lets a controller work for `ms`, with one plan each `roundMs`. Returns its steps. */
  control(ms: number, roundMs: number = 5_000): readonly Step[] {
    const from = this.done.length;
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      // If all members of a group were silent, its copies continue when they return. The controller did
      // not know of these copies, so a node may get more than two. But no step may add another one.
      const most = new Map(this.nodes.map((node) => [node, Math.max(2, this.arrivals(node))]));
      for (const step of plan(this.view()).steps) this.apply(step);
      for (const node of this.nodes)
        assert.ok(this.arrivals(node) <= most.get(node)!, "no step begins a third copy to a node");
      this.pass(roundMs);
    }
    return this.done.slice(from).map(([, step]) => step);
  }

  /** Lets a controller work until it has nothing to do for ten minutes. */
  settle(): void {
    for (let round = 0; round < 60; round++) if (this.control(600_000).length === 0) return;
    assert.fail(
      `the cluster never comes to rest: ${this.done
        .slice(-6)
        .map(([, { group, why }]) => `${group}: ${why}`)
        .join("; ")}`,
    );
  }

  hasCaughtUp({ copied, bytes }: ModelGroup, member: Pick<Member, "node" | "incarnation">): boolean {
    const node = this.nodes.find((each) => each.node === member.node && each.incarnation === member.incarnation);
    return node?.isRunning === true && node.side === 0 && (copied.get(diskOf(member)) ?? 0) >= bytes;
  }

  /** The groups with a replica on a node. */
  groupsOn({ node }: ModelNode): readonly ModelGroup[] {
    return this.groups.filter(({ members }) =>
      [...members.voters, ...members.nonVoters].some((each) => each.node === node),
    );
  }

  /** Number of replicas that are being copied to a node. */
  arrivals(node: ModelNode): number {
    return this.groups.filter((group) => this.#isArriving(group, node)).length;
  }

  #isArriving({ members, copied, bytes, leader }: ModelGroup, node: ModelNode): boolean {
    const isMember = members.nonVoters.some((member) => diskOf(member) === diskOf(node));
    // The leader may have stopped since the last election.
    const source = this.nodes.find((each) => each.node === leader);
    const isSending = source !== undefined && source.isRunning && source.side === node.side;
    return isMember && isSending && node.side === 0 && (copied.get(diskOf(node)) ?? 0) < bytes;
  }

  #elect(group: ModelGroup): void {
    const { voters } = group.members;
    const electable = voters.filter((voter) => this.hasCaughtUp(group, voter));
    const hasQuorum = electable.length * 2 > voters.length;
    if (hasQuorum && electable.some(({ node }) => node === group.leader)) return;
    group.leader = hasQuorum ? electable[(group.group + group.slot) % electable.length]!.node : 0;
    group.leadingSinceMs = this.nowMs;
  }

  #change(group: ModelGroup, target: Members): void {
    const { members, copied } = group;
    assert.equal(checkMembers(target), null);
    const isIn = (list: readonly Member[], member: Member): boolean =>
      list.some((each) => diskOf(each) === diskOf(member));
    const added = target.voters.filter((voter) => !isIn(members.voters, voter));
    const removed = members.voters.filter((voter) => !isIn(target.voters, voter));
    for (const voter of added) assert.ok(this.hasCaughtUp(group, voter), "a new voter must have caught up");
    const lost = removed.filter((voter) => !this.nodes.some((node) => diskOf(node) === diskOf(voter)));
    assert.ok(
      removed.length - lost.length <= added.length || target.voters.length >= this.replicas,
      "a voter leaves only when its replacement has caught up",
    );
    const caughtUp = target.voters.filter((voter) => this.hasCaughtUp(group, voter));
    assert.ok(caughtUp.length * 2 > target.voters.length, "a change leaves a majority that has caught up");
    for (const member of [...members.voters, ...members.nonVoters]) {
      if (!isIn([...target.voters, ...target.nonVoters], member)) copied.delete(diskOf(member));
    }
    group.members = target;
    group.slot++;
    group.changedMs = this.nowMs;
    this.#elect(group);
  }

  #reportOf(node: ModelNode): NodeReport {
    return {
      node: node.node,
      incarnation: node.incarnation,
      life: node.life,
      upMs: this.nowMs - node.startedMs,
      silences: [...node.heardMs].map(([other, heardMs]) => ({ node: other, silentMs: this.nowMs - heardMs })),
      diskFull: this.nowMs - (node.shortagesMs.at(-1) ?? -Infinity) < FULL_MS,
      hasLostPromises: node.hasLostPromises,
      machines: MACHINES,
      groups: this.groups.flatMap((group) => this.#reportReplica(group, node) ?? []),
    };
  }

  #reportReplica(group: ModelGroup, node: ModelNode): GroupReport | null {
    const { firstMembers, members, slot, copied, bytes, commandsPerSecond, leader } = group;
    const isVoter = members.voters.some((member) => diskOf(member) === diskOf(node));
    if (!isVoter && !members.nonVoters.some((member) => diskOf(member) === diskOf(node))) return null;
    const received = copied.get(diskOf(node)) ?? 0;
    const isWhole = received >= bytes;
    // Until the first copy is complete, a new replica knows only the first members of its group.
    const knowsMembers = isWhole || isVoter;
    return {
      group: group.group,
      role: leader === node.node ? "leader" : isVoter ? "follower" : isWhole ? "non-voter" : "removed",
      leadingMs: leader === node.node ? this.nowMs - group.leadingSinceMs : 0,
      membership: knowsMembers ? { members, slot, floor: 0 } : { members: firstMembers, slot: 0, floor: 0 },
      membershipMs: this.nowMs - group.changedMs,
      chosenTo: isWhole ? 1_000_000 : 0,
      versions: [["rooms", 1]],
      bytes: received,
      commandsPerSecond: isWhole ? commandsPerSecond : 0,
      arriving: isWhole ? [0, 0] : [received, bytes],
      canVote: !node.hasLostPromises,
    };
  }
}

export function diskOf({ node, incarnation }: Pick<Member, "node" | "incarnation">): string {
  return `${node}/${incarnation}`;
}
