/** Counts the work of three nodes at rest and for a lone caller. Each is a process of its own, so that its wake-ups show. */
import { type ChildProcess, spawn } from "node:child_process";
import { on } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Quorate } from "quorate";
import { pause } from "../packages/cli/src/tools/bench/load.ts";
import { loadCheckout } from "./checkout.ts";
import type { Count, CountPlan } from "./counts.ts";
import { countWakeUps, countWrites } from "./cpu-time.ts";
import { nodesOf } from "./peers/systems.ts";

/** The time between the first call and the first count. */
const SETTLE_MS = 8_000;

/** Each operation is repeated, and the counts are for one repetition. */
export const LIGHT_OPERATIONS: Readonly<Record<string, { times: number; run(q: Quorate): Promise<unknown> }>> = {
  rest: { times: 10, run: () => pause(1_000) },
  "lone-put": { times: 300, run: (q) => q.kv.put("key", "value") },
  "lone-lock": { times: 300, run: (q) => q.lock.withLock("lock", () => undefined) },
};

type Calls = readonly (readonly [place: string, count: number])[];

export async function countLightWork({ checkout, folder, operations }: CountPlan): Promise<readonly Count[]> {
  const { connect, freePorts } = loadCheckout(checkout);
  const endpoints = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const peers = endpoints.map((endpoint, index) => `${index + 1}=${endpoint}`).join();
  const preload = `--require=${fileURLToPath(new URL("counted-node.cjs", import.meta.url))}`;
  const children = [1, 2, 3].map((id) => {
    const flags = ["--cluster=counts", `--id=${id}`, `--data=${join(folder, `node-${id}`)}`, `--peers=${peers}`];
    const args = [preload, join(checkout, "bin/quorate.js"), "serve", ...flags, "--log-level=error"];
    return spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit", "ipc"] });
  });
  try {
    await using q = connect(endpoints);
    await q.kv.put("ready", "", { timeoutMs: 60_000 });
    await pause(SETTLE_MS);
    const counts: Count[] = [];
    for (const operation of operations) counts.push(await countOperation(operation, q, children));
    return counts;
  } finally {
    await nodesOf(children, endpoints).stop();
  }
}

async function countOperation(operation: string, q: Quorate, children: readonly ChildProcess[]): Promise<Count> {
  const light = LIGHT_OPERATIONS[operation]!;
  const { times } = light;
  const sum = (count: (pid: number) => number): number => children.reduce((total, { pid }) => total + count(pid!), 0);
  await Promise.all(children.map(takeCalls));
  const [wakeUps, writes] = [sum(countWakeUps), sum(countWrites)];
  for (let time = 0; time < times; time++) await light.run(q);
  const each = (count: number): number => Math.round((10 * count) / times) / 10;
  const totals = { wakeUps: each(sum(countWakeUps) - wakeUps), writes: each(sum(countWrites) - writes) };
  const byFunction: Record<string, number> = {};
  for (const [place, count] of (await Promise.all(children.map(takeCalls))).flat())
    byFunction[place] = (byFunction[place] ?? 0) + count / times;
  return { operation, totals, byFunction };
}

async function takeCalls(child: ChildProcess): Promise<Calls> {
  const messages = on(child, "message", { close: ["disconnect"] }) as AsyncIterable<[{ readonly calls?: Calls }]>;
  child.send("take");
  // A node also sends messages of its own.
  for await (const [{ calls }] of messages) if (calls !== undefined) return calls;
  throw new Error("a node has ended while its calls were counted");
}
