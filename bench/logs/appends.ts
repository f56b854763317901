import { connect, type Quorate, startTestCluster, type Transaction } from "quorate";
import { Load } from "../../packages/cli/src/tools/bench/load.ts";
import { roundToHundredths } from "../idle-cost.ts";
import { median } from "../median.ts";

export interface AppendsOptions {
  readonly folder: string;
  readonly rounds: number;
  readonly seconds: number;
  readonly valueBytes: number;
}

type Call = (caller: number) => Promise<unknown>;

const CLIENTS = 16;
const TRANSACTION_CALLERS = 256;
const KEYS = 10_000;
const LATENCY_SAMPLES = 500;

export async function measureAppends(options: AppendsOptions): Promise<object> {
  return { ...(await measurePlainAppends(options)), transactions: await measureTransactions(options) };
}

/** Compares a log with the puts of a keyspace in the same group. The loads take turns, so other work slows both alike. */
async function measurePlainAppends(options: AppendsOptions): Promise<object> {
  await using cluster = await startTestCluster({ folder: options.folder, groups: 1 });
  const clients = Array.from({ length: CLIENTS }, () => connect(cluster.endpoints));
  try {
    const rates = [await compareRates(clients.slice(0, 1), 64, options), await compareRates(clients, CLIENTS, options)];
    return { rates, latency: await compareLatencies(clients[0]!, clients[1]!, "x".repeat(options.valueBytes)) };
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

/** Compares transactions that append at the commit with those that put. Each also changes a key, in any of the groups. */
async function measureTransactions(options: AppendsOptions): Promise<object> {
  await using cluster = await startTestCluster({ folder: options.folder });
  const clients = Array.from({ length: 4 }, () => connect(cluster.endpoints));
  const value = "x".repeat(options.valueBytes);
  let key = 0;
  const transact = (caller: number, write: (tx: Transaction, q: Quorate) => void): Promise<void> => {
    const q = clients[caller % clients.length]!;
    return q.transact(async (tx) => {
      const versions = tx.in(q.tenants("versions").at(`${caller}`));
      await versions.get("version");
      versions.put("version", `${key++}`);
      write(tx, q);
    });
  };
  try {
    return await compareLoads(TRANSACTION_CALLERS, options, {
      put: (caller) => transact(caller, (tx, q) => tx.in(q.keyspace("outbox")).put(`${key++}`, value)),
      append: (caller) => transact(caller, (tx, q) => tx.in(q.log("events")).appendAtCommit(value)),
    });
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

async function compareRates(clients: readonly Quorate[], callers: number, options: AppendsOptions): Promise<object> {
  const value = "x".repeat(options.valueBytes);
  const keyspaces = clients.map((client) => client.keyspace("rate"));
  const logs = clients.map((client) => client.log("rate"));
  let key = 0;
  const rates = await compareLoads(callers, options, {
    put: (caller) => keyspaces[caller % clients.length]!.put(`key-${key++ % KEYS}`, value),
    append: (caller) => logs[caller % clients.length]!.append(value),
  });
  return { clients: clients.length, ...rates };
}

/** Throws if any call fails. */
async function compareLoads(
  callers: number,
  options: AppendsOptions,
  calls: Record<"put" | "append", Call>,
): Promise<object> {
  async function measureRate(call: Call): Promise<number> {
    const load = new Load(callers, call);
    const { count, seconds, failed, firstError } = await load.measure(options.seconds * 1_000);
    await load.stop();
    if (failed > 0) throw firstError;
    return Math.round(count / seconds);
  }
  const rounds: { puts: number; appends: number }[] = [];
  // Round 0 warms up.
  for (let round = 0; round <= options.rounds; round++) {
    const puts = await measureRate(calls.put);
    const appends = await measureRate(calls.append);
    if (round > 0) rounds.push({ puts, appends });
  }
  const ratios = rounds.map(({ puts, appends }) => roundToHundredths(appends / puts));
  return {
    callers,
    putsPerSecond: median(rounds.map(({ puts }) => puts)),
    appendsPerSecond: median(rounds.map(({ appends }) => appends)),
    ratio: median(ratios),
    ratios,
  };
}

/** The follower's time runs from the call of `append` until another connection has the entry. */
async function compareLatencies(writer: Quorate, follower: Quorate, value: string): Promise<object> {
  const [keys, log] = [writer.keyspace("latency"), writer.log("latency")];
  const batches = follower.log("latency").follow()[Symbol.asyncIterator]();
  const putsMs: number[] = [];
  const followsMs: number[] = [];
  for (let sample = 0; sample < LATENCY_SAMPLES; sample++) {
    putsMs.push(await measureMs(() => keys.put("key", value)));
    const [followMs] = await Promise.all([measureMs(() => batches.next()), log.append(value)]);
    followsMs.push(followMs);
  }
  await batches.return?.();
  const [putMs, followerMs] = [median(putsMs), median(followsMs)];
  return {
    putMs: roundToHundredths(putMs),
    followerMs: roundToHundredths(followerMs),
    ratio: roundToHundredths(followerMs / putMs),
  };
}

async function measureMs(run: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await run();
  return performance.now() - beganMs;
}
