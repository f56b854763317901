import assert from "node:assert/strict";
import { test } from "node:test";
import { compose, decodeBatch } from "@quorate/machine";
import { begun } from "../../machine/begun.ts";
import { words } from "../memory-cluster.ts";
import { announcementOf, assertCases, failureOf, senderOf } from "./fakes.ts";
import { batchAt, OPEN_BALLOT, startReplica } from "./scripted-replica.ts";

test("a turn has a limited number of rounds, and the next one follows at once", () => {
  const { replica, calls, outputs, turn } = startReplica({ limits: { turnRoundsMax: 2 } });
  turn(...[1, 2, 3].map((slot) => ({ chosen: [batchAt(slot)] })));
  assert.deepEqual([replica.appliedTo, calls.take("wake"), replica.nextTurnMs(0)], [2, ["wake"], 0]);
  turn();
  assert.deepEqual([replica.appliedTo, outputs.length, replica.nextTurnMs(0)], [3, 0, 1_000]);
});

test("commands wait for a node that is elected, but not for a follower or a leader that waits for its standby", () => {
  const answersOf = ({ output, standby = null }): string[] => {
    const { engine, turn, submit, takeAnswers } = startReplica();
    turn({ leader: 1 });
    submit(1);
    engine.standby = standby;
    turn(output);
    return takeAnswers();
  };
  assertCases(answersOf, [
    [{ output: { leader: 1 } }, []],
    [{ output: { leader: 2 } }, ["NO_LEADER not-applied"]],
    [{ output: { leader: 1 }, standby: { state: "waiting" } }, ["NO_LEADER not-applied"]],
  ]);
});

test("when a ballot ends, its proposals have an unknown outcome, and other commands wait only if the node still leads", () => {
  const outcomeOf = (output: object) => {
    const { replica, engine, world, turn, lead, submit, takeAnswers } = startReplica();
    lead();
    submit(1);
    turn();
    world.proposeResult = "overloaded";
    engine.standby = { state: "waiting" };
    submit(2);
    turn(output);
    return [takeAnswers().join(), replica.state().openBallot, replica.notice.ballot];
  };
  const next = OPEN_BALLOT + 1_024;
  assertCases(outcomeOf, [
    [{}, ["", OPEN_BALLOT, OPEN_BALLOT]],
    [{ openBallot: 0, leader: 2 }, ["NO_LEADER unknown,NO_LEADER not-applied", 0, 0]],
    [{ openBallot: 0 }, ["NO_LEADER unknown", 0, 0]],
    [{ openBallot: next }, ["NO_LEADER unknown", next, next]],
  ]);
});

test("a node that no longer leads activates nothing", () => {
  const { replica, turn, lead, done, takeAnswers } = startReplica();
  lead();
  turn({ leader: 2, openBallot: 0 });
  replica.activate(false, done);
  turn();
  assert.deepEqual(takeAnswers(), ["NO_LEADER not-applied"]);
});

test("a batch fits the log of every peer, and a disk that is behind gets one at a time", () => {
  const sizesOf = (hasWriteBacklog: boolean): number[] => {
    const { context, world, turn, lead, submit } = startReplica({ limits: { batchBytesMax: 2_000 } });
    context.directory.receive(senderOf(2), announcementOf({ limits: { entryBytesMax: 2_500 } }));
    lead();
    world.hasWriteBacklog = hasWriteBacklog;
    for (const number of [1, 2, 3]) submit(number, 1_000);
    turn();
    return world.proposed.map((batch) => decodeBatch(batch).commands.length);
  };
  assert.deepEqual([sizesOf(false), sizesOf(true)], [[1, 1], [1]]);
});

test("a leader that cannot apply its entries proposes no more", () => {
  for (const fault of ["failure", "divergence"]) {
    const composite = begun(compose([words]));
    const { replica, world, folder, calls, turn, lead, diverge } = startReplica({ composite });
    lead();
    if (fault === "divergence") diverge();
    else {
      composite.step = () => {
        throw failureOf(1);
      };
      turn({ chosen: [batchAt(1)] });
    }
    composite.dueMs = () => 0;
    turn({});
    calls.take();
    turn();
    replica.requestCheckpoint(replica.appliedTo, "peer");
    turn();
    folder.turns.run();
    assert.deepEqual([world.proposed, calls.take("output"), folder.names], [[], [], ""], fault);
  }
});

test("an entry that is no batch is reported to the host with its slot; other errors go there as they are", () => {
  const { turn } = startReplica();
  const chosen = [batchAt(1, { bytes: Uint8Array.of(1, 2, 3) })];
  assert.throws(() => turn({ chosen }), { code: "LOG_CORRUPT", message: /slot 1/ });
  for (const thrown of [new Error("a bug"), Object.assign(new Error("a bug"), { code: "LOG_CORRUPT" })]) {
    const other = startReplica();
    other.composite.step = () => {
      throw thrown;
    };
    assert.throws(() => other.turn({ chosen: [batchAt(1)] }), /a bug/);
  }
});
