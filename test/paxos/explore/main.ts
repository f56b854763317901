// Searches every state of the engine within a small scope, and prints the violated invariants.
//
// npm run explore -- [--nodes 3] [--from 1,2 --to 1,3] [--ballots 3] [--slots 1] [--crashes 1]
//   [--loses NODE] [--reads 3] [--cut-off] [--elected] [--no-batches]
//   [--reductions full|late-syncs|none] [--states-max N] [--memory-mib-max N]
//   [--violations-max N] [--json]
//
// npm run explore -- --plant 5|6|7|11|12|35|early|same-leader|no-promise|campaigns [--states-max N] [--json]
//   Searches a copy of the engine with this bug planted. Fails unless it finds the bug.
import { parseArgs } from "node:util";

if (process.argv.some((argument) => argument.startsWith("--plant"))) await plant();
else await import("./search.ts");

async function plant(): Promise<void> {
  const { BUGS } = await import("./bugs.ts");
  const { explorePlanted } = await import("./run-planted.ts");
  const { values } = parseArgs({
    options: {
      plant: { type: "string" },
      "states-max": { type: "string", default: "200000000" },
      json: { type: "boolean", default: false },
    },
  });
  const bug = BUGS.find((one) => String(one.name) === values.plant);
  if (bug === undefined) {
    process.stderr.write(`--plant takes ${BUGS.map((one) => one.name).join(", ")}\n`);
    process.exit(2);
  }
  const run = await explorePlanted(bug, ["--states-max", values["states-max"]]);
  const [violation] = run.violated;
  const found = violation !== undefined;
  if (values.json) process.stdout.write(`${JSON.stringify({ bug: bug.name, what: bug.what, found, ...run })}\n`);
  else {
    process.stdout.write(
      `bug ${bug.name}, ${bug.what}: ${found ? `found, ${violation.invariant}: ${violation.why}` : "not found"}\n`,
    );
    for (const [index, line] of (violation?.trace ?? []).entries()) {
      process.stdout.write(`${String(index + 1).padStart(4)} ${line}\n`);
    }
  }
  process.exit(found ? 0 : 1);
}
