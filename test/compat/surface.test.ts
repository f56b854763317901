import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, startTestCluster } from "quorate";
import { ROOT } from "./releases.ts";

const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

test("a node reports the version of the package in its status and its metrics", async () => {
  await using cluster = await startTestCluster();
  const endpoint = cluster.endpoints[0]!;
  await using client = connect(cluster.endpoints);
  assert.equal((await client.client.status(endpoint)).version, manifest.version);
  const metrics = await (await fetch(`${endpoint.replace("ws:", "http:")}/metrics`)).text();
  assert.match(metrics, new RegExp(`^quorate_build_info\\{.*version="${manifest.version}".*\\} 1$`, "mu"));
});
