import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { BIN, finished } from "../quorate/command.ts";
import { ROOT } from "../runner/find.ts";
import { exampleFolder, examplesOf } from "./run-examples.ts";

const page = readFileSync(join(ROOT, "docs/operating/application.md"), "utf8");

test("the commands of the page on production run an application with TLS, whose web server cannot deploy", async () => {
  await using folder = exampleFolder();
  writeFileSync(join(folder.path, "app.ts"), examplesOf("guide/applications.md")[0]);
  writeFileSync(join(folder.path, "web.ts"), examplesOf("operating/application.md")[0]);
  const ports = await freePorts(3);
  const script = [
    `quorate() { "${process.execPath}" "${BIN}" "$@"; }`,
    // Ends exactly the nodes that this script started.
    `trap 'kill $(jobs -p); wait' EXIT`,
    ...[...page.matchAll(/```sh\n([\s\S]*?)```/gu)].map(([, block]) => block),
    `"${process.execPath}" web.ts`,
    "quorate deploy app.ts --tls certs/web --token-file web.token || echo refused",
  ]
    .join("\n")
    .replace("quorate serve", `"${process.execPath}" "${BIN}" serve`)
    .replaceAll(/\b740([123])\b/gu, (_, digit) => String(ports[Number(digit) - 1]));
  const { code, stdout, stderr } = await finished(spawn("bash", ["-ec", script], { cwd: folder.path }));
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /is in force in all groups/u);
  assert.match(stdout, /^\{ owed: 0 \}\nrefused\n$/mu);
  assert.match(stderr, /cannot deploy\. Make one that can: quorate token add NAME --deploy \(DENIED\)/u);
});
