import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Announcement } from "@quorate/log";
import { createPeerTransport } from "@quorate/net/node";
import { connect, createNode, freePorts } from "quorate";
import { clock, closing, listening, until } from "../net/sockets.ts";

const ADVICE =
  "is older than 0.9.0: upgrade all nodes to 0.9.0 first, or stop them all and start them with the new release";

const OLD_RELEASES = [
  { release: "0.8.0", machines: [{ name: "session", versionMin: 1, versionMax: 10 }] },
  { release: "the first 0.1.0", machines: null },
];

/** Listens in the place of a node. Without `machines`, it sends no announcement. */
async function startOldPeer(node: number, ports: readonly number[], machines: Announcement["machines"] | null) {
  const peers = new Map(ports.map((port, index) => [index + 1, `ws://127.0.0.1:${port}`]));
  // Only node 2 is dialled, so that each link has the node under test at its other end.
  for (const other of peers.keys()) if (other !== node && other !== 2) peers.delete(other);
  const transport = createPeerTransport({ cluster: "test", node, peers, clock, seed: 1 });
  if (machines !== null)
    transport.announce(
      { node, incarnation: 1, life: 1, unit: 0, unitAtStart: 0 },
      { kind: "announcement", machines, limits: {}, settings: {}, addresses: [] },
    );
  const heard = new Set<string>();
  transport.open(
    (from, _group, { kind }) => {
      if (from.node === 2) heard.add(kind);
    },
    () => undefined,
  );
  const listener = await listening({ peers: transport }, ports[node - 1]);
  const close = (): Promise<void> => {
    transport.close();
    return closing(listener);
  };
  return { transport, heard, close };
}

test("a node refuses peers before 0.9.0, says how to upgrade, and serves once they are upgraded", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-old-peers-"));
  const ports = await freePorts(3);
  const peers = Object.fromEntries(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const logged: string[] = [];
  const start = (id: number) =>
    createNode({
      cluster: "test",
      id,
      data: join(folder, String(id)),
      peers,
      onWaiting() {},
      onEvent: (event) => {
        if (id === 2 && event.kind === "peer-unreachable") logged.push(event.what);
      },
    });
  const nodes = await Promise.all([1, 2, 3].map(start));
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(folder, { recursive: true });
  });

  // Node 1 dials node 2, which dials node 3.
  await Promise.all([nodes[0]!.close(), nodes[2]!.close()]);
  for (const { release, machines } of OLD_RELEASES) {
    const oldPeers = await Promise.all([1, 3].map((id) => startOldPeer(id, ports, machines)));
    try {
      // The old node gets the whole advice.
      await until(() => oldPeers[0]!.transport.status()[0]!.why === `node 1 ${ADVICE}`);
      await until(() => (oldPeers[1]!.transport.counters()["links-lost"] ?? 0) > 0);
      for (const id of [1, 3]) {
        await until(() => logged.some((line) => line.endsWith(`node ${id} ${ADVICE}`)));
        await until(() => nodes[1]!.status().unreachablePeers?.includes(`node ${id} ${ADVICE}`) === true);
      }
      for (const { heard } of oldPeers)
        assert.deepEqual(
          [...heard].filter((kind) => kind !== "announcement"),
          [],
          release,
        );
    } finally {
      await Promise.all(oldPeers.map(({ close }) => close()));
    }
  }

  [nodes[0], nodes[2]] = await Promise.all([start(1), start(3)]);
  await until(() => nodes[1]!.status().unreachablePeers === undefined);
  const quorate = connect([nodes[1]!.endpoint]);
  await quorate.kv.put("key", "value");
  assert.equal((await quorate.kv.get("key"))?.text, "value");
  await quorate.close();
});
