/** `QUORATE_REWRITE=1 npm test -- test/compat/surface.test.ts` updates the list of exported names. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, startTestCluster } from "quorate";
import { exportedNames, missingTypes } from "../release/exported-types.ts";
import { ROOT } from "../runner/find.ts";

const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

test("the package exports the listed names, and no others", () => {
  const file = join(ROOT, "test/compat/exports.txt");
  const names = Object.entries<{ default: string }>(manifest.exports)
    .filter(([entry]) => !entry.endsWith(".json"))
    .flatMap(([entry, target]) =>
      exportedNames(join(ROOT, target.default.replace(/\.js$/u, ".d.ts"))).map(
        (name) => `quorate${entry.slice(1)} ${name}`,
      ),
    )
    .sort();
  if (process.env["QUORATE_REWRITE"] === "1") writeFileSync(file, `${names.join("\n")}\n`);
  assert.deepEqual(names, readFileSync(file, "utf8").trimEnd().split("\n"));
});

test("the package exports every type that appears in what it exports", () => {
  const entries = Object.values(manifest.exports)
    .filter((target) => typeof target !== "string")
    .map((target) => join(ROOT, target.default.replace(/\.js$/u, ".d.ts")));
  // These only infer the types of an application. release/application.ts checks that its declarations need none of them.
  const inferring =
    /^(?:Awaitable|Deferred|FieldOf|FieldsByName|FirstField|Functions|Index|NamedIndex|Nothing|RoomFunction|Rules|Untyped|UpToFour|Validated),/u;
  // How hosts and the built-in machines keep rows on disk is no promise yet.
  const rows = /^(?:LogRows|RowFiles|RowMachine|RowSums),/u;
  // Neither is how replicas review commands and stop machines. A transport only passes these messages on.
  const reviews = /^(?:Reviewer|ReviewMessage|MachineStop|MachineStops|Standing),/u;
  assert.deepEqual(
    missingTypes(entries).filter((line) => !inferring.test(line) && !rows.test(line) && !reviews.test(line)),
    [],
  );
});

test("a node reports the version of the package in its status and its metrics", async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const endpoint = cluster.endpoints[0]!;
  await using client = connect(cluster.endpoints);
  assert.equal((await client.client.status(endpoint)).version, manifest.version);
  const metrics = await (await fetch(`${endpoint.replace("ws:", "http:")}/metrics`)).text();
  assert.match(metrics, new RegExp(`^quorate_build_info\\{.*version="${manifest.version}".*\\} 1$`, "mu"));
});
