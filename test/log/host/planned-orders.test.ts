import assert from "node:assert/strict";
import { it } from "node:test";
import type { QuorateError } from "@quorate/base";
import type { Replica } from "@quorate/log";
import { MemoryCluster } from "../memory-cluster.ts";
import { SecondGroup } from "./second-group.ts";

it("a late order of a controller that does not know the present members removes nobody", () => {
  const group = new SecondGroup(4, [1, 2, 3]);
  const { membership } = group.awaitLeader().state();
  const { slot: plannedAtSlot, members } = membership;
  const answers: (QuorateError | null)[] = [];
  const note = (error: QuorateError | null): void => void answers.push(error);
  // A controller took node 3 for dead. Meanwhile, another one has replaced node 2.
  const withoutNode3 = { ...members, voters: members.voters.filter(({ node }) => node !== 3) };
  group.open(4);
  group.change(1, 3, 4);

  const leader = group.awaitLeader();
  const { leader: node, membership: present } = leader.state();
  leader.changeMembers(withoutNode3, note, { plannedAtSlot });
  leader.changeMembers(withoutNode3, note, { plannedAtSlot, force: true });
  leader.transferTo(node === 3 ? 4 : 3, note, { plannedAtSlot });
  group.until("all orders are answered", () => answers.length === 3);
  for (const error of answers) {
    assert.equal(error?.code, "BAD_OPTION");
    assert.match(
      error!.message,
      /planned on the membership of slot 0, and that of slot \d+ is in force. Plan it again/,
    );
  }
  assert.deepEqual(leader.state().membership, present);

  leader.transferTo(node === 3 ? 4 : 3, note, { plannedAtSlot: present.slot });
  group.until("the order is answered", () => answers.length === 4);
  assert.equal(answers[3], null);
});

it("a node that was elected, but must not propose yet, refuses orders like a node that does not lead", () => {
  const cluster = new MemoryCluster();
  cluster.startAll();
  cluster.kill(cluster.awaitLeader());
  const findElected = (): Replica | undefined =>
    cluster.replicas.find((replica) => replica.state().role === "leader" && replica.state().openBallot === 0);
  cluster.time.until("another node is elected", () => findElected() !== undefined);
  const elected = findElected()!;
  const answers: (QuorateError | null)[] = [];
  elected.changeMembers(elected.state().membership.members, (error) => answers.push(error));
  cluster.time.until("the order is answered", () => answers.length > 0);
  assert.equal(answers[0]?.code, "NO_LEADER");
});
