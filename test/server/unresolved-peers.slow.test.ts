import assert from "node:assert/strict";
import dns from "node:dns";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts, type NodeEvent } from "quorate";

test("a node says once that the name of a peer does not resolve, and starts when it does", async (t) => {
  let resolves = false;
  const lookup = dns.lookup;
  t.mock.method(dns, "lookup", (host: string, options: dns.LookupOptions, done: (error: Error | null) => void) => {
    if (resolves || host === "127.0.0.1") lookup("127.0.0.1", options, done);
    else setImmediate(done, Object.assign(new Error("not found"), { code: "ENOTFOUND" }));
  });
  const folder = mkdtempSync(join(tmpdir(), "quorate-names-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const ports = await freePorts(2);
  const peers = { 1: `127.0.0.1:${ports[0]}`, 2: `two.invalid:${ports[1]}` };
  const optionsOf = (id: number) => {
    const listen = `127.0.0.1:${ports[id - 1]}`;
    return { cluster: "test", id, data: join(folder, String(id)), peers, listen, insecure: true };
  };
  const why = "the name two.invalid does not resolve (ENOTFOUND)";
  const events: NodeEvent[] = [];
  let onWaiting!: (what: string) => void;
  const reason = new Promise<string>((resolve) => (onWaiting = (what) => what.includes("resolve") && resolve(what)));
  const first = createNode({ ...optionsOf(1), onWaiting, onEvent: (event) => events.push(event) });
  assert.ok((await reason).endsWith(`; cannot connect to node 2: ${why}`));
  assert.ok(events.some((event) => event.kind === "waiting" && event.isBlocked));
  const quorate = connect({ endpoints: [peers[1]], staysAtEndpoints: true });
  const unresolved = async () => (await quorate.client.status(`ws://${peers[1]}`)).unresolvedPeers;
  assert.equal(await unresolved(), `cannot connect to node 2: ${why}`);
  while (!events.some(({ kind }) => kind === "peer-unresolved")) await unresolved();
  resolves = true;
  const nodes = await Promise.all([first, createNode({ ...optionsOf(2), onWaiting })]);
  try {
    assert.equal(await unresolved(), "");
    assert.deepEqual(
      events.filter(({ kind }) => kind === "peer-unresolved"),
      [{ kind: "peer-unresolved", peer: 2, endpoint: `ws://${peers[2]}/peer`, why }],
    );
  } finally {
    await quorate.close();
    await Promise.all(nodes.map((node) => node.close()));
  }
});
