import assert from "node:assert/strict";
import { test } from "node:test";
import {
  explainLostVotes,
  explainMissingLeader,
  explainNonMembers,
  type NodeAnswer,
} from "../../../packages/cli/src/operate/quorum.ts";
import { describePendingUpgrades } from "../../../packages/cli/src/operate/upgrade.ts";

const answered = (node: number, role: "leader" | "follower" | "removed"): NodeAnswer => ({
  endpoint: `ws://h:${node}`,
  node,
  role,
  voters: "1 2 3",
  applied: 5,
});
const silent = (node: number): NodeAnswer => ({
  endpoint: `ws://h:${node}`,
  node,
  state: "unreachable",
  why: "connection refused",
});

test("a cluster with a leader has nothing to explain, even if a node is down", () => {
  assert.equal(explainMissingLeader([answered(1, "leader"), answered(2, "follower"), silent(3)]), "");
});

test("a lost quorum is explained by the voters that do not answer", () => {
  assert.equal(
    explainMissingLeader([answered(1, "follower"), silent(2), silent(3)]),
    "no leader: 1 of 3 voters answers, 2 are needed; node 2 at ws://h:2: connection refused; node 3 at ws://h:3: connection refused",
  );
});

test("an election, and a voter whose address nobody knows, are not taken for each other", () => {
  assert.match(
    explainMissingLeader([answered(1, "follower"), answered(2, "follower")]),
    /2 of 3 voters answer, so an election/,
  );
  assert.match(explainMissingLeader([answered(1, "follower")]), /node 2: its address is not known/);
});

test("a node that lost its vote does not count", () => {
  const lost: NodeAnswer = { ...answered(2, "follower"), vote: "lost" };
  assert.match(
    explainMissingLeader([answered(1, "follower"), lost, silent(3)]),
    /1 of 3 voters answers.*node 2.*lost its vote/,
  );
});

const withoutVote = (node: number): NodeAnswer => ({ ...answered(node, "follower"), vote: "lost" });

for (const { what, answers, next } of [
  {
    what: "two of three logs are damaged",
    answers: [withoutVote(1), withoutVote(2), answered(3, "follower")],
    next: /^nodes 1, 2 have lost their votes.*Too few voters are left/u,
  },
  {
    what: "the leader has not yet noticed that two of three logs are damaged",
    answers: [withoutVote(1), withoutVote(2), answered(3, "leader")],
    next: /Too few voters are left/u,
  },
  {
    what: "one log is damaged, and another voter is down",
    answers: [withoutVote(1), silent(2), answered(3, "follower")],
    next: /^node 1 has lost its vote.*Start the voters that are down/u,
  },
  {
    what: "the only node has a damaged log",
    answers: [{ ...withoutVote(1), voters: "1" }],
    next: /Too few voters are left/u,
  },
]) {
  test(`status says to keep all folders if ${what}`, () => {
    const advice = explainLostVotes(answers).join("\n");
    assert.match(advice, next);
    assert.match(advice, /Keep all data folders.*"Lost quorum"/u);
    assert.doesNotMatch(advice, /delete|empty|aside|--join|replace/u);
  });
}

test("status advises replacing a node without a vote while the others are a quorum, and keeps its folder", () => {
  const others = [answered(2, "leader"), answered(3, "follower")];
  assert.match(
    explainLostVotes([withoutVote(1), ...others]).join("\n"),
    /each group has a leader.*move its data folder aside.*quorate member replace 1$/u,
  );
  assert.deepEqual(explainLostVotes([answered(1, "follower"), ...others]), []);
});

test("a new cluster names the nodes that it waits for", () => {
  const forming: NodeAnswer = { endpoint: "ws://h:1", node: 1, state: "forming", missing: "2 3" };
  assert.equal(explainMissingLeader([forming]), "no leader: the cluster is new, and waits for nodes 2, 3");
});

test("`upgrade status` names all pending upgrades, and says if it cannot know them", () => {
  const leaders = ["kv 2 can be activated", "rooms 2 waits for node 3", "rooms 2 waits for node 3"];
  const answers = leaders.map((upgrade, index) => ({ ...answered(index + 1, "follower"), upgrade }));
  assert.deepEqual(describePendingUpgrades(answers), leaders.slice(0, 2));
  assert.deepEqual(describePendingUpgrades([answered(1, "leader"), silent(2)]), ["no upgrade is pending"]);
  const [unknown] = describePendingUpgrades([answered(1, "follower"), silent(2), silent(3)]);
  assert.match(unknown!, /^it is not known whether an upgrade is pending \(no leader: 1 of 3 voters answers/u);
});

test("a running node that is not a member is named, with the command that gives it a vote", () => {
  const quorum = [answered(1, "leader"), answered(2, "follower")];
  assert.deepEqual(explainNonMembers([...quorum, silent(3)]), []);
  assert.match(explainNonMembers([...quorum, answered(3, "removed")]).join(), /^node 3 runs.*member replace 3$/u);
  assert.match(explainNonMembers([...quorum, answered(4, "removed")]).join(), /^node 4 runs.*member add 4/u);
});

test("nodes on new disks do not count towards a quorum", () => {
  const answers = [answered(1, "follower"), answered(2, "removed"), answered(3, "removed")];
  assert.match(explainMissingLeader(answers), /1 of 3 voters answers, 2 are needed/u);
  assert.match(explainNonMembers(answers)[0]!, /keep all data folders.*Lost quorum/u);
});

test("no election is promised among voters whose disks are stalled, but full ones can elect", () => {
  const explainWith = (fields: Partial<NodeAnswer>): string =>
    explainMissingLeader([answered(1, "follower"), { ...answered(2, "follower"), ...fields }, silent(3)]);
  assert.equal(explainWith({ diskStalled: 1 }), "no leader: 2 of 3 voters answer, but node 2 has a stalled disk");
  assert.match(explainWith({ unreachableNodes: "1 3" }), /too few of them reach each other/u);
  assert.match(explainWith({ diskFull: 1 }), /an election is in progress/u);
});
