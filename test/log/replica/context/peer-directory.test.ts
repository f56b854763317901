import assert from "node:assert/strict";
import { test } from "node:test";
import { PeerDirectory } from "../../../../packages/log/src/replica/context/peer-directory.ts";
import { announcementOf, FULL, membersOf, senderOf } from "../fakes.ts";

const LIMITS = { commandBytesMax: 100, entryBytesMax: 200 };

function start(): PeerDirectory {
  const directory = new PeerDirectory(1);
  assert.equal(directory.setOwnAnnouncement(announcementOf({ limits: LIMITS, settings: { ttl: 1 } })), true);
  return directory;
}

test("an unchanged announcement need not be sent again", () => {
  assert.equal(start().setOwnAnnouncement(announcementOf({ limits: LIMITS, settings: { ttl: 1 } })), false);
});

test("the lowest limits and any shortage count, until the peer takes them back", () => {
  const directory = start();
  const summaryAfter = (fields: object) => {
    directory.receive(senderOf(2), announcementOf(fields));
    return [directory.commandBytesLowest, directory.entryBytesLowest, directory.hasFullDisk, directory.hasFullMemory];
  };
  assert.deepEqual(summaryAfter({ limits: { commandBytesMax: 10, entryBytesMax: 20 }, disk: FULL, memory: FULL }), [
    10,
    20,
    true,
    true,
  ]);
  assert.deepEqual(summaryAfter({}), [100, 200, false, false]);
});

test("a member binds the others only with a lower limit, announced from its own disk", () => {
  const directory = start();
  const lowestAfter = (incarnation: number, commandBytesMax: number) => {
    directory.receive(senderOf(2, incarnation), announcementOf({ limits: { commandBytesMax } }));
    return directory.findLowestLimit("commandBytesMax", membersOf([1, 2, 3]).voters).node;
  };
  assert.deepEqual([lowestAfter(7, 99), lowestAfter(7, 100), lowestAfter(8, 99)], [2, 1, 1]);
});

test("limits and settings are reported while they differ, unless a release lacks them", () => {
  const directory = start();
  const differencesAfter = (fields: object) => {
    directory.receive(senderOf(2), announcementOf(fields));
    return directory.describeDifferences().map((text) => text.split(":")[0]);
  };
  assert.deepEqual(differencesAfter({ limits: { commandBytesMax: 100 } }), []);
  assert.deepEqual(differencesAfter({ limits: { commandBytesMax: 50, entryBytesMax: 300 }, settings: { ttl: 2 } }), [
    "node 2 has the limit commandBytesMax=50, node 1 has 100",
    "node 1 has the limit entryBytesMax=200, node 2 has 300",
    "node 1 runs with ttl=1, node 2 with ttl=2",
  ]);
});
