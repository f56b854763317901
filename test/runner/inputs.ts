/**
 * Finds what the result of a test file depends on, and sums that up in a digest.
 *
 * | if a module in the file's bundle | its inputs include |
 * | --- | --- |
 * | exists | that module, the environment variables that it reads, the runner, Node and the installed libraries |
 * | imports `quorate` | the build |
 * | starts a process, or uses `import.meta` | the build, and all files of the checkout but pages and test files |
 * | is not part of the product, and has `new URL(path, import.meta.url)` | all files at or below that path |
 *
 * So a test must find the pages and test files that it reads through `import.meta.url` or `ROOT`, and not through the working
 * directory. A test that reads outside of the checkout has no digest.
 */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { globSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { type Imports, listImports } from "./bundle.ts";

const RUNNER = /^(?:test\/run\.ts|test\/runner\/[\w-]+\.ts|test\/v8-flags\.ts|package\.json|tsconfig\.base\.json)$/u;
const PRODUCT = /^(?:packages|sim)\//u;
const PAGE_OR_TEST = /\.(?:md|test\.ts)$/u;
const GENERAL_VARIABLE = /^(?:QUORATE_|NODE_|LC_|(?:PATH|LANG|TZ)$)/u;
const VARIABLE = /\bprocess\.env(?:\.|\[")(\w+)/gu;
/** Any use of `import.meta`, with the constant start of the path if it has the usual form. */
const LOCATION = /(?:new URL\(\s*(?:"([^"]*)"|`([^`$]*\/)[^`]*`),\s*)?import\.meta\b/gu;

export interface Inputs {
  /** Paths from the root. */
  readonly files: ReadonlySet<string>;
  readonly variables: ReadonlySet<string>;
}

/** What one module reaches besides the modules that are bundled with it. */
interface Reach {
  readonly variables: readonly string[];
  readonly usesBuild: boolean;
  readonly usesCode: boolean;
  /** Files and folders, from the root, which is `""`. */
  readonly paths: readonly string[];
}

function findReach(root: string, module: string, { libraries }: Imports): Reach {
  const source = readFileSync(join(root, module), "utf8");
  const locations = [...source.matchAll(LOCATION)].map(([, path, start]) => path ?? start);
  const usesCode = locations.length > 0 || libraries.includes("node:child_process");
  const fromRoot = (path: string | undefined): string =>
    path === undefined ? "" : relative(root, resolve(root, dirname(module), path));
  return {
    variables: [...source.matchAll(VARIABLE)].map(([, name]) => name!),
    usesBuild: usesCode || libraries.some((name) => /^quorate\b/u.test(name)),
    usesCode,
    paths: PRODUCT.test(module) ? [] : locations.map(fromRoot),
  };
}

/** Returns the files that git does not ignore; null without git. */
function listCheckout(root: string): string[] | null {
  const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  const { status, stdout } = spawnSync("git", args, { cwd: root, encoding: "utf8", maxBuffer: Infinity });
  return status === 0 ? stdout.split("\0").slice(0, -1) : null;
}

function isWithin(path: string, file: string): boolean {
  return path === "" || file === path || file.startsWith(`${path}/`);
}

/** Returns the inputs of those `testFiles` whose inputs are known. */
export async function findInputs(root: string, testFiles: readonly string[]): Promise<Map<string, Inputs>> {
  const found = new Map<string, Inputs>();
  const checkout = listCheckout(root);
  if (checkout === null) return found;
  const graph = await listImports(root, testFiles);
  const reaches = new Map([...graph].map(([module, imports]) => [module, findReach(root, module, imports)]));
  const common = [...checkout.filter((file) => RUNNER.test(file)), "node_modules/.package-lock.json"];
  const build = globSync(["dist/**", "bin/*"], { cwd: root }).sort();
  const code = checkout.filter((file) => !PAGE_OR_TEST.test(file));
  for (const testFile of testFiles) {
    const modules = new Set([relative(root, testFile)]);
    for (const module of modules) for (const imported of graph.get(module)!.modules) modules.add(imported);
    const reached = [...modules].map((module) => reaches.get(module)!);
    const paths = reached.flatMap((reach) => reach.paths);
    if (paths.some((path) => path.startsWith(".."))) continue;
    const files = new Set([
      ...common,
      ...modules,
      ...(reached.some((reach) => reach.usesBuild) ? build : []),
      ...(reached.some((reach) => reach.usesCode) ? code : []),
      ...paths.flatMap((path) => checkout.filter((file) => isWithin(path, file))),
    ]);
    found.set(testFile, { files, variables: new Set(reached.flatMap((reach) => reach.variables)) });
  }
  return found;
}

/** Returns a digest for each test file, of its inputs as they are now. */
export function digestInputs(
  root: string,
  inputs: ReadonlyMap<string, Inputs>,
  environment: NodeJS.ProcessEnv,
): Map<string, string> {
  const lines = new Map<string, string>();
  const describe = (file: string): string => {
    const path = join(root, file);
    const isFile = statSync(path, { throwIfNoEntry: false })?.isFile() === true;
    return `${file} ${isFile ? hash("sha256", readFileSync(path)) : "is no file"}`;
  };
  const settings = Object.entries(environment).sort(([one], [other]) => one.localeCompare(other));
  return new Map(
    [...inputs].map(([testFile, { files, variables }]) => {
      const used = settings.filter(([name]) => GENERAL_VARIABLE.test(name) || variables.has(name));
      const contents = [...files].map((file) => lines.getOrInsertComputed(file, describe));
      return [testFile, hash("sha256", [JSON.stringify([process.versions, used]), ...contents].join("\n"))];
    }),
  );
}
