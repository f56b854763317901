import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, type Quorate, startTestCluster, type TestCluster } from "quorate";
import { lacks } from "../deploy/files.ts";
import { limitMs } from "../real-time.ts";
import { fileOfMode, startHaproxy } from "./haproxy.ts";

/**
 * Ten of them lose their connections, and dial again. Round robin sends three of these dials to the stopped node, so
 * clients that dial only once at a time always lose locks.
 */
const HOLDERS = 30;
const PATIENT = { timeoutMs: limitMs(30_000) };

/** HAProxy drops a node whose first check fails. */
async function awaitReadiness({ endpoints }: TestCluster): Promise<void> {
  const signal = AbortSignal.timeout(PATIENT.timeoutMs);
  for (const endpoint of endpoints) {
    const url = `http://${endpoint.replace("ws://", "")}/readyz`;
    while (!(await (await fetch(url, { signal })).text()).startsWith("ok"));
  }
}

const isAt = ({ client }: Quorate, id: number): boolean =>
  client.endpoints().some(({ node, state }) => node === id && state === "open");

test(
  "behind HAProxy, set up as in the manual, all holders keep their locks when a follower stops answering",
  { skip: lacks("haproxy", "-v") },
  async () => {
    await using cluster = await startTestCluster({ groups: 1 });
    await awaitReadiness(cluster);
    const withoutTls = fileOfMode("tcp").replace(/ check-ssl .*/u, "");
    const nodes = cluster.endpoints.map((endpoint) => new URL(endpoint).host);
    await using haproxy = await startHaproxy(withoutTls, cluster.folder, nodes);
    await using direct = connect(cluster.endpoints);
    const holders: { client: Quorate; signal: AbortSignal }[] = [];
    const clients: Quorate[] = [];
    const connectTo = (endpoint: string): Quorate => {
      clients.push(connect({ endpoints: [endpoint], staysAtEndpoints: true }));
      return clients.at(-1)!;
    };
    try {
      for (let index = 0; index < HOLDERS; index++) {
        const client = connectTo(haproxy.endpoint);
        holders.push({ client, signal: (await client.lock.acquire(`lock ${index}`, PATIENT)).signal });
      }
      const reports = await Promise.all(cluster.endpoints.map((endpoint) => direct.client.status(endpoint)));
      const follower = reports.find(({ role }) => role === "follower")!.node;
      assert.ok(
        holders.some(({ client }) => isAt(client, follower)),
        "the follower serves some holders",
      );
      // This client can reach no other node. When its lock is free, no lease from before the stop is valid any more.
      await connectTo(cluster.endpoints[follower - 1]!).lock.acquire("stranded", PATIENT);
      // The kernel still accepts connections, and they hang as those to a vanished machine do.
      process.kill(cluster.pid(follower), "SIGSTOP");
      try {
        await direct.lock.acquire("stranded", PATIENT);
        assert.equal(holders.filter(({ signal }) => signal.aborted).length, 0, "lost locks");
      } finally {
        process.kill(cluster.pid(follower), "SIGCONT");
      }
    } finally {
      await Promise.all(clients.map((client) => client.close()));
    }
  },
);
