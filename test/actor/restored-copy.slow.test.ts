import assert from "node:assert/strict";
import { test } from "node:test";
import { requestCodec } from "@quorate/actor";
import { MemoryDisk } from "@quorate/log";
import { actorsMachine, serveActors } from "@quorate/sdk";
import { restoreFolders } from "@quorate/server/portable";
import { announce, discover } from "../../packages/sdk/src/recipes/index.ts";
import { openBackup, saveBackup } from "../../sim/src/campaign/clients/backup-file.ts";
import { createCluster } from "../cluster/virtual-cluster.ts";
import { setUp } from "./setup.ts";

test("a restored copy reaches neither the actors nor the services of the original", async (t) => {
  const { cluster, world, network, definition, startWorker, startCaller } = await setUp(t);
  const { url } = await startWorker("production");
  const { client, call } = startCaller();
  await call(5);
  await announce(cluster.connect(), "web", "production:80");
  const { clock } = client.process;
  const read = await openBackup(await saveBackup(client, clock, cluster.endpoints, 10_000, false), clock);
  const disk = new MemoryDisk({ runLater: (run) => world.time.after(0, run) });
  const nowMs = Math.floor(clock.wallMs());
  const members = [{ node: 1, incarnation: nowMs }];
  await restoreFolders({ cluster: "staging", members, groupCount: 1, nowMs, diskOf: () => disk, read });
  const copy = createCluster(t, { world, cluster: "staging", nodes: 1, groups: 1, machines: [actorsMachine()] });
  copy.node(1).disk.replaceBy(disk);
  const q = (await copy.start()).connect();

  const web = await discover(q, "web");
  assert.ok(await q.kv.get("quorate/services/web/production:80"));
  assert.deepEqual(web.addresses, []);
  assert.deepEqual((await discover(client, "web")).addresses, ["production:80"]);

  // As in a backup from before 0.7.0, this announcement names no cluster.
  await q.kv.put(`quorate/services/quorate.actors.counters/${url}`, "");
  const counter = q.actor(definition, { send: network.sendFrom(q.process) }).at("k");
  await assert.rejects(counter.call(1000, { timeoutMs: 500 }), { code: "NO_WORKER", message: /another cluster/ });
  network.listen("https://staging/", q.process, await serveActors(q, [definition], { url: "https://staging/" }));
  assert.equal(await counter.call(1000), 1005);
  assert.equal(await call(0), 5);
});

test("a worker serves a caller that names no cluster", async (t) => {
  const { cluster, definition, startWorker } = await setUp(t);
  const { worker } = await startWorker("a");
  const send = (_url, bytes) => {
    const { clusterId, ...request } = requestCodec.decode(bytes);
    assert.ok(clusterId > 0);
    return worker.receive(requestCodec.encode(request));
  };
  assert.equal(await cluster.connect().actor(definition, { send }).at("k").call(1), 1);
});
