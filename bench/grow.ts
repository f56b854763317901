/**
 * Measures what it costs to grow a cluster from three nodes to six, against a copy of as many bytes. Linux only.
 *
 * 1. One node gets rooms and records, half of the bytes each.
 * 2. Two nodes join, receive snapshots, and load their rows into memory. That is the copy.
 * 3. Under a light load, three more join, until nothing moves any more.
 *
 * Steps 2 and 3 each end with a rest, so that late checkpoints count. Their net CPU time leaves out what the cluster uses
 * at rest. Sizes count only the values, without keys or other overhead. Splits by size and by load are off.
 */
import { RangeOperator } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { bytesOf, REPLICAS } from "@quorate/placement";
import { connect, type Quorate } from "quorate";
import { Load, pause } from "../packages/cli/src/tools/bench/load.ts";
import { familyCpuMicros, writtenBytes } from "./cpu-time.ts";
import { GrowingCluster } from "./growing-cluster.ts";
import { areWhole, bytesByNode, nodesOf, waitForGroups } from "./keyed-groups.ts";
import { keyedValues } from "./keyed-values.ts";
import { secondsSince } from "./seconds-since.ts";

const MIB = 1 << 20;
const TENANTS = 64;
const FILLERS = 1_024;
const LOAD = { callers: 4, intervalMs: 500 };
/** Longer than a round of the controllers. */
const QUIET_SECONDS = 15;
const REST_MS = 10_000;
const RESTS = 4;
const POLL_MS = 3_000;

/** Rooms have even numbers, and records odd ones. */
class Items {
  readonly count: number;
  readonly #quorate: Quorate;
  readonly #valueBytes: number;

  constructor(quorate: Quorate, bytes: number, valueBytes: number) {
    this.count = Math.ceil(bytes / valueBytes);
    this.#quorate = quorate;
    this.#valueBytes = valueBytes;
  }

  async fill(): Promise<void> {
    let next = 0;
    const repeat = async (): Promise<void> => {
      while (next < this.count) await this.#write(next++, { timeoutMs: 0 });
    };
    await Promise.all(Array.from({ length: FILLERS }, repeat));
  }

  /** Reads an item, which must have its value, and writes it again. */
  async use(item: number): Promise<void> {
    const value =
      item % 2 === 0 ? await this.#room(item).read(null) : (await this.#tenant(item).get(`record-${item}`))?.text;
    if (value !== this.#valueOf(item)) throw new Error(`item ${item} has lost its value`);
    await this.#write(item, {});
  }

  #write(item: number, options: { timeoutMs?: number }): Promise<unknown> {
    const value = this.#valueOf(item);
    return item % 2 === 0
      ? this.#room(item).call(value, options)
      : this.#tenant(item).put(`record-${item}`, value, options);
  }

  #valueOf(item: number): string {
    return `${item} `.padEnd(this.#valueBytes, "x");
  }

  #room(item: number) {
    return this.#quorate.keyed(keyedValues).at(`room-${item}`);
  }

  #tenant(item: number) {
    return this.#quorate.tenants("records").at(`tenant-${(item >> 1) % TENANTS}`);
  }
}

interface Cost {
  /** Without the rest. */
  readonly seconds: number;
  /** Of all nodes. */
  readonly cpuSeconds: number;
  readonly netCpuSeconds: number;
  readonly writtenMiB: readonly number[];
}

async function measureCost(cluster: GrowingCluster, work: () => Promise<unknown>): Promise<Cost> {
  const readCpu = (): number => sum(cluster.pids.map((pid) => familyCpuMicros(pid)!));
  const [startedMs, cpuBefore, writtenBefore] = [performance.now(), readCpu(), cluster.pids.map(writtenBytes)];
  await work();
  const seconds = secondsSince(startedMs);
  // A checkpoint may run during some of the rests, so the cheapest counts.
  let restingCores = Infinity;
  for (let count = 0; count < RESTS; count++) {
    const [restStartedMs, cpuBeforeRest] = [performance.now(), readCpu()];
    await pause(REST_MS);
    restingCores = Math.min(restingCores, (readCpu() - cpuBeforeRest) / 1e6 / secondsSince(restStartedMs));
  }
  const cpuSeconds = (readCpu() - cpuBefore) / 1e6;
  return {
    seconds,
    cpuSeconds,
    netCpuSeconds: cpuSeconds - restingCores * secondsSince(startedMs),
    writtenMiB: cluster.pids.map((pid, index) => (writtenBytes(pid)! - writtenBefore[index]!) / MIB),
  };
}

/** Resolves once there are several groups, and no range or replica has moved for a while. */
async function waitForRest(quorate: Quorate, operator: RangeOperator): Promise<void> {
  let [places, changedMs] = ["", performance.now()];
  for (;;) {
    const [keyed, { catalog }] = await Promise.all([waitForGroups(quorate, () => true), operator.read()]);
    const moves = catalog.ranges?.moves ?? [];
    const now = [
      ...keyed.groups.map((group) => `group ${group.group} on ${nodesOf(group).join()}`),
      ...moves.map(({ from, to, bytes }) => `${Math.round(bytes / MIB)} MiB move from ${from} to ${to}`),
    ].join("; ");
    if (now !== places) process.stderr.write(`${Math.round(performance.now() / 1_000)} s: ${now}\n`);
    const isSettled = moves.length === 0 && keyed.groups.length > 1 && areWhole(keyed, keyed.groups.length);
    if (now !== places || !isSettled) [places, changedMs] = [now, performance.now()];
    else if (secondsSince(changedMs) > QUIET_SECONDS) return;
    await pause(POLL_MS);
  }
}

/** Resolves once a node without load has stopped writing. */
async function waitForCheckpoints(pid: number): Promise<void> {
  for (;;) {
    const before = writtenBytes(pid)!;
    await pause(REST_MS);
    if (writtenBytes(pid)! - before < MIB) return;
  }
}

/** Resolves once a node has all its rows in memory. */
async function waitForRows(endpoint: string): Promise<void> {
  for (;;) {
    const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
    const coldGroups = /^quorate_cold_groups\S* (\d+)$/mu.exec(metrics)?.[1];
    if (coldGroups === undefined) throw new Error(`${endpoint} does not report quorate_cold_groups`);
    if (coldGroups === "0") return;
    await pause(POLL_MS);
  }
}

export async function measureGrowth(folder: string, bytes: number, valueBytes: number): Promise<object> {
  const limits = { splitBytes: 2 ** 40, splitBusyPercent: 100, splitAfterMs: 5_000 };
  await using cluster = await GrowingCluster.start({ folder, nodes: 1, repairAfterSeconds: 30, limits });
  await using quorate = connect(cluster.endpoints);
  const operator = new RangeOperator(quorate as never, { clock: createNodeClock(), timeoutMs: 60_000 });
  const measureJoin = async (count: number, wait: () => Promise<unknown>): Promise<Cost> => {
    for (let started = 0; started < count; started++) await cluster.startSpare();
    return measureCost(cluster, async () => {
      for (const node of cluster.nodes.slice(-count)) await cluster.admit(node);
      await wait();
    });
  };
  const items = new Items(quorate, bytes, valueBytes);
  await items.fill();
  await waitForCheckpoints(cluster.pids[0]!);
  const copy = await measureJoin(2, async () => {
    await waitForGroups(quorate, (keyed) => areWhole(keyed, keyed.groups.length));
    for (const endpoint of cluster.endpoints) await waitForRows(endpoint);
  });
  const use = (caller: number, index: number): Promise<void> =>
    items.use(((index * LOAD.callers + caller) * 7_919) % items.count);
  const load = new Load(LOAD.callers, use, LOAD.intervalMs);
  const growing = measureJoin(3, () => waitForRest(quorate, operator));
  const [growth, calls] = await Promise.all([growing, load.measure(growing)]);
  const before = await operator.read();
  await pause(RESTS * REST_MS);
  const [after, keyed] = await Promise.all([operator.read(), waitForGroups(quorate, () => true)]);
  await load.stop();
  if (calls.failed > 0) throw new Error(`${calls.failed} calls failed`, { cause: calls.firstError });

  const byNode = (amounts: readonly number[]): readonly number[] => {
    const sums = bytesByNode(keyed, new Map(after.groups.map(({ group }, index) => [group, amounts[index]!])));
    return cluster.nodes.map((node) => sums.get(node) ?? 0);
  };
  const dataMiB = byNode(after.groups.map((group) => bytesOf(group) / MIB));
  const commands = byNode(after.groups.map(({ revision }, index) => revision - before.groups[index]!.revision));
  const totalMiB = bytes / MIB;
  const movedMiB = (totalMiB * sum(dataMiB.slice(3))) / sum(dataMiB);
  // The copy has made two replicas of all data.
  const copyShare = (REPLICAS * movedMiB) / (2 * totalMiB);
  return {
    dataMiB: Math.round(totalMiB),
    movedMiB: Math.round(movedMiB),
    seconds: Math.round(growth.seconds - QUIET_SECONDS),
    slowestCallMs: Math.round(calls.percentileMs(100)),
    cpuSeconds: { growth: round(growth.cpuSeconds), copy: round(copyShare * copy.cpuSeconds) },
    netCpuSeconds: { growth: round(growth.netCpuSeconds), copy: round(copyShare * copy.netCpuSeconds) },
    netCpuToCopy: round(growth.netCpuSeconds / (copyShare * copy.netCpuSeconds)),
    writtenToMoved: growth.writtenMiB.map((written) => round(written / movedMiB)).join(" "),
    dataPercentOfMean: inPercentOfMean(dataMiB),
    callsPercentOfMean: inPercentOfMean(commands),
  };
}

function inPercentOfMean(amounts: readonly number[]): string {
  return amounts.map((amount) => Math.round((100 * amount * amounts.length) / sum(amounts))).join(" ");
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

function round(value: number): number {
  return Number(value.toFixed(1));
}
