import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { createNode, freePorts } from "quorate";
import { lacks } from "../deploy/files.ts";
import { EVENT_LINES } from "../../packages/server/src/observe/event-lines.ts";

const pathOf = (file: string): string => fileURLToPath(new URL(`../../${file}`, import.meta.url));
const PAGE = pathOf("docs/reference/metrics.md");
const ALERTS = pathOf("deploy/alerts.yaml");
const TABLE = /(?<=<!-- metrics: .* -->\n).*(?=<!-- end of metrics -->)/su;

/** Returns what a new node prints at `/metrics`. */
async function printedMetrics(): Promise<string> {
  const data = await mkdtemp(join(tmpdir(), "quorate-metrics-"));
  const [port] = await freePorts(1);
  const node = await createNode({ cluster: "page", id: 1, data, peers: { 1: `127.0.0.1:${port}` } });
  try {
    return await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  } finally {
    await node.close();
    await rm(data, { recursive: true, force: true });
  }
}

test("docs/reference/metrics.md lists every metric that a node prints, with its type and meaning", async () => {
  const printed = await printedMetrics();
  const rows = [...printed.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)$/gmu)].map(
    ([, name, help, type]) => `| \`${name}\` | ${type} | ${help} |`,
  );
  assert.notEqual(rows.length, 0, printed);
  const table = `\n| metric | type | meaning |\n| --- | --- | --- |\n${rows.join("\n")}\n\n`;
  const page = readFileSync(PAGE, "utf8");
  if (process.env["QUORATE_REWRITE"] === "1")
    writeFileSync(
      PAGE,
      page.replace(TABLE, () => table),
    );
  assert.equal(TABLE.exec(readFileSync(PAGE, "utf8"))?.[0], table);
});

test(
  "Prometheus accepts the alert rules and the settings for scraping",
  { skip: lacks("promtool", "--version") },
  () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-rules-"));
    try {
      const settings = join(folder, "prometheus.yaml");
      writeFileSync(
        settings,
        /```yaml\n([^]*?)```/u.exec(readFileSync(pathOf("docs/operating/monitoring.md"), "utf8"))![1]!,
      );
      for (const check of [
        ["config", "--syntax-only", settings],
        ["rules", ALERTS],
      ]) {
        const { status, stdout, stderr } = spawnSync("promtool", ["check", ...check], { encoding: "utf8" });
        assert.equal(status, 0, stdout + stderr);
      }
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
);

test("the alert rules use only metrics that exist", () => {
  const page = readFileSync(PAGE, "utf8");
  const rules = readFileSync(ALERTS, "utf8");
  const used = [...rules.matchAll(/quorate_\w+/gu)].map(([name]) => name.replace(/_bucket$/u, ""));
  assert.ok(used.length >= 7);
  for (const name of used) assert.match(page, new RegExp(`^\\| \`${name}\` \\| `, "mu"), name);
});

test("docs/reference/events.md lists every event of the log, with its level", () => {
  const listed = [
    ...readFileSync(pathOf("docs/reference/events.md"), "utf8").matchAll(/^\| `([a-z-]+)` \| (\w+) \| /gmu),
  ].map(([, event, level]) => `${event} ${level}`);
  const events = Object.entries(EVENT_LINES).map(([event, { level }]) => `${event} ${level}`);
  assert.deepEqual(listed.sort(), events.sort());
});
