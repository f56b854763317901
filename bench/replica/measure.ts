/** Measures what one command costs a replica, without disk and network. Each checkout has a process, and they take turns. */
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import { nameCheckouts } from "../checkout.ts";
import { Child } from "../child.ts";
import { median } from "../median.ts";
import { Probes } from "../probes.ts";
import { peakResidentMiB } from "../resident-memory.ts";
import { rounded } from "../rounded.ts";
import { spreadPercentOf } from "../spread.ts";
import { sum } from "../sum.ts";

export interface ReplicaOptions {
  readonly folder: string;
  /** Names of machines; all if empty. */
  readonly only: readonly string[];
  readonly against: readonly string[];
  readonly entries: number;
  /** Only for the machine `large`. */
  readonly commandBytes: number;
  /** The commands of a batch. */
  readonly callers: number | undefined;
  readonly turns: number;
  readonly profile: string | undefined;
}

interface Replies {
  /** The CPU time of the main thread, and by how many bytes the heap grew in each batch. */
  apply: { readonly micros: number; readonly heapGrowths: readonly number[] };
  /** The function calls of one batch. */
  countCalls: number;
}

const MACHINES: readonly string[] = ["counts", "records", "bank-keys", "bank", "large"];
const BATCHES_PER_TURN = 4;
const WARM_UP_BATCHES_PER_TURN = 2;
/** Counting slows a process too much for a large state. */
const COUNTED_ENTRIES_MAX = 10_000;

export async function measureReplica(options: ReplicaOptions): Promise<object> {
  const unknown = options.only.find((name) => !MACHINES.includes(name));
  if (unknown !== undefined) throw new Error(`--only ${unknown}: the machines are ${MACHINES.join(", ")}`);
  const folder = mkdtempSync(join(resolve(options.folder), "quorate-test-replica-"));
  try {
    const programs = new Map<string, string>();
    for (const [side, checkout] of nameCheckouts(options.against))
      programs.set(side, await bundle(checkout, join(folder, `${side}.mjs`)));
    const results = [];
    for (const machine of options.only.length === 0 ? MACHINES : options.only)
      results.push(await measureMachine(machine, programs, options));
    return { rows: results.flatMap(({ rows }) => rows), ratios: results.flatMap(({ ratios }) => ratios) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Bundles `replica.mjs` with the source of `checkout`, because the built package does not export the format of batches. */
async function bundle(checkout: string, outfile: string): Promise<string> {
  const ofCheckout: Plugin = {
    name: "checkout",
    setup(bundler) {
      const find = (name: string): ReturnType<typeof bundler.resolve> =>
        bundler.resolve(name, { kind: "import-statement", resolveDir: checkout });
      bundler.onResolve({ filter: /^\.\/quorate\.mjs$/ }, () => find("@quorate/machine"));
      bundler.onResolve({ filter: /^@quorate\// }, ({ path, importer }) =>
        importer.endsWith(".mjs") ? find(path) : null,
      );
      const cborX = createRequire(join(checkout, "package.json")).resolve("cbor-x");
      bundler.onResolve({ filter: /^cbor-x$/ }, () => ({ path: cborX, external: true }));
    },
  };
  await build({
    entryPoints: [fileURLToPath(new URL("replica.mjs", import.meta.url))],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    conditions: ["quorate-source"],
    tsconfig: join(checkout, "tsconfig.base.json"),
    plugins: [ofCheckout],
  });
  return outfile;
}

async function measureMachine(
  machine: string,
  programs: ReadonlyMap<string, string>,
  { commandBytes, turns, profile, ...options }: ReplicaOptions,
): Promise<{ rows: object[]; ratios: object[] }> {
  const entries = machine === "large" ? 1 : options.entries;
  const callers = options.callers ?? (machine === "large" ? 16 : 256);
  using probes = new Probes(profile);
  await using stack = new AsyncDisposableStack();
  const start = (side: string, changes: object): Child<Replies> => {
    const settings = { machine, entries, callers, commandBytes, ...changes };
    const child = new Child<Replies>(`the replica of ${side}`, [process.execPath, programs.get(side)!], settings);
    return stack.adopt(child, () => child.kill());
  };
  const sides = [...programs.keys()].map((side) => ({ side, child: start(side, {}), taken: [] as Replies["apply"][] }));
  await Promise.all(sides.map(({ child }) => child.ask("apply", { batches: turns * WARM_UP_BATCHES_PER_TURN })));
  for (const { child } of sides) await probes.begin(child.pid);
  for (let turn = 0; turn < turns; turn++)
    for (const { child, taken } of turn % 2 === 0 ? sides : sides.toReversed())
      taken.push(await child.ask("apply", { batches: BATCHES_PER_TURN }));

  const microsOf = (taken: readonly Replies["apply"][]): number => sum(taken.map(({ micros }) => micros));
  const rows: object[] = [];
  for (const { side, child, taken } of sides) {
    const peakMiB = peakResidentMiB(child.pid);
    const fullCollections = await probes.end(child.pid, `replica ${machine} ${side}`);
    const counter = start(side, { countsCalls: true, entries: Math.min(entries, COUNTED_ENTRIES_MAX) });
    await counter.ask("apply", { batches: BATCHES_PER_TURN });
    // The heap shrinks during a batch with a garbage collection.
    const growths = taken.flatMap(({ heapGrowths }) => heapGrowths).filter((bytes) => bytes > 0);
    rows.push({
      machine,
      side,
      micros: rounded(microsOf(taken) / (turns * BATCHES_PER_TURN * callers)),
      heapBytes: Math.round(median(growths) / callers),
      functionCalls: Math.round((await counter.ask("countCalls")) / callers),
      fullCollections,
      peakMiB,
    });
  }
  const own = sides[0]!.taken;
  const ratios = sides.slice(1).map(({ side, taken }) => ({
    machine,
    sides: `Quorate / ${side}`,
    cpu: rounded(microsOf(own) / microsOf(taken)),
    cpuSpreadPercent: spreadPercentOf(own.map(({ micros }, turn) => micros / taken[turn]!.micros)),
  }));
  return { rows, ratios };
}
