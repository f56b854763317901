/** The costs of ranges and transactions, each as a ratio to a baseline of the same run. */
import { execFile } from "node:child_process";
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { RangeOperator, rangesByMachine } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { KEYSPACE_MACHINE, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { connect, type Quorate, saveSnapshot, startTestCluster, type TestCluster } from "quorate";
import { Load, type Measurement, pause } from "../packages/cli/src/tools/bench/load.ts";
import { KEYED_VALUES_FILE, keyedValues } from "./keyed-values.ts";

/** Options of {@link measureRanges}. */
export interface RangesOptions {
  readonly folder: string;
  /** The length of each phase. It follows a warm-up of half this time. */
  readonly seconds: number;
  /** The size of the split. */
  readonly mebibytes: number;
  /** The groups to which a quarter more are added. */
  readonly groups: number;
  /** A built checkout of the last release; without it, the first row is left out. */
  readonly against: string | undefined;
  /** Some of `PARTS`; by default all. */
  readonly only: readonly string[] | undefined;
}

interface Row {
  readonly what: string;
  readonly measured: number;
  readonly baseline: number;
  readonly ratio: number;
  readonly goal: string;
  readonly isMet: boolean;
}

type Call = (caller: number, index: number) => Promise<unknown>;

const PARTS = "release groups atomic latency trades backup transact move puts split scan kill growth".split(" ");
const CALLERS = 256;
const VALUE = "x".repeat(256);
const KEYS = 10_000;

function row(what: string, measured: number, baseline: number, goal: `${">=" | "<="} ${number}`): Row {
  const [ratio, bound] = [measured / baseline, Number(goal.slice(3))];
  const round = (value: number): number => Number(value.toPrecision(3));
  const isMet = goal.startsWith(">") ? ratio >= bound : ratio <= bound;
  return { what, measured: round(measured), baseline: round(baseline), ratio: round(ratio), goal, isMet };
}

function wants({ only = PARTS }: RangesOptions, ...parts: readonly string[]): boolean {
  return parts.some((part) => only.includes(part));
}

function rateOf({ count, seconds }: Measurement): number {
  return count / seconds;
}

/** A cluster of three processes with its clients. */
class Bench {
  readonly cluster: TestCluster;
  readonly options: RangesOptions;
  readonly clients: readonly Quorate[];
  readonly operator: RangeOperator;

  constructor(cluster: TestCluster, options: RangesOptions) {
    this.cluster = cluster;
    this.options = options;
    this.clients = Array.from({ length: 8 }, () => connect(cluster.endpoints));
    this.operator = new RangeOperator(this.client(0) as never, { clock: createNodeClock(), timeoutMs: 60_000 });
  }

  static async start(options: RangesOptions, groups: number): Promise<Bench> {
    const bench = new Bench(
      await startTestCluster({ folder: options.folder, groups, machines: [KEYED_VALUES_FILE] }),
      options,
    );
    await bench.callRoom(0, 0);
    return bench;
  }

  client(caller: number): Quorate {
    return this.clients[caller % this.clients.length]!;
  }

  readonly callRoom: Call = (caller, index) =>
    this.client(caller)
      .keyed(keyedValues)
      .at(`key-${(caller + index * CALLERS) % KEYS}`)
      .call(VALUE);

  /** @param during - starts what the phase lasts for; by default it lasts `seconds`. */
  async measure(callers: number, call: Call, during?: () => Promise<unknown>, intervalMs = 0): Promise<Measurement> {
    const load = new Load(callers, call, intervalMs);
    await pause(this.options.seconds * 500);
    const measured = await load.measure(during?.() ?? this.options.seconds * 1_000);
    await load.stop();
    if (measured.failed > 0) throw new Error(`${measured.failed} calls failed`, { cause: measured.firstError });
    return measured;
  }

  /** Returns `count` rooms for each of the two lowest groups. */
  async findRooms(count: number): Promise<readonly [string[], string[]]> {
    const rooms: [string[], string[]] = [[], []];
    for (let index = 0; rooms.some(({ length }) => length < count); index++) {
      const { group } = await this.client(0).keyed(keyedValues).at(`trade-${index}`).location();
      rooms[group - 2]?.push(`trade-${index}`);
    }
    return rooms;
  }

  trade(caller: number, one: string, other: string): Promise<unknown> {
    const quorate = this.client(caller);
    const rooms = quorate.keyed(keyedValues);
    return quorate.atomic().call(rooms.at(one), VALUE).call(rooms.at(other), VALUE).commit();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.clients.map((client) => client.close()));
    await this.cluster.stop();
  }
}

export function keyOf(index: number): string {
  return String(index).padStart(9, "0");
}

/** Writes `count` keys of 1 KiB in ascending order. */
export async function fill(quorate: Quorate, name: string, count: number): Promise<void> {
  const [keyspace, value] = [quorate.keyspace(name), "x".repeat(1_024)];
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < count) await keyspace.put(keyOf(next++), value, { timeoutMs: 0 });
  };
  await Promise.all(Array.from({ length: 1_024 }, write));
}

/** Scans the keys that `fill` wrote, and returns the keys per second. Throws if one is missing or out of order. */
async function scanAll(quorate: Quorate, name: string, count: number): Promise<number> {
  const startedMs = performance.now();
  let index = 0;
  for await (const { key } of quorate.keyspace(name).scan({ prefix: "" }))
    if (key !== keyOf(index++)) throw new Error(`key ${index - 1} is missing`);
  if (index !== count) throw new Error(`${count - index} keys are missing`);
  return (count * 1_000) / (performance.now() - startedMs);
}

export function spanOf(name: string): { readonly machine: string; readonly from: string; readonly end: string } {
  return { machine: KEYSPACE_MACHINE, ...spanOfPrefix(tenantPrefix(name, "")) };
}

/** Runs `npm run bench -- call` of a checkout. */
async function callRate(checkout: string, { folder, seconds }: RangesOptions, groups: number): Promise<number> {
  const flags = ["--groups", String(groups), "--seconds", String(seconds), "--folder", resolve(folder), "--json"];
  const args = ["--import", "tsx", "bench/main.ts", "call", ...flags];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: checkout });
  return (JSON.parse(stdout) as { opsPerSecond: number }).opsPerSecond;
}

async function* transactionRows(bench: Bench): AsyncGenerator<Row> {
  const { options } = bench;
  const [low, high] = await bench.findRooms(2 * CALLERS);
  const inOne: Call = (caller) => bench.trade(caller, low[caller]!, low[CALLERS + caller]!);
  const overTwo: Call = (caller) => bench.trade(caller, low[caller]!, high[caller]!);
  const rate = async (callers: number, call: Call): Promise<number> => rateOf(await bench.measure(callers, call));
  const median = async (call: Call): Promise<number> => (await bench.measure(1, call)).percentileMs(50);
  if (wants(options, "atomic"))
    yield row("atomic over two groups, per second", await rate(CALLERS, overTwo), await rate(CALLERS, inOne), ">= 0.2");
  if (wants(options, "latency"))
    yield row("atomic over two groups, median ms", await median(overTwo), await median(inOne), "<= 2.5");
  const contended: Call = (caller) => bench.trade(caller, low[0]!, high[0]!);
  if (wants(options, "trades"))
    yield row(
      "trades per second, 16 callers on two rooms",
      await rate(16, contended),
      await rate(1, contended),
      ">= 0.5",
    );
  const file = join(options.folder, `quorate-bench-${process.pid}.snap`);
  const backUp = async (): Promise<void> => {
    await saveSnapshot(bench.client(0), { file, endpoints: bench.cluster.endpoints });
    await rm(file);
  };
  const p99 = async (call: Call): Promise<number> => (await bench.measure(32, call, backUp)).percentileMs(99);
  if (wants(options, "backup"))
    yield row("p99 ms of transactions during a backup", await p99(overTwo), await p99(bench.callRoom), "<= 4");
}

async function* hotKeyRows(bench: Bench): AsyncGenerator<Row> {
  const hot = bench.client(0).keyspace("hot");
  await hot.put("key", VALUE);
  const transact: Call = () =>
    bench.client(0).transact(async (tx) => {
      await tx.in(hot).get("key");
      tx.in(hot).put("key", VALUE);
    });
  const span = spanOf("hot");
  const move: Call = (_caller, index) =>
    index % 2 === 0 ? bench.operator.split(span, `${span.from}k`) : bench.operator.merge(span);
  for (const [part, call] of Object.entries({ transact, move })) {
    if (!wants(bench.options, part)) continue;
    const alone = (await bench.measure(1, call)).percentileMs(99);
    await bench.operator.merge(span);
    const writers = new Load(64, (caller) => bench.client(caller).keyspace("hot").put("key", VALUE));
    const contended = (await bench.measure(1, call)).percentileMs(99);
    await writers.stop();
    yield row(`p99 ms of a ${part} on a key with 64 writers`, contended, alone, "<= 10");
  }
}

async function* keyspaceRows(bench: Bench): AsyncGenerator<Row> {
  const count = Math.ceil(bench.options.mebibytes * 1_024);
  const [quorate, span] = [bench.client(0), spanOf("large")];
  const keyAt = (caller: number, index: number): string => keyOf(((caller + index * CALLERS) * 7_919) % count);
  const inKv: Call = (caller, index) => bench.client(caller).kv.put(keyAt(caller, index), VALUE);
  const putIn =
    (name: string, value: string): Call =>
    (caller, index) =>
      bench.client(caller).keyspace(name).put(keyAt(caller, index), value);
  if (wants(bench.options, "puts")) {
    const kvRate = rateOf(await bench.measure(CALLERS, inKv));
    yield row(
      "keyspace puts per second",
      rateOf(await bench.measure(CALLERS, putIn("small", VALUE))),
      kvRate,
      ">= 0.85",
    );
  }
  if (!wants(bench.options, "split", "scan")) return;
  await fill(quorate, "large", count);
  const oneRange = Math.max(await scanAll(quorate, "large", count), await scanAll(quorate, "large", count));
  const put = putIn("large", VALUE.repeat(4));
  const intervalMs = (2_000 * CALLERS) / rateOf(await bench.measure(CALLERS, put));
  const before = await bench.measure(CALLERS, put, undefined, intervalMs);
  const during = await bench.measure(CALLERS, put, () => bench.operator.split(span), intervalMs);
  yield row("p99 ms of puts during a split", during.percentileMs(99), before.percentileMs(99), "<= 3");
  if (!wants(bench.options, "scan")) return;
  for (let ranges = 2; ranges < 8; ranges++) await bench.operator.split(span);
  const eightRanges = Math.max(await scanAll(quorate, "large", count), await scanAll(quorate, "large", count));
  yield row("keys per second, scan over eight ranges", eightRanges, oneRange, ">= 0.8");
}

async function killRow(bench: Bench): Promise<Row> {
  const [low, high] = await bench.findRooms(32);
  const { leader } = await bench.client(0).keyed(keyedValues).at(low[0]!).location();
  const kill = (): Promise<unknown> => bench.cluster.kill(leader).then(() => pause(5_000));
  const plain = new Load(16, (caller) =>
    bench
      .client(caller)
      .keyed(keyedValues)
      .at(low[16 + caller]!)
      .call(VALUE),
  );
  let measuredPlain: Promise<Measurement> | undefined;
  const trades = await bench.measure(
    16,
    (caller) => bench.trade(caller, low[caller]!, high[caller]!),
    () => (measuredPlain = plain.measure(kill())),
  );
  await plain.stop();
  const baseline = 2_000 + (await measuredPlain!).percentileMs(100);
  return row("longest ms if the coordinator's leader is killed", trades.percentileMs(100), baseline, "<= 1.5");
}

async function growthRow(options: RangesOptions): Promise<Row> {
  const { groups } = options;
  const count = Math.ceil(groups / 4);
  await using bench = await Bench.start(options, groups);
  const rooms = Array.from({ length: groups * 200 }, (_, index) =>
    bench.client(index).keyed(keyedValues).at(`key-${index}`),
  );
  for (let first = 0; first < rooms.length; first += 1_000)
    await Promise.all(rooms.slice(first, first + 1_000).map((room) => room.call(VALUE)));
  const added = await bench.operator.addGroups(count);
  const ranges = rangesByMachine(await bench.operator.read(true)).get(keyedValues.name)!;
  const sum = (some: typeof ranges, name: "keys" | "bytes"): number =>
    some.reduce((all, range) => all + range[name], 0);
  if (sum(ranges, "keys") !== rooms.length) throw new Error(`${sum(ranges, "keys")} of ${rooms.length} rooms are left`);
  const moved = sum(
    ranges.filter(({ group }) => added.groups.includes(group)),
    "bytes",
  );
  return row(
    `bytes moved by adding ${count} groups to ${groups}`,
    moved,
    (sum(ranges, "bytes") * count) / (groups + count),
    "<= 1",
  );
}

/** Fails if a call fails, or a key is lost. */
export async function measureRanges(options: RangesOptions): Promise<{ readonly rows: readonly Row[] }> {
  const unknown = options.only?.find((part) => !PARTS.includes(part));
  if (unknown !== undefined) throw new Error(`there is no part "${unknown}". Choose from: ${PARTS.join(", ")}`);
  const rows: Row[] = [];
  const add = (next: Row): void => {
    rows.push(next);
    process.stderr.write(`${next.what}: ${next.ratio}\n`);
  };
  if (options.against !== undefined && wants(options, "release"))
    add(
      row(
        "room calls per second against the last release",
        await callRate(".", options, 3),
        await callRate(options.against, options, 3),
        ">= 0.95",
      ),
    );
  const warmRate = async (bench: Bench): Promise<number> => {
    await bench.measure(CALLERS, bench.callRoom);
    return rateOf(await bench.measure(CALLERS, bench.callRoom));
  };
  let oneGroup = 0;
  if (wants(options, "groups")) {
    await using bench = await Bench.start(options, 1);
    oneGroup = await warmRate(bench);
  }
  {
    await using bench = await Bench.start(options, 3);
    // This also warms the nodes up.
    const threeGroups = await warmRate(bench);
    if (oneGroup > 0) add(row("room calls per second, three groups against one", threeGroups, oneGroup, ">= 0.7"));
    for (const measure of [transactionRows, hotKeyRows, keyspaceRows])
      for await (const next of measure(bench)) add(next);
    if (wants(options, "kill")) add(await killRow(bench));
  }
  if (wants(options, "growth")) add(await growthRow(options));
  return { rows };
}
