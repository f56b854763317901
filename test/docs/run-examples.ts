import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Ended, finished } from "../quorate/command.ts";
import { V8_FLAGS } from "../v8-flags.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Returns the TypeScript examples of a page in `docs/`, in order. */
export function examplesOf(page: string): string[] {
  const text = readFileSync(join(root, "docs", page), "utf8");
  return [...text.matchAll(/```ts\n([\s\S]*?)```/g)].map((match) => match[1]!);
}

/**
 * Creates a folder in the workspace, where Node finds `quorate`. `await using` removes it at the
 * end of the block.
 */
export function exampleFolder(): AsyncDisposable & { readonly path: string } {
  const path = mkdtempSync(join(root, "example-"));
  return {
    path,
    [Symbol.asyncDispose]: () => Promise.resolve(rmSync(path, { recursive: true, force: true })),
  };
}

/** Lets a program that is written for the nodes of `quorate up` use `endpoints`. */
function withEndpoints(program: string): string {
  return program
    .replaceAll(/(?<![\w.])connect\(\)/gu, "connect(endpoints)")
    .replaceAll(/\["127\.0\.0\.1:7401"[^\]]*\]/gu, "endpoints");
}

/** Starts a program in which `endpoints` stands for the addresses of a cluster, if it is given any. */
export function startExample(folder: string, program: string, endpoints: readonly string[]): ChildProcess {
  const source = endpoints.length === 0 ? program : withEndpoints(program);
  writeFileSync(join(folder, "program.ts"), `const endpoints = ${JSON.stringify(endpoints)};\n${source}`);
  const args = [...V8_FLAGS, ...process.execArgv, "program.ts"];
  return spawn(process.execPath, args, { cwd: folder });
}

/** Runs a program as {@link startExample} does, and waits until it ends. */
export function runExample(folder: string, program: string, endpoints: readonly string[]): Promise<Ended> {
  return finished(startExample(folder, program, endpoints));
}

/** Returns the report of the uncaught `SimulationError` that has ended a program. */
export function reportOf({ code, stdout, stderr }: Ended): string {
  const [, report] = /^SimulationError: (.*?\n) {4}at simulate /msu.exec(stderr) ?? [];
  assert.ok(code === 1 && report !== undefined, `no simulation has failed: ${stdout}${stderr}`);
  return report;
}
