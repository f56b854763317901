import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { createNode, freePorts } from "quorate";
import { BIN, quorate } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + limitMs(60_000); !(await condition()); await delay(1_000))
    assert.ok(performance.now() < endMs, `never true: ${String(condition)}`);
}

test("a server rejoins within its process, an embedded node at its next start, and both delete their old data", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "quorate-rejoin-"));
  const [east, west, third] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`) as [string, string, string];
  const flags = `--cluster shop --id 1 --peers 1=${east},2=${west} --site east --auto-rejoin`.split(" ");
  const server = spawn(process.execPath, [BIN, "serve", "--data", join(root, "east"), ...flags], { stdio: "ignore" });
  const exited = once(server, "exit");
  t.after(async () => {
    server.kill("SIGKILL");
    await exited;
    rmSync(root, { recursive: true });
  });
  const quiet = { onEvent() {}, onWaiting() {}, onFailed() {} };
  const options = { ...quiet, cluster: "shop", id: 2, peers: { 1: east, 2: west }, site: "west", autoRejoin: true };
  const startWest = () => createNode({ ...options, data: join(root, "west") });
  const site = (line: string, endpoint: string) =>
    quorate(["site", ...line.split(" "), "--json", "--endpoints", endpoint]);
  const hasReturned = (name: string): boolean =>
    existsSync(join(root, name, "superseded")) && readdirSync(join(root, name, "superseded")).length === 0;
  const patient = { timeoutMs: limitMs(60_000) };
  await using _arbiter = await createNode({
    ...quiet,
    cluster: "arbiter",
    id: 1,
    peers: { 1: third },
    data: join(root, "arbiter"),
  });
  {
    await using node = await startWest();
    const setUp = `set --primary east --standby west --mode protection --arbiter ${third} --failover-after never`;
    await until(async () => (await site(setUp, west)).code === 0);
    await until(async () => (await site("status", west)).stdout.includes('"isReady":true'));
    await node.kv.put("kept", "yes", patient);
    writeFileSync(join(root, "east", "notes"), "");
    node.cutOff(true);
    await until(async () => (await site("failover west", west)).code === 0);
    node.cutOff(false);
    await until(() => hasReturned("east"));
    assert.ok(existsSync(join(root, "east", "notes")), "the files of users stay in place");
  }
  await until(async () => (await site("failover east", east)).code === 0);
  {
    // It may serve for a moment before it hears of the failover.
    await using node = await startWest();
    await until(
      async () => existsSync(join(root, "west", "superseded")) || (await node.ready()).reason === "SUPERSEDED",
    );
  }
  await using node = await startWest();
  await until(() => hasReturned("west"));
  assert.equal((await node.kv.get("kept", patient))?.text, "yes");
});
