import assert from "node:assert/strict";
import { test } from "node:test";
import { Admission } from "../../../../packages/log/src/replica/requests/admission.ts";
import { PeerDirectory } from "../../../../packages/log/src/replica/context/peer-directory.ts";
import { announcementOf, assertCases, FULL, membersOf, senderOf } from "../fakes.ts";

/** Returns why node 1 refuses a command. Node 3 is a non-voter, and node 4 no member. */
function refusalOf({
  leader = 1,
  batcher = {},
  request = {},
  releasedTo = 0,
  bytes = 1,
  announced = {},
  alive = [2, 3, 4],
  needsMemory = true,
  members = membersOf([1, 2], [3]),
  diskRefusal = null,
  composite = {},
  run = null,
}): unknown {
  const directory = new PeerDirectory(1);
  directory.setOwnAnnouncement(announcementOf({ limits: { commandBytesMax: 100 }, ...announced[1] }));
  for (const node of [2, 3, 4]) directory.receive(senderOf(node), announcementOf(announced[node]));
  const heardNodes = { all: () => [2, 3, 4].map((node) => ({ from: senderOf(node), isAlive: alive.includes(node) })) };
  const admission = new Admission(
    {
      group: 1,
      node: 1,
      directory,
      heardNodes,
      memoryShortage: () => ({ level: "strained", isPassing: false }),
      clock: { nowMs: () => 0 },
      limits: { waitingCommandsMax: 5, waitingBytesMax: 50 },
    } as never,
    { leader, findLeaderHint: () => leader, membership: { members } } as never,
    { openBallot: 0, waitingCount: 0, waitingBytes: 0, gate: { mayUseReserve: () => false }, ...batcher } as never,
    { findRefusal: () => diskRefusal, findLevel: () => "full", hasLogSpace: () => true } as never,
    { composite: { needsMemory: () => needsMemory, ...composite } } as never,
  );
  if (run !== null) {
    const callOf = (length, index) => ({
      request: { session: 1, number: index + 1 },
      releasedTo,
      machine: "words",
      command: new Uint8Array(length),
    });
    return admission.admitsAll(run.map(callOf)) ? null : "declined";
  }
  return (
    admission.findRefusal({ session: 0, number: 1, ...request }, releasedTo, "words", new Uint8Array(bytes))?.code ??
    null
  );
}

test("a node takes commands if it leads or was just elected, until its queue is full", () => {
  assertCases(refusalOf, [
    [{ leader: 2 }, "NO_LEADER"],
    [{ leader: 0, batcher: { openBallot: 9 } }, null],
    [{ batcher: { waitingCount: 4, waitingBytes: 49 } }, null],
    [{ batcher: { waitingCount: 5 } }, "OVERLOADED"],
    [{ batcher: { waitingBytes: 50 } }, "OVERLOADED"],
  ]);
});

test("the numbers of a request must be integers, and its own at least 1", () => {
  for (const setup of [
    { request: { number: 0 } },
    { request: { number: 1.5 } },
    { request: { session: 2 ** 53 } },
    { releasedTo: -1 },
  ])
    assert.equal(refusalOf(setup), "BAD_COMMAND", JSON.stringify(setup));
});

test("a command must fit the limit of every member, but not that of other nodes", () => {
  const announced = { 3: { limits: { commandBytesMax: 20 } }, 4: { limits: { commandBytesMax: 10 } } };
  assert.deepEqual(
    [20, 21].map((bytes) => refusalOf({ announced, bytes })),
    [null, "TOO_LARGE"],
  );
});

test("a command that needs memory is refused only while the members with memory are no quorum", () => {
  const [full, three] = [{ memory: FULL }, membersOf([1, 2, 3])];
  const standby = (mode: string) => ({
    ...membersOf([1]),
    nonVoters: three.voters.slice(1).map((member) => ({ ...member, isStandby: true })),
    standby: { mode },
  });
  assertCases(
    (setup: object) => refusalOf(setup) !== null,
    [
      [{ announced: { 1: full } }, true],
      [{ announced: { 1: full }, needsMemory: false }, false],
      [{ announced: { 3: full, 4: full } }, false],
      [{ members: three, announced: { 3: full } }, false],
      [{ members: three, announced: { 2: full, 3: full } }, true],
      [{ members: three, announced: { 2: { disk: FULL }, 3: full } }, true],
      [{ members: three, announced: { 3: full }, alive: [3] }, true],
      [{ members: three, announced: { 2: full, 3: full }, alive: [] }, false],
      [{ members: standby("protection"), announced: { 3: full } }, true],
      [{ members: standby("performance"), announced: { 3: full } }, false],
    ],
  );
});

test("a run is declined if any of its calls might be refused", () => {
  const run = [20, 1];
  const isLast = ({ number }) => number === 2;
  assertCases(refusalOf, [
    [{ run, batcher: { waitingCount: 3, waitingBytes: 29 } }, null],
    [{ run, leader: 2 }, "declined"],
    [{ run, batcher: { waitingCount: 4 } }, "declined"],
    [{ run, batcher: { waitingBytes: 30 } }, "declined"],
    [{ run, announced: { 3: { limits: { commandBytesMax: 19 } } } }, "declined"],
    [{ run, announced: { 1: { memory: FULL } }, composite: { needsMemory: (id) => !isLast(id) } }, "declined"],
    [{ run, diskRefusal: { code: "DISK_FULL" }, composite: { freesSpace: isLast } }, "declined"],
    [{ run, composite: { countImportedValues: (id) => (isLast(id) ? 0 : 1e9) } }, "declined"],
    [{ run, composite: { rows: { isWhole: false, weigh: () => 0 } } }, "declined"],
  ]);
});
