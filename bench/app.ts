import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, startTestCluster, type TestCluster } from "quorate";
import { Load, pause } from "../packages/cli/src/tools/bench/load.ts";
import { cpuOf } from "./keyed-load.ts";
import { KEYED_VALUES_FILE, keyedValues } from "./keyed-values.ts";
import { median } from "./median.ts";
import { values } from "./values-app.mjs";

const CALLERS = 256;
const KEYS = 10_000;
const WARM_UP_ROUNDS = 3;
const DEPLOYS = 5;

/**
 * Compares a method of a deployed room with the same keyed reducer, in turns on one cluster of three processes, and
 * then times deploys of the ticket shop.
 */
export async function measureApp(folder: string, rounds: number, seconds: number): Promise<object> {
  const app = new URL("values-app.mjs", import.meta.url);
  await using cluster = await startTestCluster({ folder, machines: [KEYED_VALUES_FILE], app });
  await using q = connect(cluster.endpoints);
  const [reducers, rooms, value] = [q.keyed(keyedValues), q.room(values), "x".repeat(16)];
  const measure = async (call: (key: string) => Promise<unknown>): Promise<number> => {
    const load = new Load(CALLERS, (caller, index) => call(`key-${(caller + index * CALLERS) % KEYS}`));
    await pause(500);
    const cpuBefore = cpuOf(cluster);
    const { count, firstError } = await load.measure(seconds * 1_000);
    const micros = (cpuOf(cluster) - cpuBefore) / count;
    await load.stop();
    if (firstError !== null) throw firstError as Error;
    return Math.round(micros * 10) / 10;
  };
  const cpuMicrosPerCall = [];
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    const reducer = await measure((key) => reducers.at(key).call(value));
    const method = await measure((key) => rooms.at(key).set(value));
    if (round >= 0) cpuMicrosPerCall.push({ reducer, method });
  }
  const ratio = median(cpuMicrosPerCall.map(({ reducer, method }) => method / reducer));
  return { cpuMicrosPerCall, ratio: Math.round(ratio * 100) / 100, deployMs: await timeDeploys(cluster, folder) };
}

/** Each time includes the bundling, the checks, and the switch of all groups. */
async function timeDeploys(cluster: TestCluster, parent: string): Promise<number[]> {
  const source = readFileSync(new URL("../examples/tickets/app.ts", import.meta.url), "utf8");
  const folder = mkdtempSync(join(parent, "bench-app-"));
  const times = [];
  try {
    for (let price = 1; price <= DEPLOYS; price++) {
      writeFileSync(join(folder, "app.ts"), source.replace("PRICE = 20", `PRICE = ${price}`));
      const beganMs = performance.now();
      await cluster.deploy(join(folder, "app.ts"), { force: true });
      times.push(Math.round(performance.now() - beganMs));
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
  return times;
}
