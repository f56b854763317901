/**
 * `npm run sim:reach -- --seed 1 --seeds 1000` runs a campaign, and lists the functions that it never ran. It takes the
 * options of `npm run sim`.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join, relative } from "node:path";
import { build } from "esbuild";
import { ROOT } from "../runner/find.ts";
import { instrument, type SourceFunction } from "./instrument.ts";

const PACKAGES = ["paxos", "log", "client", "net", "base", "machine", "keyed", "lock", "kv", "cluster"];
/** Code for real disks and sockets, and what no node or client runs: test suites, the synod and a planted bug. */
const OUTSIDE_SIMULATOR = /^(?:(?:node|suite|synod)[/\\]|browser-socket\.ts$|disk[/\\]lying-disk\.ts$)/u;

const functions: (SourceFunction & { readonly file: string })[] = [];
const instrumented = new Map<string, string>();
for (const folder of PACKAGES.map((name) => join(ROOT, "packages", name, "src"))) {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" }).sort();
  for (const name of names.filter((each) => each.endsWith(".ts") && !OUTSIDE_SIMULATOR.test(each))) {
    const path = join(folder, name);
    const { code, functions: own } = instrument(path, readFileSync(path, "utf8"), functions.length);
    instrumented.set(path, code);
    functions.push(...own.map((each) => ({ ...each, file: relative(ROOT, path) })));
  }
}

const folder = mkdtempSync(join(ROOT, ".tests-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const program = join(folder, "sim.mjs");
// Each job writes what it ran before it reports its result, because its parent then kills it.
const banner = `import { writeFileSync as saveRan } from "node:fs";
globalThis.ran = new Uint8Array(${functions.length});
{
  const save = () => saveRan(${JSON.stringify(join(folder, "ran-"))} + process.pid, globalThis.ran);
  const send = process.send?.bind(process);
  if (send === undefined) process.on("exit", save);
  else process.send = (message) => (save(), send(message));
}`;
await build({
  entryPoints: [join(ROOT, "sim/src/campaign/cli.ts")],
  outfile: program,
  bundle: true,
  format: "esm",
  platform: "node",
  target: "node26",
  conditions: ["quorate-source"],
  tsconfig: join(ROOT, "tsconfig.base.json"),
  external: ["fast-check"],
  banner: { js: banner },
  plugins: [
    {
      name: "instrument",
      setup: (bundler) =>
        bundler.onLoad({ filter: /\.ts$/ }, ({ path }) =>
          instrumented.has(path) ? { contents: instrumented.get(path)!, loader: "ts" } : undefined,
        ),
    },
  ],
});

const flags = ["--single-threaded-gc", "--min-semi-space-size=32"];
const { status } = spawnSync(process.execPath, [...flags, program, "--json", ...process.argv.slice(2)], {
  stdio: "inherit",
});
if (status === 2) process.exit(2);
if (status !== 0) process.exitCode = 1;

const records = readdirSync(folder).flatMap((name) =>
  name.startsWith("ran-") ? [readFileSync(join(folder, name))] : [],
);
const missed = functions.filter((_, index) => records.every((ran) => ran[index] === 0));
for (const file of new Set(missed.map((each) => each.file))) {
  const own = missed.filter((each) => each.file === file);
  console.log(`${file}: ${own.map(({ name, line }) => `${name}:${line}`).join(" ")}`);
}
for (const name of [...PACKAGES, ""]) {
  const count = (list: typeof functions): number =>
    list.filter(({ file }) => file.startsWith(join("packages", name, "/"))).length;
  const ranCount = count(functions) - count(missed);
  console.log(
    `${name || "all"}: ${ranCount} of ${count(functions)} functions ran (${((100 * ranCount) / count(functions)).toFixed(1)} %)`,
  );
}
