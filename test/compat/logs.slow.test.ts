import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, freePorts } from "quorate";
import { Processes } from "./processes.ts";
import { PRESENT, SIXTH_RELEASE, useRelease, withoutHistory } from "./releases.ts";

test(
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
