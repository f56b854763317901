import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeSettings } from "../../packages/server/src/node-settings.ts";

const PEERS = { 1: "quorate-0:7401", 2: "quorate-1:7401" };

test("a node starts only if the other nodes can connect to its address", () => {
  const start = (id: number, peers: Readonly<Record<number, string>>, listen: string): string => {
    const { endpoints } = nodeSettings({ cluster: "c", id, data: "unused", peers, listen, insecure: true });
    return endpoints.get(id)!;
  };
  for (const listen of ["0.0.0.0:7401", "[::]:7401"]) {
    assert.equal(start(1, PEERS, listen), "ws://quorate-0:7401");
    const expected = { code: "BAD_OPTION", message: /to node 4 at .*--peers.*4=HOST:PORT/u };
    assert.throws(() => start(4, PEERS, listen), expected);
    assert.throws(() => start(4, { ...PEERS, 4: listen }, listen), expected);
  }
  // With `listen`, a node needs no entry in `peers` if others can connect to this address.
  assert.equal(start(4, PEERS, "quorate-3:7401"), "ws://quorate-3:7401");
});
