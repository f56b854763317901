import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "./virtual-cluster.ts";

test("if all nodes lose power amid writes, a majority without the leader has each acknowledged one", async (t) => {
  const cluster = await startCluster(t, { nodes: 3, groups: 0 });
  const q = cluster.connect();
  await q.kv.increment("count");
  let acknowledged = 1;
  const followers = cluster.others(await cluster.leader());
  const resumes = followers.map(({ disk }) => disk.stall());
  for (let index = 0; index < 5; index++) {
    // The client dies with the nodes, so a call that is still open never ends.
    void q.kv.increment("count", 1, { timeoutMs: 0 }).then(() => (acknowledged += 1));
    await cluster.world.sleep(100);
  }
  q.process.end();
  for (const node of cluster.nodes) node.losePower();
  for (const resume of resumes) resume();
  await Promise.all(followers.map((node) => node.start()));
  const count = Number((await cluster.connect().kv.get("count"))?.text ?? 0);
  assert.ok(count >= acknowledged, `${count} of ${acknowledged} acknowledged writes are left`);
});

test("a former leader that is cut off does not answer a read with an overwritten value", async (t) => {
  const cluster = await startCluster(t, { nodes: 3, groups: 0 });
  const former = await cluster.leader();
  const [reader, writer] = [cluster.connect(), cluster.connect()];
  await reader.kv.put("a", "old");
  const others = cluster.others(former);
  const heal = cluster.world.cut([former, reader], [...others, writer]);
  await writer.kv.put("a", "new");
  const reading = reader.kv.get("a", { timeoutMs: 0 });
  await cluster.world.sleep(1_000);
  heal();
  assert.equal((await reading)?.text, "new");
});
