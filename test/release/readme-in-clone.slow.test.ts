import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, freePorts } from "quorate";
import { PrintedLines } from "../examples/chat-servers.ts";
import { until } from "../server/embedded-cluster.ts";
import { ROOT, runIn, succeeds } from "./installed.ts";
import { failsAsShown, FIRST_SCREEN, LEASE_OUTPUT, README, skipWithoutCurl, stepsOf } from "./readme.ts";

/** Returns a folder that is like a clone after `npm ci`. It has the test runner's build, and does not build again. */
function createBuiltClone(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-clone-"));
  const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  manifest.scripts.dist = "true";
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
  for (const name of [".npmrc", "bin", "dist"]) cpSync(join(ROOT, name), join(folder, name), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  return folder;
}

test("the README works in a clone, in the order in which it is read", async (t) => {
  const folder = createBuiltClone();
  const ports = await freePorts(3);
  let stop = async (): Promise<unknown> => null;
  t.after(() => stop().then(() => rmSync(folder, { recursive: true })));
  const start = async (command: string): Promise<void> => {
    const child = spawn("sh", ["-c", `${command} --ports ${ports.join()}`], {
      cwd: folder,
      env: { ...process.env, NODE_OPTIONS: "" },
      stdio: ["ignore", "pipe", "inherit"],
      detached: true,
    });
    const closed = once(child, "close");
    stop = () => {
      // Like Ctrl-C, this reaches the whole process group.
      if (child.exitCode === null) process.kill(-child.pid!, "SIGINT");
      return closed;
    };
    await new PrintedLines(child).find("Ctrl-C");
  };

  const local = (text: string): string => text.replaceAll(/\b740([123])\b/gu, (_, node) => `${ports[node - 1]}`);
  const printed: string[] = [];
  for (const step of stepsOf(local(FIRST_SCREEN))) {
    assert.ok("file" in step || "command" in step, "the first screen has only whole programs");
    if ("file" in step) writeFileSync(join(folder, step.file), step.text);
    else if (step.command.startsWith("npm ci && npm start")) await start(step.command.replace("npm ci && ", ""));
    else if (step.command !== "npm test") printed.push(await succeeds(folder, "sh", "-c", step.command));
  }
  assert.deepEqual(printed, ["sold 6\n"]);

  await t.test("its client sells once more, and is then refused", async () => {
    assert.equal(await succeeds(folder, process.execPath, "client.mjs"), "sold 2\n");
    const { code, stderr } = await runIn(folder, process.execPath, "client.mjs");
    assert.equal(code, 1);
    assert.match(stderr, /^QuorateError: only 2 tickets are left.*SOLD_OUT/msu);
  });

  const steps = stepsOf(local(README));
  await t.test("its program writes under a lock", async () => {
    for (const step of steps) if ("file" in step) writeFileSync(join(folder, step.file), step.text);
    assert.equal(await succeeds(folder, process.execPath, "lock.mjs"), "written: true\n");
  });

  await t.test(
    "curl waits for that lock, gets a higher fencing token, and releases it",
    { skip: skipWithoutCurl },
    async () => {
      const [script] = steps.flatMap((step) => ("script" in step ? [step.script] : []));
      await using q = connect(`127.0.0.1:${ports[0]}`);
      const held = await q.lock.acquire("report");
      const running = succeeds(folder, "bash", "-ec", script!);
      await until("curl waits", async () => (await q.lock.describe("report")).waiters.length === 1);
      await held.release();
      const output = await running;
      assert.match(output, LEASE_OUTPUT);
      assert.ok(Number.parseInt(output) > held.token);
      assert.notEqual(await q.lock.tryAcquire("report"), null);
    },
  );
});

test("the simulation of the README's web service fails as the README shows", async (t) => {
  const folder = createBuiltClone();
  t.after(() => rmSync(folder, { recursive: true }));
  for (const step of stepsOf(README)) {
    if ("file" in step) writeFileSync(join(folder, step.file), step.text);
  }
  await failsAsShown(folder, "node --test shop.test.mjs");
});
