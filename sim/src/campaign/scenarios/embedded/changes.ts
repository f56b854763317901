/** The changes that a service makes by `node.members`, and what must be true at the moment at which each resolves (V20). */
import { type Code, QuorateError } from "@quorate/base";
import type { Members } from "@quorate/paxos";
import { eventually } from "../../../world/facts/patience.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { Fleet } from "./fleet.ts";

/** The short ones end a call in the middle of its change, which another node then continues. */
const TIMEOUTS_MS = [30, 300, 3_000, 20_000];
/** A call outlasts elections. It may only run out of time, or be refused because the change is unsafe for now. */
const EXPECTED_ERRORS: ReadonlySet<Code> = new Set<Code>(["DEADLINE", "BAD_OPTION"]);
const COPIES = 3;

export const MEMBER_EVENTS: readonly string[] = [
  ...["add", "replace", "remove", "handOver"].map((method) => `members.${method} resolved`),
  "members call resolved during faults",
  "members call repeated after an unknown outcome",
  "members call made about the own node",
  "removal refused without allowFewer",
  "members listed",
];

export interface Change {
  readonly method: "add" | "replace" | "remove" | "handOver";
  readonly node: VirtualNode;
  /** Whether the main group shows that a call had an effect. */
  hasEffect(): boolean;
  /** Says what is missing of the documented effect; empty if nothing is. */
  findMissing(): string;
}

export async function prepareAddition(fleet: Fleet): Promise<Change> {
  const node = fleet.cluster.addMachine({ join: true });
  await node.start();
  return voteFor(fleet, "add", node);
}

export async function prepareReplacement(fleet: Fleet, random: Random): Promise<Change> {
  const { dataLossGuard } = fleet.cluster;
  const node = random.pick(fleet.nodes);
  dataLossGuard.lossesMax = Infinity;
  await fleet.run.world.until(() => dataLossGuard.tryLose(node));
  dataLossGuard.lossesMax = 0;
  node.wipe();
  await node.start({ join: true });
  return voteFor(fleet, "replace", node);
}

function voteFor(fleet: Fleet, method: "add" | "replace", node: VirtualNode): Change {
  const { cluster } = fleet;
  const isOwnDisk = (member: Members["voters"][number]): boolean =>
    member.node === node.id && member.incarnation === node.incarnation;
  const countCopies = ({ voters }: Members): number =>
    voters.filter((voter) => voter.incarnation === cluster.node(voter.node).incarnation).length;
  return {
    method,
    node,
    hasEffect: () => everyMemberOf(mainMembersOf(fleet)).some(isOwnDisk),
    findMissing() {
      if (!mainMembersOf(fleet).voters.some(isOwnDisk)) return "its disk does not vote in the main group";
      const short = cluster.groups.find(({ members }) => countCopies(members.currentMembers!) < COPIES);
      return short === undefined ? "" : `group ${short.id} lacks a copy`;
    },
  };
}

export function prepareRemoval(fleet: Fleet, random: Random): Change {
  const node = random.pick(fleet.nodes);
  const hasNode = (members: Members): boolean => everyMemberOf(members).some((member) => member.node === node.id);
  return {
    method: "remove",
    node,
    hasEffect: () => !hasNode(mainMembersOf(fleet)),
    findMissing() {
      const group = fleet.cluster.groups.find(({ members }) => hasNode(members.currentMembers!));
      return group === undefined ? "" : `group ${group.id} still has a replica there`;
    },
  };
}

export function prepareHandOver(fleet: Fleet, random: Random): Change {
  const node = random.pick(fleet.nodes.filter((each) => each.replica()?.state().role !== "leader"));
  // The node may lose its office before the caller learns of it.
  let hasLed = false;
  fleet.run.world.time.afterEachStep(() => (hasLed = node.replica()?.state().role === "leader"));
  return {
    method: "handOver",
    node,
    // An election may have the same effect.
    hasEffect: () => false,
    findMissing: () => (hasLed ? "" : "it has not led"),
  };
}

/** Calls on any instance, again and again, until a call resolves. */
export async function completeChange(fleet: Fleet, change: Change, random: Random): Promise<void> {
  const { run } = fleet;
  const { method, node } = change;
  const name = `members.${method}(${node.id})`;
  let mayHaveEffect = false;
  await eventually(run.world, "V21", async () => {
    const instance = await fleet.pickInstance(random);
    const options = { timeoutMs: random.pick(TIMEOUTS_MS) };
    const ending = await instance.within(() => settle(instance.members[method](node.id, options)));
    const where = `${name} on node ${instance.node.id}`;
    if (ending === "resolved") {
      const missing = change.findMissing();
      if (missing !== "") run.fail("V20", `${where} has resolved, but ${missing}`);
      run.hit(`members.${method} resolved`);
      if (run.world.areFaultsActive) run.hit("members call resolved during faults");
      if (mayHaveEffect) run.hit("members call repeated after an unknown outcome");
      if (instance.node === node) run.hit("members call made about the own node");
      return "";
    }
    mayHaveEffect ||= ending?.outcome !== "not-applied";
    if (ending === null) return `${where} has died with its process`;
    const problem = `${where} has failed with ${ending.code}: ${ending.message}`;
    if (!EXPECTED_ERRORS.has(ending.code)) run.fail("V21", problem);
    if (!mayHaveEffect && change.hasEffect()) run.fail("V20", `${problem}. It was applied, although it denies that`);
    return problem;
  });
}

/** Three voters survive a failure, and two do not. So a removal without `allowFewer` must change nothing. */
export async function tryUnconfirmedRemoval(fleet: Fleet, random: Random): Promise<void> {
  const { run } = fleet;
  const { node, hasEffect } = prepareRemoval(fleet, random);
  const instance = await fleet.pickInstance(random);
  const ending = await instance.within(() => settle(instance.members.remove(node.id, { timeoutMs: 3_000 })));
  if (ending === "resolved" || hasEffect())
    return run.fail("V20", `members.remove(${node.id}) has left two voters without allowFewer`);
  if (ending?.code === "BAD_OPTION") run.hit("removal refused without allowFewer");
}

/** Once the faults have ended, `list` must name exactly the running nodes, as one leader and its followers. */
export async function checkList(fleet: Fleet, random: Random): Promise<void> {
  const expected = fleet.nodes.map(({ id }) => id).join();
  await eventually(fleet.run.world, "V21", async () => {
    const instance = await fleet.pickInstance(random);
    const list = (await instance.within(() => instance.members.list())) ?? [];
    const countOf = (state: string): number => list.filter((each) => each.member && each.state === state).length;
    const hasRoles = countOf("leader") === 1 && countOf("follower") === list.length - 1;
    if (hasRoles && list.map(({ node }) => node).join() === expected) return "";
    return `the voters are ${expected}, but members.list() on node ${instance.node.id} gives ${JSON.stringify(list)}`;
  });
  fleet.run.hit("members listed");
}

async function settle(call: Promise<void>): Promise<QuorateError | "resolved"> {
  try {
    await call;
    return "resolved";
  } catch (error) {
    if (error instanceof QuorateError) return error;
    throw error;
  }
}

/** The last members that any node knows as chosen. */
function mainMembersOf({ cluster }: Fleet): Members {
  return cluster.groups[0]!.members.currentMembers!;
}

function everyMemberOf({ voters, nonVoters }: Members): Members["voters"] {
  return [...voters, ...nonVoters];
}
