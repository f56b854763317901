import assert from "node:assert/strict";
import { test } from "node:test";
import type { PeerMessage, Transport } from "@quorate/log";
import type { Sender } from "@quorate/paxos";
import { ObservedTransport } from "../../../packages/server/src/observe/observed-transport.ts";

test("the progress of peers and the end of a leader are reported for the main group only", () => {
  let receive: (from: Sender, group: number, message: PeerMessage) => void = () => undefined;
  const network: Transport = {
    announce: () => undefined,
    send: () => undefined,
    endTurn: () => undefined,
    queuedBytes: () => 0,
    open: (received) => void (receive = received),
    close: () => undefined,
  };
  const reported: string[] = [];
  const transport = new ObservedTransport(network, {
    snapshotSent: () => undefined,
    resigned: (node) => reported.push(`node ${node} resigned`),
    processEnded: () => undefined,
    peerApplied: (node, slot) => reported.push(`node ${node} applied ${slot}`),
  });
  let delivered = 0;
  transport.open(
    () => (delivered += 1),
    () => undefined,
  );
  const from = { node: 2, incarnation: 1, life: 1, unit: 1, unitAtStart: 1 };
  for (const [group, slot] of [
    [1, 900],
    [7, 4],
  ] as const) {
    receive(from, group, { kind: "digest", slot, digest: 1, revision: 1 });
    receive(from, group, { kind: "resign", ballot: 1, successor: 0 });
  }
  assert.deepEqual(reported, ["node 2 applied 900", "node 2 resigned"]);
  assert.equal(delivered, 4);
});
