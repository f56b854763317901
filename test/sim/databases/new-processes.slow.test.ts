import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { IS_ABRIDGED, releaseTest } from "../../abridged.ts";
import { ROOT } from "../../runner/find.ts";
import { lacksPostgres, lacksRedis } from "./servers.ts";

const PROGRAM = fileURLToPath(new URL("services/restarts.mjs", import.meta.url));
const JEST = join(ROOT, ".ci/runtimes/node_modules/jest/bin/jest.js");
const SEEDS = 8;
/** More than the cores of a small machine, so that the kernel preempts the servers at other points in each. In CI, other tests compete. */
const RIVALS = IS_ABRIDGED ? 2 : Math.min(4, availableParallelism() + 1);

const node = (args: string[], cwd?: string) => promisify(execFile)(process.execPath, args, { cwd });

for (const { name, skip } of [
  { name: "Postgres", skip: lacksPostgres },
  { name: "Redis", skip: lacksRedis },
]) {
  test(
    `runs in which ${name} stalls and restarts repeat in new processes that compete for the cores`,
    { skip },
    async () => {
      // Each begins at another seed, so that state which outlives a run would differ.
      const simulateFrom = async (skipped: number) =>
        JSON.parse((await node([PROGRAM, name, String(1 + skipped), String(SEEDS - skipped)])).stdout);
      const [first, ...others] = await Promise.all(Array.from({ length: RIVALS }, (_, index) => simulateFrom(index)));
      assert.equal(first.digests.length, SEEDS);
      for (const [index, { restarts, digests }] of others.entries()) {
        assert.ok(restarts >= 2, `${restarts} restarts`);
        assert.deepEqual(digests, first.digests.slice(index + 1));
      }
    },
  );
}

const lacksJest = !existsSync(JEST) && "Jest is missing: run npm ci --prefix .ci/runtimes";

releaseTest(
  "both databases run under a default Jest",
  { skip: lacksPostgres || lacksRedis || lacksJest },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-jest-"));
    t.after(() => rmSync(folder, { recursive: true }));
    mkdirSync(join(folder, "node_modules"));
    symlinkSync(ROOT, join(folder, "node_modules/quorate"));
    writeFileSync(join(folder, "package.json"), "{}");
    writeFileSync(
      join(folder, "databases.test.js"),
      `const { simulate, startPostgres, startRedis } = require("quorate/sim");
    test("a run has both", async () => {
      const [db, cache] = [await startPostgres(), await startRedis()];
      await simulate({ nodes: 0, seeds: 1, faults: [], seconds: 0, processes: { db, cache } });
      await Promise.all([db.stop(), cache.stop()]);
    }, 600_000);`,
    );
    const { stderr } = await node([JEST, "-i", "--transform={}", "--cacheDirectory=cache"], folder);
    assert.match(stderr, /Tests: +1 passed/u);
  },
);
