/** An operator replaces a whole cluster again and again, while its clients run. The model knows whether they may continue. */
import assert from "node:assert/strict";
import { backUp, copyFolders, raiseTokens, startEmpty } from "../cluster/replace-cluster.ts";
import { startCluster, type VirtualClient } from "../cluster/virtual-cluster.ts";
import { testSeededModel } from "./harness/test-model.ts";

const STEPS = 8;
const LIMIT = { timeoutMs: 20_000 };

/** Each returns a revision, which must never fall. */
const USES: readonly ((q: VirtualClient) => Promise<number>)[] = [
  (q) => q.lock.withLock("lock", ({ token }) => token, LIMIT),
  async (q) => (await q.kv.range({ key: "key" }, LIMIT)).revision,
  async (q) => (await q.keyspace("space").put("key", "", LIMIT)).revision,
];

testSeededModel("a client continues only in a successor, and its revisions never fall", {
  runs: 2,
  conditions: ["a client refuses a cluster", "a client continues after a refusal", "a cluster is rolled back"],
  async run(random, hit) {
    const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
    const cleanUps: (() => void)[] = [];
    const seed = Math.floor(random() * 2 ** 31);
    const cluster = await startCluster({ after: (run) => cleanUps.push(run) }, { seed, nodes: pick([1, 1, 3]) });
    const { world, nodes } = cluster;
    const users = USES.map((use) => ({ use, q: cluster.connect({ onWarning: () => undefined }), revision: 0 }));
    let isSuccessor = true;

    async function check(): Promise<void> {
      await world.sleep(3_000);
      for (const user of users) {
        if (!isSuccessor) {
          await assert.rejects(user.use(user.q), { code: "WRONG_CLUSTER", outcome: "not-applied" });
          continue;
        }
        const revision = await user.use(user.q);
        assert.ok(revision >= user.revision, `revision ${revision} follows ${user.revision}`);
        user.revision = revision;
      }
    }

    async function write(count: number): Promise<void> {
      const other = cluster.connect();
      for (let index = 0; index < count; index++) for (const use of USES) await use(other);
      await other.close();
    }

    async function rollBack(): Promise<boolean> {
      if (!isSuccessor) return false;
      const putBack = copyFolders(cluster);
      await write(30);
      await check();
      await putBack();
      hit("a cluster is rolled back");
      return false;
    }

    try {
      await check();
      const restore = await backUp(cluster);
      /** Each returns whether the cluster is then the clients' own, or a successor. */
      const steps: readonly (() => Promise<boolean>)[] = [
        () => startEmpty(cluster).then(() => false),
        () => write(30).then(() => isSuccessor),
        () => raiseTokens(cluster).then(() => true),
        () => restore().then(() => true),
        async () => {
          // A client cannot tell a restarted copy that has caught up from the original.
          if (isSuccessor) await Promise.all(nodes.map((node) => node.restart()));
          return isSuccessor;
        },
        rollBack,
      ];
      for (let step = 0; step < STEPS; step++) {
        const wasSuccessor: boolean = isSuccessor;
        isSuccessor = await pick(steps)();
        await check();
        if (!isSuccessor) hit("a client refuses a cluster");
        else if (!wasSuccessor) hit("a client continues after a refusal");
      }
    } finally {
      for (const cleanUp of cleanUps) cleanUp();
    }
  },
});
