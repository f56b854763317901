/** The CPU time that one change of a watched list costs a node and all clients. */
import { loadCheckout } from "./checkout.ts";
import { cpuMicros } from "./cpu-time.ts";

const RECORDS = 50;
const PATIENT = { timeoutMs: 120_000 };

interface WatchersOptions {
  readonly folder: string;
  readonly checkouts: readonly string[];
  readonly watchers: number;
  /** Each number is one measurement, with the watchers spread over so many clients. */
  readonly connections: readonly number[];
  /** Half as many come first, as a warm-up. */
  readonly changes: number;
}

type Task = { id: number; board: string; rank: number; title: string };

export async function measureWatchers(options: WatchersOptions): Promise<object> {
  const cpuMsPerChange: object[] = [];
  for (const connections of options.connections)
    for (const checkout of options.checkouts)
      cpuMsPerChange.push({ checkout, connections, ...(await measure(checkout, connections, options)) });
  return { watchers: options.watchers, cpuMsPerChange };
}

async function measure(
  checkout: string,
  connections: number,
  { folder, watchers, changes }: WatchersOptions,
): Promise<object> {
  const { connect, startTestCluster, table, typed } = loadCheckout(checkout);
  const tasks = table({ name: "tasks", record: typed<Task>(), key: "id", indexes: { byRank: ["board", "rank"] } });
  await using cluster = await startTestCluster({ folder, nodes: 1 });
  await using writer = connect(cluster.endpoints);
  const written = writer.table(tasks).at("main", PATIENT);
  await writer.transact((tx) => {
    const records = tx.table(tasks).at("main");
    for (let id = 0; id < RECORDS; id++) records.put({ id, board: "shop", rank: id, title: `Task number ${id}` });
  }, PATIENT);

  const clients = Array.from({ length: connections }, () => connect(cluster.endpoints));
  const watches = Array.from({ length: watchers }, (_, index) => {
    const records = clients[index % connections]!.table(tasks).at("main", PATIENT);
    return records.query("byRank", { board: "shop" }).watch()[Symbol.asyncIterator]();
  });
  await Promise.all(watches.map((watch) => watch.next()));
  let rank = RECORDS;
  const change = async (count: number): Promise<void> => {
    for (const end = rank + count; rank < end; rank++) {
      const shown = watches.map(async (watch) => {
        const page = await watch.next();
        if (page.done === true || page.value.records[RECORDS - 1]?.rank !== rank)
          throw new Error("A watcher has missed a change.");
      });
      await Promise.all([written.update(rank % RECORDS, { rank }), ...shown]);
    }
  };
  const readMicros = (): readonly [nodes: number, clients: number] => [
    cluster.nodes.reduce((sum, node) => sum + (cpuMicros(cluster.pid(node)) ?? NaN), 0),
    cpuMicros(process.pid) ?? NaN,
  ];
  await change(Math.ceil(changes / 2));
  const before = readMicros();
  await change(changes);
  const [nodesMs, clientsMs] = readMicros().map((micros, at) => Math.round((micros - before[at]!) / changes / 1_000));
  for (const watch of watches) await watch.return?.();
  await Promise.all(clients.map((client) => client.close()));
  return { nodes: nodesMs, clients: clientsMs, total: nodesMs! + clientsMs! };
}
