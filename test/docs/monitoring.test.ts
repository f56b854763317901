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

const PAGE = fileURLToPath(new URL("../../docs/operating/monitoring.md", import.meta.url));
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

test("docs/operating/monitoring.md lists every metric that a node prints, with its type and meaning", async () => {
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
      const blocks = [...readFileSync(PAGE, "utf8").matchAll(/```yaml\n([\s\S]*?)```/gu)].map((match) => match[1]!);
      const checks = { scrape_configs: ["check", "config", "--syntax-only"], groups: ["check", "rules"] };
      for (const [key, check] of Object.entries(checks)) {
        const file = join(folder, `${key}.yaml`);
        writeFileSync(
          file,
          blocks.find((block) => block.startsWith(key))!,
        );
        const { status, stdout, stderr } = spawnSync("promtool", [...check, file], { encoding: "utf8" });
        assert.equal(status, 0, stdout + stderr);
      }
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
);

test("the alert rules use only metrics that exist", () => {
  const page = readFileSync(PAGE, "utf8");
  const rules = page.slice(page.indexOf("groups:"), page.indexOf("## Log"));
  const used = [...rules.matchAll(/quorate_\w+/gu)].map(([name]) => name.replace(/_bucket$/u, ""));
  assert.ok(used.length >= 7);
  for (const name of used) assert.match(page, new RegExp(`^\\| \`${name}\` \\| `, "mu"), name);
});

test("docs/operating/monitoring.md lists every event of the log, with its level", () => {
  const listed = [...readFileSync(PAGE, "utf8").matchAll(/^\| `([a-z-]+)` \| (\w+) \| /gmu)].map(
    ([, event, level]) => `${event} ${level}`,
  );
  const events = Object.entries(EVENT_LINES).map(([event, { level }]) => `${event} ${level}`);
  assert.deepEqual(listed.sort(), events.sort());
});
