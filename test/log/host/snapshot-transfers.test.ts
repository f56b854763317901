import assert from "node:assert/strict";
import { test } from "node:test";
import { breakDisk, mendDisk, senderOf } from "./fakes.ts";
import { LoneHost } from "./lone-host.ts";

test("a snapshot that turns out to be unreadable when a peer wants it is reported, and replaced", () => {
  const first = new LoneHost();
  const slot = first.checkpoint(first.open(1));
  const node = first.restart();
  const replica = node.open(1);
  breakDisk(node.disk, "read", "snapshot/");
  node.hear(senderOf(2), 1, { kind: "snapshot-wanted", slot, position: 0 });
  mendDisk(node.disk);
  node.clock.advance(20);
  assert.deepEqual(
    node.host.status().faults.map(({ why }) => why),
    ["the snapshot is damaged"],
  );
  assert.ok(replica.status().checkpointTo > slot);
});
