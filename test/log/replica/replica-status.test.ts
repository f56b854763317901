import { test } from "node:test";
import { assertCases, membersOf } from "./fakes.ts";
import { startReplica } from "./scripted-replica.ts";

test("the role is that of this node with this disk", () => {
  const roleOf = ({ members, leader = 0 }): string => {
    const { replica, turn } = startReplica({ members });
    turn({ leader });
    return replica.state().role;
  };
  assertCases(roleOf, [
    [{ members: membersOf([1, 2]) }, "follower"],
    [{ members: membersOf([1, 2]), leader: 1 }, "leader"],
    [{ members: membersOf([2], [1]) }, "non-voter"],
    [{ members: membersOf([2], [3]) }, "removed"],
    [{ members: { ...membersOf([]), voters: [{ node: 1, incarnation: 8, zone: 0 }] } }, "removed"],
  ]);
});
