import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { connect, startTestCluster } from "quorate";
import { ROOT } from "../../compat/releases.ts";
import { seats } from "./slow-seats.mjs";

test("status names a slow machine, and still succeeds", async () => {
  await using cluster = await startTestCluster({ nodes: 1, machines: [join(ROOT, "test/cli/operate/slow-seats.mjs")] });
  await using q = connect(cluster.endpoints);
  for (let count = 0; count < 6; count++) await q.machine(seats).call(null);
  const status = [join(ROOT, "bin/quorate.js"), "status", "--endpoints", cluster.endpoints.join(), "--timeout", "30s"];
  const { stderr } = await promisify(execFile)(process.execPath, status);
  assert.match(stderr, /node 1: machine "seats" held the event loop for \d+ ms with .*PersistentMap/u);
});
