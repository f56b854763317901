import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { RangeOperator, rangesByMachine } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { ALL_KEYS, KEYSPACE_MACHINE, overlaps, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { startCluster } from "../virtual-cluster.ts";

export const counter = keyed(
  fromReducer<number, number, number>({
    name: "counter",
    version: 1,
    initial: 0,
    apply: (sum, add) => [sum + add, sum + add],
  }),
);
export const COUNTERS = { machine: "counter", ...ALL_KEYS };
export const ORDERS = { machine: KEYSPACE_MACHINE, ...spanOfPrefix(tenantPrefix("orders", "")) };

export function names(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `key-${String(index).padStart(4, "0")}`);
}

export async function startRanges(t: TestContext, options: Parameters<typeof startCluster>[1] = {}) {
  const cluster = await startCluster(t, { machines: [counter], limitMs: 600_000, ...options });
  const quorate = cluster.connect();
  const admin = cluster.connect();
  const operator = new RangeOperator(admin, { clock: admin.process.clock, timeoutMs: 20_000 });
  const rangesIn = async (within: typeof ORDERS) =>
    (rangesByMachine(await operator.read(true)).get(within.machine) ?? []).filter((range) => overlaps(range, within));
  /** Asks again and again until `holds` returns true. */
  const eventually = async (holds: () => Promise<boolean>): Promise<void> => {
    for (let tries = 0; !(await holds()); tries++) {
      assert.ok(tries < 60, `never true: ${String(holds)}\n${JSON.stringify((await operator.read(true)).groups)}`);
      await cluster.world.sleep(500);
    }
  };
  return { cluster, world: cluster.world, quorate, admin, operator, rangesIn, eventually };
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}
