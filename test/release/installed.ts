import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Ended, finished } from "../quorate/command.ts";

export const ROOT: string = fileURLToPath(new URL("../..", import.meta.url));
export const NPM_FLAGS: readonly string[] = ["--prefer-offline", "--no-audit", "--no-fund"];

/** Runs a program in a folder, without the options that the tests themselves run with. */
export async function runIn(folder: string, command: string, ...args: readonly string[]): Promise<Ended> {
  const certificates = command === "npm" ? process.env["REGISTRY_CA_CERTS"] : undefined;
  const env = { NODE_EXTRA_CA_CERTS: certificates, ...process.env, NODE_OPTIONS: "" };
  return finished(spawn(command, args, { cwd: folder, env }));
}

/** Returns what the program has printed. */
export async function succeeds(folder: string, command: string, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runIn(folder, command, ...args);
  assert.equal(code, 0, `${command} ${args.join(" ")}\n${stdout}${stderr}`);
  return stdout;
}

/**
 * Packs the build that the test runner has made, and installs it, with `more` packages, into a new folder.
 * Returns that folder.
 */
export async function installRelease(...more: readonly string[]): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-installed-"));
  await succeeds(ROOT, "npm", "pack", "--silent", "--pack-destination", folder);
  const [tarball] = readdirSync(folder);
  writeFileSync(join(folder, "package.json"), "{}");
  await succeeds(folder, "npm", "install", ...NPM_FLAGS, `./${tarball}`, ...more);
  return folder;
}
