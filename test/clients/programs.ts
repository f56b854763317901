/** Where the clients for Go and Python are, and how tests run the tools of these languages. */
import assert from "node:assert/strict";
import { spawn, type SpawnOptions, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { finished } from "../quorate/command.ts";

export const CLIENTS: string = fileURLToPath(new URL("../../clients/", import.meta.url));
export const GO_DRIVER: string = fileURLToPath(new URL("./go/", import.meta.url));
export const PYTHON_DRIVER: string = fileURLToPath(new URL("./python/", import.meta.url));

export const LANGUAGES = ["go", "python"] as const;
export type Language = (typeof LANGUAGES)[number];

/** Neither language downloads anything, or writes into the checkout. */
export const OFFLINE: NodeJS.ProcessEnv = {
  ...process.env,
  GOPROXY: "off",
  GOFLAGS: "-buildvcs=false",
  PIP_NO_INDEX: "1",
  PYTHONDONTWRITEBYTECODE: "1",
};
export const WITH_PYTHON_CLIENT: NodeJS.ProcessEnv = { ...OFFLINE, PYTHONPATH: `${CLIENTS}python` };

/** Returns the option `skip` of a test that needs these programs. */
export function skipWithout(...programs: readonly string[]): string | false {
  const missing = programs.filter((name) => spawnSync("sh", ["-c", 'command -v "$0"', name]).status !== 0);
  return missing.length > 0 && `needs ${missing.join(", ")}`;
}

/** Runs a program that must succeed, and returns its output. */
export async function run([program, ...args]: readonly string[], options: SpawnOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await finished(spawn(program!, args, { env: OFFLINE, ...options }));
  assert.equal(code, 0, `${program} ${args.join(" ")}\n${stdout}${stderr}`);
  return stdout;
}
