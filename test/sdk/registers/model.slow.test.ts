import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { patched, ROOT } from "../../../sim/src/campaign/mutants/plant.ts";
import { IS_ABRIDGED, releaseTest } from "../../abridged.ts";
import { runModel } from "../../model/registers/model.ts";
import { assertCoverage, seededRandom } from "../../seeded-random.ts";

const RUNS = Number(process.env["MODEL_RUNS"] ?? (IS_ABRIDGED ? 6 : 40));
const HUNT_RUNS_MAX = 40;

test("registers stay linearizable while their ring changes under faults", async (t) => {
  const total: Record<string, number> = {};
  for (let seed = 1; seed <= RUNS; seed++) {
    const seen = await runModel(seededRandom(seed)).catch((cause) => assert.fail(`seed ${seed}: ${cause.stack}`));
    for (const [what, count] of Object.entries(seen)) total[what] = (total[what] ?? 0) + count;
  }
  t.diagnostic(JSON.stringify(total));
  assert.ok(total.changes > RUNS && total.failedChanges > RUNS && total.failedCalls < total.calls / 2);
  assertCoverage(total.flawedChanges > 0, "no change has failed only because of a full or broken new store");
});

const BUGS = [
  { what: "step 1 marks no store as joint", file: "change.ts", anchor: "await crew.mark(joint);", replacement: "" },
  {
    what: "a call after step 1 asks only the old ring",
    file: "calls.ts",
    anchor: "ringsOf(layout).map(",
    replacement: "[layout.ring].map(",
  },
  {
    what: "step 2 copies to the old owners",
    file: "change.ts",
    anchor: "(crew, [next])",
    replacement: "(crew, [joint.ring])",
  },
  {
    what: "step 3 begins although stores have failed during the copy",
    file: "change.ts",
    anchor: "this.#requireQuorums(joint, next);\n    const",
    replacement: "const",
  },
  {
    what: "a store serves an old epoch after step 3",
    file: "store.ts",
    anchor: "requireLayout(answer[0], layout, this.name);",
    replacement: "",
  },
  {
    what: "a late delete of step 4 is applied in a later epoch",
    file: "store.ts",
    anchor: "(isNewer, [], operations)",
    replacement: "(isNewer, operations, operations)",
  },
  {
    what: "step 4 deletes a copy that an owner lacks",
    file: "copy.ts",
    anchor: "else strays.push(key);",
    replacement: "strays.push(key);",
  },
];

for (const bug of BUGS)
  releaseTest(`the model notices if ${bug.what}`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-planted-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const outfile = join(folder, "model.mjs");
    const filter = new RegExp(`registers.${bug.file}$`);
    const load = ({ path }) => ({ contents: patched(readFileSync(path, "utf8"), bug), loader: "ts" });
    await build({
      entryPoints: [join(ROOT, "test/model/registers/model.ts")],
      outfile,
      bundle: true,
      format: "esm",
      platform: "node",
      target: "node26",
      conditions: ["quorate-source"],
      plugins: [{ name: "plant", setup: (bundler) => bundler.onLoad({ filter }, load) }],
    });
    const planted = await import(pathToFileURL(outfile).href);
    let seed = 0;
    const hunt = async () => {
      while (seed < HUNT_RUNS_MAX) await planted.runModel(seededRandom(++seed));
      return "no failure";
    };
    const finding = await hunt().catch(String);
    assertCoverage(/not linearizable|two layouts|deleted too early/.test(finding), `${bug.what}: ${finding}`);
    t.diagnostic(`${bug.what}: ended with seed ${seed}`);
  });
