import { execSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import type { Command } from "commander";

import { QuorateError, reasonOf } from "@quorate/base";
import { readTextFile, shellWord } from "@quorate/io";
import { ignoreInGit } from "../shared/git-ignore.ts";
import { packageFile } from "@quorate/server/package-file";
import { parsePath } from "../shared/options.ts";
import { print, printMessage } from "../shared/output.ts";

type Names = Readonly<Record<string, string>>;

interface PackageJson {
  readonly engines?: Names;
  readonly scripts?: Names;
  readonly dependencies?: Names;
  readonly devDependencies?: Names;
}

const SCRIPTS: Names = { dev: "quorate up --app app.ts", start: "tsx main.ts", test: "tsc && tsx --test app.test.ts" };
/** With the data of `quorate up`, and the names that the manual gives to keys and tokens. */
const IGNORED = ["node_modules", ".quorate", "*.key", "*.token", "tokens.json"];
const TOOLS = ["@types/node", "esbuild", "tsx", "typescript"];

/** Adds the command `quorate init`. */
export function addInit(program: Command): void {
  program.command("init").argument("[folder]", "where to write it", parsePath, ".").action(init);
}

async function init(folder: string): Promise<void> {
  const template = packageFile("template");
  const files = readdirSync(template).sort();
  const existing = files.filter((file) => existsSync(join(folder, file)));
  if (existing.length > 0) throw refusal(`${resolve(folder)} has ${existing.join(", ")} already. Name another folder`);
  const manifestFile = join(folder, "package.json");
  const given = existsSync(manifestFile) ? readManifest(manifestFile) : {};
  mkdirSync(folder, { recursive: true });
  const tarball = has(given, "quorate") ? null : packQuorate(folder);
  for (const file of files) writeFileSync(join(folder, file), readFileSync(join(template, file)));
  writeFileSync(manifestFile, `${JSON.stringify(completeManifest(given, tarball), null, 2)}\n`);
  await ignoreInGit(folder, IGNORED);
  for (const line of [
    `Wrote ${[...files, ...(tarball === null ? [] : [tarball])].join(", ")} and package.json. Next:`,
    ...(folder === "." ? [] : [`  cd ${shellWord(folder)}`]),
    "  npm install",
    "  npm run dev    # three nodes, which get app.ts whenever you save it",
    "  npm start      # in another terminal",
    "  npm test",
  ])
    print(line);
}

/** Returns the name of the tarball, which works on other machines, too; null if npm cannot make one. */
function packQuorate(folder: string): string | null {
  try {
    // On Windows, only a shell finds npm. The environment saves quoting the path for it.
    const env = { ...process.env, npm_config_pack_destination: resolve(folder) };
    const options = { cwd: packageFile("."), env, encoding: "utf8", stdio: "pipe" } as const;
    return execSync("npm pack --ignore-scripts --loglevel error", options).trim().split("\n").at(-1)!;
  } catch (error) {
    printMessage(
      `the project links to this installation of Quorate, because npm made no tarball: ${reasonOf(error).trim()}`,
    );
    return null;
  }
}

function has({ dependencies, devDependencies }: PackageJson, name: string): boolean {
  return name in { ...dependencies, ...devDependencies };
}

/** Keeps all that the folder's manifest has, such as the way in which it installs Quorate. */
function completeManifest(given: PackageJson, tarball: string | null): object {
  const { engines, devDependencies: tools } = readManifest(packageFile("package.json"));
  // Another type of modules could break the files that a project has already.
  const isNew = Object.keys(given).every((field) => field === "dependencies");
  // `npm init` writes a test script that only fails.
  const ownScripts = Object.entries(given.scripts ?? {}).filter(([, script]) => !script.includes("no test specified"));
  return {
    ...(isNew ? { private: true, type: "module" } : {}),
    ...given,
    engines: { ...engines, ...given.engines },
    scripts: { ...SCRIPTS, ...Object.fromEntries(ownScripts) },
    dependencies: {
      ...given.dependencies,
      ...(has(given, "quorate") ? {} : { quorate: `file:${tarball ?? packageFile(".")}` }),
    },
    devDependencies: {
      ...Object.fromEntries(TOOLS.filter((name) => !has(given, name)).map((name) => [name, tools![name]])),
      ...given.devDependencies,
    },
  };
}

function readManifest(file: string): PackageJson {
  const text = readTextFile(file);
  try {
    const manifest: unknown = JSON.parse(text);
    if (typeof manifest === "object" && manifest !== null && !Array.isArray(manifest)) return manifest;
    throw new TypeError("it is no object");
  } catch (error) {
    throw refusal(`${file} is invalid: ${reasonOf(error)}`);
  }
}

function refusal(why: string): QuorateError {
  return new QuorateError("BAD_OPTION", `nothing was written: ${why}`, { outcome: "not-applied" });
}
