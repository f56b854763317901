import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeReports } from "../../../../packages/log/src/replica/context/heard-nodes.ts";
import { Calls, senderOf } from "../fakes.ts";

test("the engine gets reports only after a change, with the claims for its own group", () => {
  const calls = new Calls();
  const heardOf = (node: number, group: number) => ({
    from: senderOf(node),
    clockMs: node * 100,
    claims: new Map([[group, { ballot: 9, membersSlot: 4 }]]),
    confirmedBallot: () => 0,
    slackMs: 1_600,
  });
  const heardNodes = { version: 0, all: () => [heardOf(2, 1), heardOf(3, 5)] };
  const reports = new NodeReports(1, heardNodes as never, { hear: calls.of("log time") } as never);
  const take = () =>
    reports.take().map(({ node, claimedBallot, membersSlot }) => `${node}: ${claimedBallot} ${membersSlot}`);
  assert.deepEqual([take(), take(), calls.take()], [["2: 9 4", "3: 0 0"], [], ["log time 200"]]);
  heardNodes.version++;
  assert.deepEqual(
    reports.take().map(({ slackMs }) => slackMs),
    [1_600, 1_600],
  );
});
