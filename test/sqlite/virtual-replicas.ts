import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { replicateSqlite } from "../../packages/sqlite/src/index.ts";
import { startCluster } from "../cluster/virtual-cluster.ts";

/** Starts three replicas with real files, each on a machine of its own, in virtual time. */
export async function startReplicas(t, schema: string, clusterOptions = {}, replicaOptions = {}) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1, ...clusterOptions });
  const { world } = cluster;
  const folder = mkdtempSync(join(tmpdir(), "quorate-sqlite-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const warnings: string[] = [];
  async function open(name: string, wrap = (store) => store) {
    const client = cluster.connect();
    const replicate = (log, store, options) => {
      t.after(store.close);
      // A load reads from the virtual network, and writes to a real disk.
      const load = async (stream) => {
        const chunks = await Array.fromAsync(stream);
        await world.frozen(() => store.load(chunks));
      };
      const beginDigest = () => {
        const digest = world.frozen(store.beginDigest());
        return () => digest;
      };
      return client.replicate(log, wrap({ ...store, load, beginDigest }), options);
    };
    const options = { onWarning: (text) => warnings.push(text), ...replicaOptions };
    const db = await replicateSqlite({ ...client, replicate }, "db", join(folder, name), options);
    return { ...db, client, name };
  }
  const replicas = [await open("a"), await open("b"), await open("c")];
  await replicas[0].exec(schema);
  return { cluster, world, folder, replicas, open, warnings };
}

export async function firstValue(target, sql: string, values = []) {
  return (await target.read(sql, values)).arrays[0]?.[0];
}
