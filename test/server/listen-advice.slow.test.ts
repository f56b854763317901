/** Follows the advice about listening. The machines are faked: every socket is on loopback. */
import assert from "node:assert/strict";
import dns from "node:dns";
import { mkdtempSync, rmSync } from "node:fs";
import { type ListenOptions, Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { createNode, freePorts, type NodeOptions, type EmbeddedNode } from "quorate";

/** @param bind - returns the address at which the system listens for `web2.invalid`, or its error. */
async function setUp(t: TestContext, bind: () => string | Error) {
  const names = { "web2.invalid": "127.0.0.1" };
  const { lookup } = dns;
  t.mock.method(dns, "lookup", (host, options, done) =>
    lookup(names[host] ?? (host.startsWith("127.") ? host : "127.0.0.1"), options, done),
  );
  const ports = await freePorts(3);
  const { listen } = Server.prototype;
  t.mock.method(Server.prototype, "listen", function (this: Server, options: ListenOptions, ...rest) {
    // The lock of a data folder is a socket too.
    if (options.host === undefined) return listen.call(this, options, ...rest);
    const host = options.host === "web2.invalid" ? bind() : "127.0.0.1";
    return host instanceof Error ? this.emit("error", host) : listen.call(this, { ...options, host });
  });
  const folder = mkdtempSync(join(tmpdir(), "quorate-listen-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const peers = { 1: `web1.invalid:${ports[0]}`, 2: `web2.invalid:${ports[1]}` };
  const start = (id: number, options: Partial<NodeOptions> = {}): Promise<EmbeddedNode> =>
    createNode({
      cluster: "test",
      id,
      data: join(folder, String(id)),
      peers,
      insecure: true,
      onWaiting() {},
      ...options,
    });
  return { names, peers, start, sparePort: ports[2] };
}

/** A write needs both voters. */
async function assertHealthy(...starting: Promise<EmbeddedNode>[]): Promise<void> {
  const nodes = await Promise.all(starting);
  try {
    await nodes[0]!.kv.put("key", "value");
    assert.equal((await nodes[1]!.kv.get("key"))?.text, "value");
    for (const node of nodes) assert.equal(node.replica.state().membership.members.voters.length, 2);
  } finally {
    await Promise.all(nodes.map((node) => node.close()));
  }
}

const advisedListen = (message: string): string => /\(listen: "(.+?)"\)/.exec(message)![1]!;
const systemError = (code: string): Error => Object.assign(new Error(code), { code });

for (const code of ["EADDRNOTAVAIL", "ENOTFOUND"]) {
  test(`after ${code} for its own address, a node works with the advised listen`, async (t) => {
    const { start } = await setUp(t, () => systemError(code));
    const error = await start(2).catch((thrown) => thrown);
    assert.equal(error.code, "BAD_OPTION");
    await assertHealthy(start(1), start(2, { listen: advisedListen(error.message) }));
  });
}

for (const code of ["EADDRINUSE", "EACCES"]) {
  test(`after ${code}, a node works with another port in peers`, async (t) => {
    const errors = [systemError(code)];
    const { start, peers, sparePort } = await setUp(t, () => errors.pop() ?? "127.0.0.1");
    await assert.rejects(start(2), { code: "PORT_IN_USE", message: /another port.* in --peers/ });
    peers[2] = `web2.invalid:${sparePort}`;
    await assertHealthy(start(1), start(2));
  });
}

const skip = process.platform !== "linux" && "optional: needs the address 127.0.1.1";

test("a node whose name resolves to loopback says so, and works with the advised listen", { skip }, async (t) => {
  const { start, names } = await setUp(t, () => "127.0.1.1");
  let onWaiting!: (what: string) => void;
  const said = new Promise<string>(
    (resolve) => (onWaiting = (what) => what.includes("connected back") && resolve(what)),
  );
  const starting = [start(1), start(2, { onWaiting })];
  const what = await said;
  // A node that waits cannot be closed, so let the start end.
  names["web2.invalid"] = "127.0.1.1";
  await Promise.all((await Promise.all(starting)).map((node) => node.close()));
  names["web2.invalid"] = "127.0.0.1";
  assert.match(what, /cannot connect to node 1 at ws:..web1.invalid.*web2.invalid resolves to 127.0.1.1/);
  await assertHealthy(start(1), start(2, { listen: advisedListen(what) }));
});
