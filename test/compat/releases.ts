/** Builds earlier releases from the git history. Each is built once per machine. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type * as Library from "quorate";
import { GO_SETTINGS } from "../go-settings.ts";

export const ROOT: string = fileURLToPath(new URL("../..", import.meta.url));

/** The first two both call themselves 0.1.0, so commits name the releases. */
export const FIRST_RELEASE = "2783112";
export const SECOND_RELEASE = "6162fca6";
export const THIRD_RELEASE = "db6003e8";
export const FOURTH_RELEASE = "de18ddc5";
export const FIFTH_RELEASE = "76aa5958";
export const SIXTH_RELEASE = "0c18ab4f";
export const SEVENTH_RELEASE = "0c4bb7a6";
export const EIGHTH_RELEASE = "f177962b";
export const NINTH_RELEASE = "5daff65a";
export const TENTH_RELEASE = "c4e894bb";
export const RELEASES: readonly Commit[] = [
  FIRST_RELEASE,
  SECOND_RELEASE,
  THIRD_RELEASE,
  FOURTH_RELEASE,
  FIFTH_RELEASE,
  SIXTH_RELEASE,
  SEVENTH_RELEASE,
  EIGHTH_RELEASE,
  NINTH_RELEASE,
  TENTH_RELEASE,
];

/** Its nodes, clients, commands and manual must work with this checkout. Of the others, only the data must. */
export const LAST_RELEASE: Commit = RELEASES.at(-1)!;

/** How each release is built after `npm ci`, and where its package is then. */
const BUILDS = {
  [FIRST_RELEASE]: { script: "build", package: "packages/quorate" },
  [SECOND_RELEASE]: { script: "dist", package: "." },
  [THIRD_RELEASE]: { script: "dist", package: "." },
  [FOURTH_RELEASE]: { script: "dist", package: "." },
  [FIFTH_RELEASE]: { script: "dist", package: "." },
  [SIXTH_RELEASE]: { script: "dist", package: "." },
  [SEVENTH_RELEASE]: { script: "dist", package: "." },
  [EIGHTH_RELEASE]: { script: "dist", package: "." },
  [NINTH_RELEASE]: { script: "dist", package: "." },
  [TENTH_RELEASE]: { script: "dist", package: "." },
};

export type Commit = keyof typeof BUILDS;

export function isSince(first: Commit, commit: Commit): boolean {
  return RELEASES.indexOf(commit) >= RELEASES.indexOf(first);
}

/** A release, or the code of this checkout. */
export interface Release {
  readonly name: string;
  /** The version in its package.json. */
  readonly version: string;
  /** Its `quorate` command. */
  readonly bin: string;
  /** A copy of `machines.mjs` that imports this release. */
  readonly machines: string;
  library(): Promise<typeof Library>;
}

const MACHINES = join(ROOT, "test/compat/machines.mjs");

function versionOf(folder: string): string {
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8")).version;
}

export const PRESENT: Release = {
  name: "this checkout",
  version: versionOf(ROOT),
  bin: join(ROOT, "bin/quorate.js"),
  machines: MACHINES,
  library: () => import("quorate"),
};

/** The value for the option `skip` of a test that needs a release. A shallow clone lacks the commit. */
export function withoutHistory(commit: string): string | false {
  const { status } = spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT });
  return status !== 0 && `the git history lacks ${commit}; run: git fetch --unshallow`;
}

/** Returns the folder of a built release. */
export function buildRelease(commit: Commit): string {
  const cache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "quorate-releases");
  const folder = join(cache, commit);
  if (existsSync(folder)) return folder;
  mkdirSync(cache, { recursive: true });
  const unfinished = mkdtempSync(`${folder}-`);
  try {
    execFileSync("git", ["archive", "--output", join(unfinished, "source.tar"), commit], { cwd: ROOT });
    execFileSync("tar", ["-xf", "source.tar"], { cwd: unfinished });
    if (commit === LAST_RELEASE) reduceToBuild(unfinished);
    npm(unfinished, "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund");
    npm(unfinished, "run", BUILDS[commit].script);
    // Another process may have built the same release meanwhile.
    if (!existsSync(folder)) renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}

const BUILD_TOOL = /^(?:@types\/.*|esbuild|oxc-parser|rolldown.*|tsx|typescript|uplot)$/u;

/**
 * Removes the libraries of the tests, and the check of the types, from the manifest in `folder`. They would take most of
 * the time, which each CI run pays, and they do not change the output.
 */
function reduceToBuild(folder: string): void {
  const file = join(folder, "package.json");
  const manifest = JSON.parse(readFileSync(file, "utf8"));
  const tools = Object.entries(manifest.devDependencies).filter(([name]) => BUILD_TOOL.test(name));
  manifest.devDependencies = Object.fromEntries(tools);
  manifest.scripts.dist = manifest.scripts.dist.replace("tsc -b", "tsc -b --noCheck");
  writeFileSync(file, JSON.stringify(manifest));
}

function npm(cwd: string, ...args: readonly string[]): void {
  const env = {
    NODE_EXTRA_CA_CERTS: process.env["REGISTRY_CA_CERTS"],
    ...GO_SETTINGS,
    ...process.env,
    NODE_OPTIONS: "",
  };
  const { status, stdout, stderr } = spawnSync("npm", args, { cwd, env, encoding: "utf8" });
  assert.equal(status, 0, `npm ${args.join(" ")}\n${stdout}${stderr}`);
}

/** Makes the empty folder `project` a project that depends on a release. */
export function useRelease(commit: Commit, project: string): Release {
  const folder = join(buildRelease(commit), BUILDS[commit].package);
  mkdirSync(join(project, "node_modules"), { recursive: true });
  symlinkSync(folder, join(project, "node_modules/quorate"));
  const machines = join(project, "machines.mjs");
  const entry = pathToFileURL(join(folder, "dist/index.js")).href;
  // While it logs to a pipe, a node of the third release cannot import its package through a symbolic link.
  writeFileSync(machines, readFileSync(MACHINES, "utf8").replace('"quorate"', JSON.stringify(entry)));
  return {
    name: commit,
    version: versionOf(folder),
    bin: join(folder, "bin/quorate.js"),
    machines,
    library: () => import(entry),
  };
}

export interface Room {
  readonly count: number;
  readonly note: unknown;
  readonly dueMs: number;
  readonly fired: number;
}

export type RoomCommand = { readonly note?: unknown; readonly fireInMs?: number };

/** The exports of `machines.mjs`. */
export interface Machines {
  readonly account: Library.ReducerMachineDefinition<
    { readonly balance: number; readonly note: unknown },
    { readonly add?: number; readonly note?: unknown },
    number
  >;
  readonly rooms: Library.KeyedMachineDefinition<Room, RoomCommand, number>;
  /** Both have the commands `deposit` and `pay`, and the query `state`. */
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly wallet: any;
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly wallets: any;
}

export function loadMachines(release: Release): Promise<Machines> {
  return import(pathToFileURL(release.machines).href);
}
