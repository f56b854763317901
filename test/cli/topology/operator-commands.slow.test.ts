import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePorts } from "quorate";
import { releaseTest, sampleRows } from "../../abridged.ts";
import { BIN, type Ended, quorate } from "../../quorate/command.ts";

// The tests share one cluster, and run in order. Nodes 1 to 3 are in east, node 4 is in west, and all four vote.
const MACHINES = fileURLToPath(new URL("../drill-machines.mjs", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "quorate-operator-"));
const addresses = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
const nodes = new Map<number, ChildProcess>();

async function start(id: number, site: string): Promise<void> {
  const peers = addresses.map((address, index) => `${index + 1}=${address}`);
  const own = ["--id", String(id), "--data", join(folder, String(id)), "--peers", peers.join(","), "--site", site];
  const args = [BIN, "serve", "--cluster", "test", "--groups", "1", "--machine", MACHINES, ...own];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "ignore"] });
  nodes.set(id, child);
  await once(child.stdout, "data");
}

async function kill(id: number): Promise<void> {
  const child = nodes.get(id)!;
  nodes.delete(id);
  child.kill("SIGKILL");
  await once(child, "exit");
}

function run(line: string, timeout: string = "60s"): Promise<Ended> {
  return quorate([...line.split(" "), "--endpoints", addresses.slice(0, 3).join(","), "--timeout", timeout]);
}

async function expect(line: string, code: number, output: RegExp): Promise<void> {
  const ended = await run(line);
  assert.equal(ended.code, code, `${line}: ${ended.stdout}${ended.stderr}`);
  assert.match(ended.stdout + ended.stderr, output, line);
}

before(async () => {
  await Promise.all([1, 2, 3, 4].map((id) => start(id, id < 4 ? "east" : "west")));
  await expect("room call rooms a null", 0, /1/);
});

after(async () => {
  await Promise.all([...nodes.keys()].map(kill));
  rmSync(folder, { recursive: true, force: true });
});

test("a command after which fewer failures would be survived is refused, and changes nothing", async () => {
  const line = "site set --primary west --standby east --mode performance";
  await expect(line, 2, /nothing was changed.*from 3 voters to 1.*--allow-fewer/);
  await expect("group show 1", 0, /(^\d +voter.*\n){4}/m);
  await expect("node add 4", 0, /nothing was changed/);
  await expect("member add 4 --json", 0, /"isChanged":false/);
});

test("site set says that it does not wait, and a transfer against its settings warns", async () => {
  await expect("site set --leaders east --json", 0, /does not wait.*quorate site status/);
  await expect("site set --leaders east", 0, /nothing was changed/);
  assert.match(
    (await run("member transfer 4", "5s")).stderr,
    /may soon choose another leader.*site of leaders \(east\)/,
  );
  await expect("site set --leaders *", 0, /any site/);
});

releaseTest("commands that would leave a standby with fewer voters or copies are refused", async () => {
  await expect("site set --primary east --standby west --mode performance", 0, /does not wait.*standby is ready/);
  while (!(await run("site status --json")).stdout.includes('"isReady":true')) await pause(500);
  for (const [line, fewer] of [
    ["site switchover west", "from 3 voters to 1"],
    ["site set --no-standby", "from 4 copies to 3"],
    ["node remove 4", "from 4 copies to 3"],
    ["member remove 4", "lose a standby replica"],
  ])
    await expect(line!, 2, new RegExp(`nothing was changed.*${fewer}.*--allow-fewer`));
  await expect("node remove 1 --allow-fewer", 2, /would lose a replica/);
});

releaseTest("the removal of a dead member names the replicas that it still has", async () => {
  await kill(4);
  await expect("member remove 4 --allow-fewer", 0, /replicas of 1 other groups.*quorate node remove 4/);
});

test("without a quorum, each change ends at its --timeout, and fails", async () => {
  for (const id of [2, 3]) nodes.get(id)!.kill("SIGSTOP");
  const changes = [
    ...["add 2", "remove 2 --allow-fewer", "transfer 2", "wait 1"].map((rest) => `member ${rest}`),
    ...["add 2", "drain 2", "remove 2"].map((rest) => `node ${rest}`),
    ...["set --mode protection", "switchover west"].map((rest) => `site ${rest}`),
    ...["split", "merge"].map((rest) => `range ${rest} --machine rooms`),
    "group add",
    "group merge",
    "group recreate",
  ];
  // An abridged run has one command each of `member`, `node`, `site` and `group`.
  for (const line of sampleRows(changes, 4)) {
    const { code, stdout, stderr } = await run(line, "500ms");
    assert.deepEqual([code, stdout], [1, ""], `${line}: ${stderr}`);
    assert.match(stderr, /\((DEADLINE|NO_LEADER|NO_REPLICA)\)/, line);
  }
});
