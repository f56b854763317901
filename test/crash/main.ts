// npm run crash -- [--transactions] [--seconds N] [--folder PATH] [--seed N] [--json]
// Kills real processes under load. The exit code is 1 if a guarantee does not hold.
import { parseArgs } from "node:util";

import { crashRun } from "./crash-run.ts";
import { transactionRun } from "./transaction-run.ts";
import { seededRandom } from "../seeded-random.ts";

const { values } = parseArgs({
  options: {
    transactions: { type: "boolean", default: false },
    seconds: { type: "string", default: "30" },
    folder: { type: "string", default: "." },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    json: { type: "boolean", default: false },
  },
});

if (!(Number(values.seconds) >= 10) || !Number.isInteger(Number(values.seed))) {
  process.stderr.write(
    "usage: npm run crash -- [--transactions] [--seconds N (10 or more)] [--folder PATH] [--seed N] [--json]\n",
  );
  process.exit(2);
}
// Nodes get the options of this process. With its loader for TypeScript, each restart would take seconds.
process.execArgv = [];

const run = values.transactions ? transactionRun : crashRun;
const { report, complaints } = await run(Number(values.seconds), values.folder, seededRandom(Number(values.seed)));
for (const complaint of complaints) process.stderr.write(`crash: ${complaint}\n`);
if (values.json) process.stdout.write(`${JSON.stringify(report)}\n`);
else for (const [key, value] of Object.entries(report)) process.stdout.write(`${key.padEnd(14)} ${value}\n`);
process.exit(complaints.length === 0 ? 0 : 1);
