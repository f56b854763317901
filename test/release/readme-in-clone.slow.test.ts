import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { PrintedLines } from "../examples/chat-servers.ts";
import { ROOT, succeeds } from "./installed.ts";
import { failsAsShown, FIRST_SCREEN, README, stepsOf } from "./readme.ts";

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

test("the first screen of the README works in a clone, in the order in which it is read", async (t) => {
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

  const printed: string[] = [];
  for (const step of stepsOf(FIRST_SCREEN.replaceAll("7401", `${ports[0]}`))) {
    assert.ok(!("call" in step), "the first screen has only whole programs");
    if ("file" in step) writeFileSync(join(folder, step.file), step.text);
    else if (step.command.startsWith("npm ci && npm start")) await start(step.command.replace("npm ci && ", ""));
    else if (step.command !== "npm test") printed.push(await succeeds(folder, "sh", "-c", step.command));
  }
  assert.deepEqual(printed, ["1\n"]);
});

test("the simulation of the README's web service fails as the README shows", async (t) => {
  const folder = createBuiltClone();
  t.after(() => rmSync(folder, { recursive: true }));
  for (const step of stepsOf(README)) {
    if ("file" in step) writeFileSync(join(folder, step.file), step.text);
  }
  await failsAsShown(folder, "node --test shop.test.mjs");
});
