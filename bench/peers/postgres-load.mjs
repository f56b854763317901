// The load on Postgres: `node postgres-load.mjs PGBENCH PLAN` runs pgbench for each step. See `Plan` in systems.ts.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { createInterface } from "node:readline";

const [pgbench = "", plan = ""] = process.argv.slice(2);
/** @type {import("./systems.ts").Plan} */
const { operation, endpoints, keys, valueBytes, tenants } = JSON.parse(plan);

/** @type {Record<string, string>} */
const SCRIPTS = {
  change: `\\set a random(1, ${keys})
    update accounts set sum = sum + 1 where id = :a returning sum;`,
  // All transfers lock the lower half first, so none can deadlock.
  transfer: `\\set a random(1, ${keys >> 1})
    \\set b random(${(keys >> 1) + 1}, ${keys})
    begin;
    update accounts set sum = sum - 1 where id = :a;
    update accounts set sum = sum + 1 where id = :b;
    commit;`,
  insert: `\\set tenant random(1, ${tenants})
    \\set customer random(1, ${keys})
    insert into orders (tenant, customer, status, note) values (:tenant, :customer, :customer % 4, repeat('x', ${valueBytes}));`,
  update: `\\set id random(1, ${keys})
    \\set tenant :id % ${tenants}
    \\set customer random(1, ${keys})
    update orders set customer = :customer where tenant = :tenant and id = :id;`,
};

/** Each pgbench has new connections, whose first calls are slow. At a fixed rate, these seconds are added and ignored. */
const SETTLING_SECONDS = 2;

/** @type {number[]} */
let latenciesMs = [];

/** @param {import("./systems.ts").Step} step */
function runStep({ callers, seconds, rate: offered }) {
  const flags = ["--no-vacuum", "--protocol=prepared", "--file=-", `--client=${callers}`, "--log"];
  // With --rate, the logged latency counts from the scheduled time.
  const pace =
    offered === undefined
      ? [`--time=${seconds}`, "--sampling-rate=0.1"]
      : [`--time=${seconds + SETTLING_SECONDS}`, `--rate=${offered}`];
  const args = [...flags, ...pace, `postgres://postgres@${endpoints[0]}/postgres`];
  const report = execFileSync(pgbench, args, { input: SCRIPTS[operation], encoding: "utf8" });
  const [count = NaN, rate = NaN] = [/actually processed: (\d+)/u, /^tps = ([\d.]+)/mu].map((pattern) =>
    Number(pattern.exec(report)?.[1]),
  );
  const log = readdirSync(".").find((name) => name.startsWith("pgbench_log")) ?? "";
  const lines = readFileSync(log, "utf8")
    .trim()
    .split("\n")
    .slice(SETTLING_SECONDS * (offered ?? 0));
  rmSync(log);
  for (const line of lines) latenciesMs.push(Number(line.split(" ")[2]) / 1_000);
  // The rate leaves out the time in which the callers connect.
  return { calls: count, seconds: count / rate };
}

function takeLatencies() {
  const sorted = Float64Array.from(latenciesMs).sort();
  latenciesMs = [];
  const [p50Ms, p99Ms, p999Ms] = [0.5, 0.99, 0.999].map((share) => sorted[Math.floor(share * sorted.length)]);
  return { p50Ms, p99Ms, p999Ms, slowestMs: sorted.at(-1) };
}

for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line);
  console.log(JSON.stringify(request.kind === "step" ? runStep(request) : takeLatencies()));
}
