import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { probeRead } from "@quorate/net";
import { frameOf, PromptReplica, scriptedPort } from "../scripted-socket.ts";

const errorOf = (code) => (code === null ? null : new QuorateError(code, code, { outcome: "not-applied" }));

test("a probe succeeds if a leader has confirmed the read, although no machine answers it", () => {
  const results = [];
  for (const code of [null, "UNKNOWN_MACHINE", "NO_LEADER"])
    probeRead({ read: (...all) => all.at(-1)(errorOf(code)) }, (error) => results.push(error?.code ?? error));
  assert.deepEqual(results, [null, null, "NO_LEADER"]);
});

test("watches of the main group end only after two probes in a row have found no leader", async () => {
  const { clock, replica, connect } = scriptedPort();
  const client = connect().say(frameOf("watch", 1));
  for (const code of ["NO_LEADER", "UNKNOWN_MACHINE", "NO_LEADER", "OVERLOADED", "NO_LEADER", "NO_LEADER"]) {
    await clock.pass(1000);
    assert.deepEqual(client.takeShort(), []);
    replica.asked.pop().done(errorOf(code));
  }
  await clock.settle();
  assert.deepEqual([client.takeShort(), replica.watchers[0].isClosed], [["1 watch-ended"], true]);
});

test("one probe runs at a time, and it ends no watch that began after it, or that belongs to another group", async () => {
  const replica = new PromptReplica();
  const { clock, connect } = scriptedPort({ replica: () => replica, leaders: () => new Map([[2, 2]]) });
  const client = connect().say(frameOf("watch", 1), frameOf("watch", 2, { group: 2 }));
  await clock.pass(1000);
  replica.asked.pop().done(errorOf("NO_LEADER"));
  await clock.pass(1000);
  client.say(frameOf("watch", 3));
  await clock.pass(2000);
  client.say(frameOf("watch", 4));
  assert.equal(replica.asked.length, 1);
  replica.asked.pop().done(errorOf("NO_LEADER"));
  await clock.settle();
  assert.deepEqual(client.takeShort(), ["1 watch-ended", "3 watch-ended"]);
});

test("watches of a keyed group end if the replica or the node knows no leader, and not for a removed replica", async () => {
  for (const [replicaLeader, nodeLeaders, isRemoved, ends] of [
    [2, [[2, 2]], false, false],
    [0, [[2, 2]], false, true],
    [2, [], false, true],
    [0, [], true, false],
  ]) {
    let replica = Object.assign(new PromptReplica(), { leader: replicaLeader });
    const { clock, connect } = scriptedPort({ replica: () => replica, leaders: () => new Map(nodeLeaders) });
    const client = connect().say(frameOf("watch", 1, { group: 2 }));
    if (isRemoved) replica = null;
    await clock.pass(2000);
    assert.deepEqual(client.takeShort(), ends ? ["1 watch-ended"] : []);
  }
});
