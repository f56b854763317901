import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import {
  connect,
  createNode,
  freePorts,
  fromReducer,
  type NodeOptions,
  QuorateError,
  type EmbeddedNode,
} from "quorate";
import { quorate } from "../../quorate/command.ts";

const folder = await mkdtemp(join(tmpdir(), "quorate-upgrade-"));
after(() => rm(folder, { recursive: true, force: true }));

type Command = number | { readonly refund: number };

/**
 * A wallet machine. Release 1 charges a fee of 1 per payment. Release 2 charges 2, and also
 * supports refunds.
 */
function wallet(release: 1 | 2) {
  return fromReducer<number, Command, number>({
    name: "wallet",
    version: release,
    versionMin: 1,
    versionFor: (command) => (typeof command === "number" ? 1 : 2),
    initial: 1000,
    apply(sum, command, at) {
      if (command === -1) throw new RangeError("no such payment");
      const next = typeof command === "number" ? sum - command - at.version : sum + command.refund;
      return [next, next];
    },
  });
}

const ports = await freePorts(3);
const peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
const errors: string[] = [];

function start(id: number, release: 1 | 2, options: Partial<NodeOptions> = {}): Promise<EmbeddedNode> {
  return createNode({
    cluster: "wallet",
    id,
    data: join(folder, String(id)),
    peers,
    machines: [wallet(release)],
    onError: (error) => errors.push(error.message),
    ...options,
  });
}

test("an acknowledged balance survives a release that changes the fee, and an early command never takes effect", async () => {
  const nodes = await Promise.all([1, 2, 3].map((id) => start(id, 1)));
  const cluster = connect([...peers.values()]);
  const old = cluster.machine(wallet(1));
  const newer = cluster.machine(wallet(2));
  for (let count = 0; count < 10; count++) await old.call(10);
  assert.equal(await old.read(null), 890);

  for (const id of [1, 2]) {
    await nodes[id - 1]!.close();
    nodes[id - 1] = await start(id, 2);
    assert.equal(await newer.read(null), 890);
  }
  const early = newer.call({ refund: 500 });
  await assert.rejects(
    early,
    (error) => error instanceof QuorateError && error.code === "NOT_ACTIVE" && error.outcome === "not-applied",
  );
  const follower = nodes.find((node) => node.status().role === "follower")!;
  const pending = await quorate(["upgrade", "status", "--timeout", "10s", "--endpoints", follower.endpoint]);
  assert.match(pending.stdout, /^wallet 2 waits for node 3 to run a release that supports it$/m);
  await nodes[2]!.close();
  nodes[2] = await start(3, 2);
  for (;;) {
    const inForce = nodes.map((node) => node.status().versions ?? "");
    if (inForce.every((versions) => versions.includes("wallet 2"))) break;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  assert.equal(await newer.read(null), 890);
  assert.equal(await newer.call(10), 878);
  assert.equal(await newer.call({ refund: 2 }), 880);
  assert.ok(nodes.every((node) => node.status().error === ""));

  await assert.rejects(newer.call(-1), (error) => error instanceof QuorateError && error.code === "MACHINE_FAULT");
  const leader = nodes.find((node) => node.status().role === "leader")!;
  assert.equal(leader.status().machineErrors, 1);
  assert.match(errors[0]!, /machine "wallet" threw in apply at revision \d+: RangeError: no such payment/);

  const endpoints = ["--endpoints", [...peers.values()].join(",")];
  const shown = await quorate(["upgrade", "status", ...endpoints]);
  assert.match(shown.stdout, /^2 .* wallet 2 .* wallet 1-2\n/m);
  assert.match(shown.stdout, /no upgrade is pending/);
  const other = nodes.find((node) => node !== leader)!;
  const activated = await quorate(["upgrade", "activate", "--endpoints", other.endpoint]);
  assert.deepEqual([activated.code, activated.stdout], [0, "the newest versions are in force\n"]);
  await cluster.close();
  await Promise.all(nodes.map((node) => node.close()));
});
