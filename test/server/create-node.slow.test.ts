import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { connect, createNode, freePorts, type NodeOptions, QuorateError, type EmbeddedNode } from "quorate";
import { releaseTest } from "../abridged.ts";

describe("a node in this process", () => {
  let data = "";
  let options: NodeOptions;

  before(async () => {
    data = await mkdtemp(join(tmpdir(), "quorate-node-"));
    const [port] = await freePorts(1);
    options = { cluster: "one", id: 1, data, peers: { 1: `127.0.0.1:${port}` } };
  });
  after(() => rm(data, { recursive: true, force: true }));

  it("grants leases if told to, and a restart with another length changes it for the whole cluster", async () => {
    for (const leaseMs of [200, 0, 500]) {
      const node = await createNode({ ...options, leaseMs });
      const quorate = connect([node.endpoint]);
      while (node.replica.state().membership.members.leaseMs !== leaseMs) await quorate.kv.put("a", "1");
      assert.equal((await quorate.kv.get("a", { level: "lease" }))?.text ?? "1", "1");
      await quorate.close();
      await node.close();
    }
  });

  it("refuses clients beyond the number from one address that its options allow, and they report it", async () => {
    const node = await createNode({ ...options, limits: { connectionsPerAddressMax: 0 } });
    const quorate = connect([node.endpoint]);
    await assert.rejects(quorate.kv.get("a", { timeoutMs: 500 }), (error) => {
      assert.ok(error instanceof QuorateError && error.code === "NO_REPLICA", String(error));
      return error.message.includes("your address has too many connections (limit 0)");
    });
    await quorate.close();
    await node.close();
  });

  it("refuses clients beyond connectionsMax, which report it, and takes them once that limit is raised", async () => {
    for (const connectionsMax of [1, 5_000]) {
      const node = await createNode({ ...options, limits: { connectionsMax, connectionsPerAddressMax: 2 } });
      const [first, second] = [connect([node.endpoint]), connect([node.endpoint])];
      await first.kv.get("a");
      if (connectionsMax > 1) await second.kv.get("a");
      else
        await assert.rejects(second.kv.get("a", { timeoutMs: 500 }), {
          code: "NO_REPLICA",
          message: /connectionsMax/u,
        });
      await Promise.all([first.close(), second.close()]);
      await node.close();
    }
  });

  releaseTest(
    "is found at a new address by the others and by clients, also after their restart with the old list",
    async () => {
      const ports = await freePorts(4);
      const at = (index: number): string => `127.0.0.1:${ports[index]}`;
      const old = new Map([1, 2, 3].map((id) => [id, at(id - 1)]));
      const start = (id: number, peers = old): Promise<EmbeddedNode> =>
        createNode({ cluster: "three", id, data: join(data, `three-${id}`), peers });
      const nodes = await Promise.all([1, 2, 3].map((id) => start(id)));
      // The client knows only this endpoint, and learns the current address of the leader from it.
      const put = async (value: string, endpoint: string): Promise<void> => {
        const quorate = connect([endpoint]);
        await quorate.kv.put("a", value);
        await quorate.close();
      };
      await put("1", at(0));
      await nodes[2]!.close();
      // Only node 3 itself gets its new address in its settings.
      nodes[2] = await start(3, new Map([...old, [3, at(3)]]));
      // Without node 1, a write succeeds only if nodes 2 and 3 have found each other.
      await nodes[0]!.close();
      await put("2", at(1));
      nodes[0] = await start(1);
      await nodes[1]!.close();
      await put("3", at(0));
      const quorate = connect([at(0)]);
      assert.equal((await quorate.kv.read("a", { at: 3 })).entry?.text, "3");
      await Promise.all([quorate.close(), nodes[0].close(), nodes[2].close()]);
    },
  );

  releaseTest(
    "takes the place of a node whose disk was lost, while a client writes without a failed call",
    async () => {
      const ports = await freePorts(4);
      const at = (id: number): string => `127.0.0.1:${ports[id - 1]}`;
      const peers = new Map([1, 2, 3].map((id) => [id, at(id)]));
      const start = (id: number, folder: string, more: Partial<NodeOptions> = {}): Promise<EmbeddedNode> =>
        createNode({ cluster: "grows", id, data: join(data, folder), peers, ...more });
      const nodes = await Promise.all([1, 2, 3].map((id) => start(id, `grows-${id}`)));
      const quorate = connect([at(1), at(2)]);
      let isOver = false;
      let written = 0;
      const writing = (async (): Promise<void> => {
        while (!isOver) written = await quorate.kv.increment("count").then(({ value }) => value);
      })();
      const change = async (action: "add" | "remove", node: number, voters: string): Promise<void> => {
        // Leadership may change, and a node that has just started may not have reached the leader
        // yet.
        const begun = async (endpoint: string): Promise<boolean> => {
          const error: unknown = await quorate.client
            .changeMembers(endpoint, { action, node, force: false })
            .catch((thrown) => thrown);
          if (error instanceof QuorateError && !["NO_LEADER", "NO_REPLICA"].includes(error.code)) throw error;
          return error === undefined;
        };
        while (!(await Promise.all(nodes.map(({ endpoint }) => begun(endpoint)))).includes(true))
          await quorate.kv.get("count");
        while (nodes.some((one) => one.status().role === "leader" && one.status().voters !== voters)) {
          await quorate.kv.get("count");
        }
      };
      await nodes[2]!.close();
      nodes[2] = await start(3, "grows-3-new", { join: true });
      await change("add", 3, "1 2 3");
      nodes.push(await start(4, "grows-4", { join: true, peers: new Map([...peers, [4, at(4)]]) }));
      await change("add", 4, "1 2 3 4");
      await change("remove", 4, "1 2 3");
      isOver = true;
      await writing;
      assert.equal((await quorate.kv.get("count"))?.text, String(written));
      // With one of three nodes dead, removing a healthy one would leave a cluster that cannot write.
      await nodes.pop()!.close();
      const leads = nodes.find((one) => one.status().role === "leader")!;
      const [healthy, dead] = nodes.filter((one) => one !== leads) as [EmbeddedNode, EmbeddedNode];
      await dead.close();
      const remove = { action: "remove", node: healthy.status().node, force: false } as const;
      await assert.rejects(
        quorate.client.changeMembers(leads.endpoint, remove),
        /2 voters would remain, but there is no answer now from node \d,/,
      );
      await Promise.all([quorate.close(), leads.close(), healthy.close()]);
    },
  );
});
