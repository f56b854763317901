import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { CampaignResult } from "@quorate/sim";
import { simulatorCommand } from "../command.ts";

async function campaign(
  ...words: readonly string[]
): Promise<{ status: number | null; out: string; result: CampaignResult }> {
  const node = [...(await simulatorCommand()), "--json"];
  const { status, stdout, stderr } = spawnSync(process.execPath, [...node, ...words], { encoding: "utf8" });
  const last = stdout.trimEnd().split("\n").at(-1)!;
  assert.match(last, /^\{/u, stderr);
  return { status, out: stdout, result: JSON.parse(last) as CampaignResult };
}

test("processes that share the seeds of a campaign end with the result of one process that runs them all", async () => {
  const few = ["--seeds", "3", "--seconds", "1", "--calm", "0", "--nodes", "1"];
  const alone = await campaign(...few);
  const shared = await campaign(...few, "--jobs", "2");
  assert.equal(alone.status, 0);
  assert.equal(shared.status, 0);
  assert.equal(shared.result.runs, 3);
  const untimed = { wallSeconds: 0, cpuSeconds: {} };
  assert.deepEqual({ ...shared.result, ...untimed }, { ...alone.result, ...untimed });
  assert.deepEqual(Object.keys(shared.result.cpuSeconds), ["models"]);
});

test("what one of them finds is told, saved and counted", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-shares-"));
  try {
    const few = ["--seeds", "2", "--seconds", "1", "--calm", "0", "--nodes", "3", "--shrink", "0", "--out", folder];
    const { status, out, result } = await campaign(...few, "--plant", "sync-does-nothing", "--jobs", "2");
    assert.equal(status, 1);
    assert.equal(result.violations, 2);
    for (const seed of [1, 2]) assert.match(out, new RegExp(`seed ${seed}: (?:A2|C2): `, "u"));
    assert.equal(readdirSync(folder).filter((name) => name.startsWith("repro-")).length, 2);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
