/**
 * The clusters of `bench overload`, and the calls of their greedy and polite clients.
 *
 * One process must offer ten times the capacity beside the nodes. So a greedy call costs the nodes some milliseconds, or
 * their CPU time is bounded. Where it can, the generator encodes the bytes of a call once, and decodes no answer.
 */
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { KV_NAME, kvCodecs } from "@quorate/kv";
import { connect, type Quorate, QuorateError, startTestCluster } from "quorate";
import { pause } from "../../packages/cli/src/tools/bench/load.ts";
import { EtcdError } from "../../packages/etcd/src/errors.ts";
import { EtcdClient } from "../../packages/etcd/src/node/client.ts";
import { grpcPathOf } from "../../packages/etcd/src/node/grpc.ts";
import { encodeFrame } from "../../packages/etcd/src/node/protobuf.ts";
import { THIS_CHECKOUT } from "../checkout.ts";
import { type Nodes, startEtcd, startFace } from "../peers/systems.ts";
import { orders } from "./app.ts";
import { GrpcCaller } from "./grpc-caller.ts";
import { type Call, SUCCESS } from "./open-loop.ts";

/** The defaults of Quorate's client. The callers of etcd's API use them too. */
const TIMEOUT_MS = 10_000;
const TTL_SECONDS = 10;
/** The greedy calls take turns with so many keys or rooms. */
const KEYS = 64;
const PUT_BYTES = 128 * 1_024;
const SMALL_PUT_BYTES = 100;
const RANGE = { prefix: "services/", keys: 1_000 };
const METHOD_MS = 10;
/**
 * The most puts that etcd allows in a transaction. A large value would do as well, but etcd reads all requests into
 * memory, and its history would reach its quota within a minute.
 */
const TRANSACTION = { puts: 128, valueBytes: 16 };

export interface Client {
  readonly call: Call;
  close(): unknown;
}

export interface PoliteClient extends Client {
  /** Whether it has held its lock or lease ever since it connected. */
  hasKeptLock(): Promise<boolean>;
}

interface Cluster extends Pick<Nodes, "endpoints" | "stop"> {
  /** The processes whose CPU time must be bounded. */
  readonly boundedPids?: readonly number[];
}

export interface Workload {
  /** Names its line in the plot. */
  readonly label: string;
  /** How many callers measure the capacity. They must keep the nodes busy, but not wait for a timeout. The default is 64. */
  readonly callers?: number;
  /** Returns why it cannot run on this machine, or null. */
  findObstacle?(): string | null;
  start(folder: string): Promise<Cluster>;
  connectGreedy(endpoints: readonly string[]): Promise<Client>;
  /** Resolves when the client holds the lock `name`. */
  connectPolite(endpoints: readonly string[], name: string): Promise<PoliteClient>;
}

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  put: {
    label: `puts of ${PUT_BYTES / 1_024} KiB`,
    start: (folder) => startTestCluster({ folder }),
    connectGreedy: async (endpoints) => connectWriter(endpoints, PUT_BYTES),
    connectPolite: (endpoints, name) => holdLock(endpoints, name, (q) => q.kv.put("polite", "value")),
  },
  method: {
    label: `a method of ${METHOD_MS} ms`,
    start: (folder) => startTestCluster({ folder, app: new URL("app.ts", import.meta.url) }),
    connectGreedy: async (endpoints) =>
      clientOf(connect(endpoints), (q, index) =>
        q
          .room(orders)
          .at(`room-${index % KEYS}`)
          .add(METHOD_MS),
      ),
    connectPolite: (endpoints, name) => holdLock(endpoints, name, (q) => q.room(orders).at("polite").add(0)),
  },
  face: {
    label: `${TRANSACTION.puts} puts through etcd's API`,
    start: (folder) => startFace(THIS_CHECKOUT, folder),
    connectGreedy: connectToEtcd,
    connectPolite: holdLease,
  },
  etcd: {
    label: "the same on etcd",
    findObstacle: () =>
      spawnSync("etcd", ["--version"]).status === 0 ? null : "it does not start: install Debian's etcd-server",
    start: startEtcd,
    connectGreedy: connectToEtcd,
    connectPolite: holdLease,
  },
  "hot-lock": {
    label: "one lock for all requests",
    callers: 8,
    start: startBounded,
    connectGreedy: async (endpoints) => connectLocker(endpoints, () => "hot"),
    connectPolite: holdLockAndUseKeys,
  },
  locks: {
    label: "a lock for each request",
    callers: 128,
    start: startBounded,
    connectGreedy: async (endpoints) => connectLocker(endpoints, () => randomUUID()),
    connectPolite: holdLockAndUseKeys,
  },
  ranges: {
    label: `reads of ${RANGE.keys} keys`,
    start: startBounded,
    connectGreedy: connectReader,
    connectPolite: holdLockAndUseKeys,
  },
  "small-put": {
    label: `puts of ${SMALL_PUT_BYTES} bytes`,
    callers: 512,
    start: startBounded,
    connectGreedy: async (endpoints) => connectWriter(endpoints, SMALL_PUT_BYTES),
    connectPolite: holdLockAndUseKeys,
  },
};

async function startBounded(folder: string): Promise<Cluster> {
  const cluster = await startTestCluster({ folder });
  const boundedPids = cluster.nodes.map((node) => cluster.pid(node));
  return { endpoints: cluster.endpoints, stop: () => cluster.stop(), boundedPids };
}

function connectWriter(endpoints: readonly string[], valueBytes: number): Client {
  const value = new Uint8Array(valueBytes).fill(120);
  const commands = Array.from({ length: KEYS }, (_, index) =>
    kvCodecs.command.encode({ kind: "put", key: `key-${index}`, value, flags: 0, ttlMs: 0 }),
  );
  return clientOf(connect(endpoints), (q, index) => q.client.call(KV_NAME, commands[index % KEYS]!));
}

/** Each call takes a lock, and writes one key under it. */
function connectLocker(endpoints: readonly string[], chooseName: () => string): Client {
  return clientOf(connect(endpoints), (q, index) =>
    q.lock.withLock(chooseName(), () => q.kv.put(`key-${index % KEYS}`, "value")),
  );
}

async function connectReader(endpoints: readonly string[]): Promise<Client> {
  const q = connect(endpoints);
  await Promise.all(Array.from({ length: RANGE.keys }, (_, index) => q.kv.put(RANGE.prefix + index, "10.0.0.7:8080")));
  const range = { kind: "prefix", from: RANGE.prefix, end: "" } as const;
  const query = kvCodecs.query.encode({ kind: "range", range, after: "", limit: 0, flags: 0, atRevision: 0 });
  return clientOf(q, () => q.client.read(KV_NAME, query));
}

/** Its calls are puts and gets in turn. */
function holdLockAndUseKeys(endpoints: readonly string[], name: string): Promise<PoliteClient> {
  return holdLock(endpoints, name, (q, index) => (index % 2 === 0 ? q.kv.put("polite", "value") : q.kv.get("polite")));
}

async function resultOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return SUCCESS;
  } catch (error) {
    if (error instanceof QuorateError) return `${error.code} (${error.outcome})`;
    if (error instanceof EtcdError) return error.message;
    throw error;
  }
}

function clientOf(q: Quorate, call: (q: Quorate, index: number) => Promise<unknown>): Client {
  return { call: (index) => resultOf(call(q, index)), close: () => q.close() };
}

async function holdLock(
  endpoints: readonly string[],
  name: string,
  call: (q: Quorate, index: number) => Promise<unknown>,
): Promise<PoliteClient> {
  const q = connect(endpoints);
  const held = await q.lock.acquire(name, { timeoutMs: 12 * TIMEOUT_MS });
  return { ...clientOf(q, call), hasKeptLock: async () => held.state !== "lost" };
}

/** Quorate's client talks to the leader, so the callers of etcd's API do too. */
async function findLeader(endpoints: readonly string[]): Promise<string> {
  for (const url of endpoints.map((endpoint) => `http://${endpoint}`)) {
    const client = new EtcdClient(url);
    const { leader, header } = await client.call("Status", {}).finally(() => client.close());
    if (leader === header?.member_id) return url;
  }
  return `http://${endpoints[0]}`;
}

async function connectToEtcd(endpoints: readonly string[]): Promise<Client> {
  const value = Buffer.alloc(TRANSACTION.valueBytes, "x");
  const frames = Array.from({ length: KEYS }, (_, index) => {
    const success = Array.from({ length: TRANSACTION.puts }, (_put, put) => ({
      request_put: { key: Buffer.from(`key-${index}-${put}`), value },
    }));
    return encodeFrame("TxnRequest", { success });
  });
  const caller = new GrpcCaller(await findLeader(endpoints), TIMEOUT_MS);
  const path = grpcPathOf("Txn");
  return { call: (index) => caller.call(path, frames[index % KEYS]!), close: () => caller.close() };
}

/** Like etcd's Go client, it renews after a third of the TTL, and gives the lease up after a TTL without an answer. */
async function holdLease(endpoints: readonly string[], name: string): Promise<PoliteClient> {
  const url = await findLeader(endpoints);
  const granter = new EtcdClient(url);
  const { ID } = await granter.call("LeaseGrant", { TTL: TTL_SECONDS }).finally(() => granter.close());
  const client = new EtcdClient(url, {}, TIMEOUT_MS);
  let renewedMs = performance.now();
  let isLost = false;
  let isClosed = false;
  const renew = async (): Promise<void> => {
    const { TTL } = await client.call("LeaseKeepAlive", { ID });
    isLost ||= TTL <= 0 || performance.now() - renewedMs > 1_000 * TTL_SECONDS;
    renewedMs = performance.now();
  };
  const keepAlive = async (): Promise<void> => {
    while (!isClosed) await pause((await resultOf(renew())) === SUCCESS ? (1_000 * TTL_SECONDS) / 3 : 500);
  };
  void keepAlive();
  return {
    call: () => resultOf(client.call("Put", { key: Buffer.from(name), value: Buffer.from("value") })),
    hasKeptLock: async () => (await resultOf(renew())) === SUCCESS && !isLost,
    close() {
      isClosed = true;
      client.close();
    },
  };
}
