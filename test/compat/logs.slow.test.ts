import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, freePorts, startTestCluster } from "quorate";
import { releaseTest } from "../abridged.ts";
import { listStore } from "../sdk/logs/list-store.ts";
import { Processes } from "./processes.ts";
import { PRESENT, SEVENTH_RELEASE, SIXTH_RELEASE, useRelease, withoutHistory } from "./releases.ts";

releaseTest(
  "appends keep their conditions and their transactions before, during and after the upgrade from the sixth release",
  { skip: withoutHistory(SIXTH_RELEASE) },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-appends-"));
    const nodes = new Processes(folder, await freePorts(1), [
      "--cluster",
      "appends",
      "--groups",
      "2",
      "--manual-upgrades",
    ]);
    t.after(async () => {
      await nodes.killAll();
      rmSync(folder, { recursive: true });
    });
    let end = 0;
    /** Each call has a new connection, which has not yet learned what the nodes know. */
    async function use<T>(call: (q, log) => Promise<T>): Promise<T> {
      await using q = connect({ endpoints: nodes.endpoints, defaultTimeoutMs: 60_000 });
      return await call(q, q.log("events"));
    }
    async function appendAll(phase: string, expectedRuns: number): Promise<void> {
      assert.equal(await use((_, log) => log.append("once", { idempotencyKey: "once" })), 1);
      end ||= 1;
      await assert.rejects(
        use((_, log) => log.append(phase, { expectedEnd: 0 })),
        { code: "REFUSED" },
      );
      assert.equal(await use((_, log) => log.append(phase, { expectedEnd: end })), ++end);
      // The log is alone in the first transaction, and the second has keys in both groups.
      for (const tenants of [[], ["a", "b", "c", "d", "e", "f"]]) {
        let runs = 0;
        await use((q, log) =>
          q.transact((tx) => {
            runs += 1;
            for (const tenant of tenants) tx.in(q.tenants("phases").at(tenant)).put("last", phase);
            tx.in(log).appendAtCommit(phase);
          }),
        );
        assert.equal(runs, expectedRuns, phase);
        assert.equal((await use((_, log) => log.end())).index, ++end);
      }
    }
    await nodes.start(1, useRelease(SIXTH_RELEASE, join(folder, "project")));
    await appendAll("before", 2);
    await nodes.stop(1, "SIGTERM");
    await nodes.start(1, PRESENT);
    await appendAll("during", 2);
    await nodes.run(PRESENT, "upgrade", "activate");
    await appendAll("after", 1);
  },
);

test(
  "clients of the seventh release share positions and stores with present ones",
  { skip: withoutHistory(SEVENTH_RELEASE) },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-positions-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const library = await useRelease(SEVENTH_RELEASE, folder).library();
    await using cluster = await startTestCluster();
    const options = { endpoints: cluster.endpoints, defaultTimeoutMs: 60_000 };
    await using old = library.connect(options);
    await using present = connect(options);
    for (const { name, clients, sameAfter } of [
      { name: "old first", clients: [old, present, old], sameAfter: 0 },
      { name: "present first", clients: [present, old, present], sameAfter: 1 },
    ]) {
      await present.log(name).append("before the store");
      const store = listStore();
      for (const q of clients) {
        await using replica = await q.replicate(name, store);
        await replica.barrier();
        await replica.call("a");
        for (const reader of [old, present]) assert.equal((await reader.log(name).end()).position, store.disk.position);
      }
      const [ofOld, ofPresent] = [await old.log(name).read(), await present.log(name).read()];
      assert.deepEqual(ofPresent.slice(sameAfter), ofOld.slice(sameAfter));
      assert.deepEqual(await present.log(name).read({ after: ofOld[0].position }), ofPresent.slice(1));
      assert.deepEqual(await old.log(name).read({ after: ofPresent[0].position }), ofOld.slice(1));
    }
  },
);
