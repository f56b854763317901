/** Measures each common call beside few and beside many of the things that it should not notice. */
import { mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { etcdCodecs, KV_NAME } from "@quorate/kv";
import { LOCK_MACHINE, lockMachine } from "@quorate/lock";
import { SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import {
  connect,
  createNode,
  freePorts,
  fromReducer,
  jobQueue,
  keyed,
  operation,
  type Quorate,
  type QuorateNode,
} from "quorate";

const FEW = 100;
const DAY_MS = 86_400_000;
const CALLERS = 64;
const ROUNDS = 3;
const WARM_UP_ROUNDS = 3;
/** A connection takes 16,384 watches, and a session 10,000 claims. */
const PER_OWNER = 10_000;

/** A command sets the timer of its room, and 0 clears it. */
const alarms = keyed(
  fromReducer({
    name: "alarms",
    version: 1,
    initial: { calls: 0, dueMs: Infinity },
    apply: ({ calls }, afterMs: number, at) => [
      { calls: calls + 1, dueMs: afterMs ? at.logTimeMs + afterMs : Infinity },
      null,
    ],
    timer: { dueMs: ({ dueMs }) => dueMs, fire: ({ calls }) => ({ calls, dueMs: Infinity }) },
  }),
);

interface Stage {
  readonly node: QuorateNode;
  /** The first one makes the measured calls. */
  readonly connections: readonly Quorate[];
  readonly signal: AbortSignal;
}

type Each = (index: number) => Promise<unknown>;

/** Each returns the function that adds one bystander. */
const KINDS: Readonly<Record<string, (stage: Stage) => Each | Promise<Each>>> = {
  watches:
    ({ connections, signal }) =>
    async (index) => {
      const q = connections[index % connections.length]!;
      const [key, options] = [`key-${index}/idle`, { signal }];
      const watch = [
        () => q.kv.watch({ key }, options),
        () => q.kv.watch({ prefix: key }, options),
        () => q.keyspace("used").watch({ prefix: key }, options),
        () => q.keyed(alarms).at(key).watch(options),
        () => q.keyed(alarms).watchAll({ prefix: key, signal }),
      ][Math.floor(index / connections.length) % 5]!;
      void drain(watch(), signal);
      // Lets the node keep up.
      await q.kv.get(key);
    },
  sessions: (stage) => (index) => openSession(stage, index + 1),
  async leases({ connections: [q] }) {
    const call = (command: Parameters<typeof etcdCodecs.command.encode>[0]): Promise<unknown> =>
      q!.client.call(`${KV_NAME}@3`, etcdCodecs.command.encode(command));
    await call({ kind: "open", clusterId: 1 });
    return (index) => call({ kind: "grant", id: `${index + 1}`, ttlSeconds: DAY_MS / 1_000 });
  },
  /** Half of the claims hold a lock, and the others wait for it. */
  locks:
    ({ connections }) =>
    (index) => {
      const wants = [{ lock: `idle-${index >> 1}`, mode: "exclusive", permits: 0, permitsMax: 0 }] as const;
      const terms = { wait: true, delayMs: 0, sessionTtlMs: 10_000, value: new Uint8Array(0) };
      const command = lockMachine.codecs.command.encode({ kind: "acquire", claim: index + 1, wants, ...terms });
      return connections[1 + (index % (connections.length - 1))]!.client.call(LOCK_MACHINE, command);
    },
  timers:
    ({ connections: [q] }) =>
    (index) =>
      q!.keyed(alarms).at(`timer-${index}`).call(DAY_MS),
  jobs:
    ({ connections: [q] }) =>
    (index) =>
      jobQueue(q!, "jobs").add(index, { dueDateMs: Date.now() + DAY_MS }),
  tenants:
    ({ connections: [q] }) =>
    (index) =>
      q!.tenants("idle").at(`${index}`).put("key", ""),
  rooms:
    ({ connections: [q] }) =>
    (index) =>
      q!.keyed(alarms).at(`room-${index}`).call(0),
};

/** @param kinds - by default all of them at once. */
export async function measureBystanders(
  folder: string,
  kinds: readonly string[] | undefined,
  many: number,
  seconds: number,
): Promise<object> {
  const chosen = kinds ?? Object.keys(KINDS);
  const unknown = chosen.find((kind) => !Object.hasOwn(KINDS, kind));
  if (unknown !== undefined) throw new Error(`--only ${unknown}: the kinds are ${Object.keys(KINDS).join(", ")}`);
  const measure = (count: number, rounds: number): Promise<Map<string, number>> =>
    measureBeside(folder, chosen, count, rounds, seconds);
  await measure(FEW, WARM_UP_ROUNDS);
  const [few, crowded] = [await measure(FEW, ROUNDS), await measure(many, ROUNDS)];
  const rows = [...few].map(([call, micros]) => ({
    call,
    cpuMicros: [micros, crowded.get(call)!].map(Math.round),
    ratio: Number((crowded.get(call)! / micros).toFixed(2)),
  }));
  return { kinds: chosen.join(" "), counts: `${FEW} ${many}`, rows };
}

/** Returns the median CPU time of each call, in one node and its clients. */
async function measureBeside(
  parent: string,
  kinds: readonly string[],
  count: number,
  rounds: number,
  seconds: number,
): Promise<Map<string, number>> {
  const data = mkdtempSync(join(resolve(parent), "quorate-test-bystanders-"));
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const limits = { watchersMax: 2 * count + 1_000 };
  const node = await createNode({ cluster: "bench", id: 1, data, peers: { 1: endpoint }, machines: [alarms], limits });
  const connections = Array.from({ length: 2 + Math.ceil(count / PER_OWNER) }, () => connect([endpoint]));
  const stop = new AbortController();
  const stopped: Promise<void>[] = [];
  try {
    for (const kind of kinds) {
      // A log has at most 100,000 sessions, and the connections need some.
      const total = kind === "sessions" ? Math.min(count, 99_000) : count;
      await repeat(await KINDS[kind]!({ node, connections, signal: stop.signal }), (index) => index < total, 512);
    }
    const calls = Object.entries(callsOf(connections[0]!, stop.signal, stopped));
    // The worker first loads its queue.
    for (const [, call] of calls) await call(0);
    const samples = new Map(calls.map(([name]) => [name, [] as number[]]));
    for (let round = 0; round < rounds; round++)
      for (const [name, call] of calls) {
        const [before, endMs] = [process.cpuUsage(), performance.now() + 1_000 * seconds];
        const made = await repeat(call, () => performance.now() < endMs, CALLERS);
        const { user, system } = process.cpuUsage(before);
        samples.get(name)!.push((user + system) / made);
      }
    return new Map([...samples].map(([name, all]) => [name, all.sort((one, other) => one - other)[rounds >> 1]!]));
  } finally {
    stop.abort();
    await Promise.all(stopped);
    await Promise.all(connections.map((q) => q.close()));
    await node.close();
    rmSync(data, { recursive: true });
  }
}

/** @param stopped - gets what ends with `signal`. */
function callsOf(q: Quorate, signal: AbortSignal, stopped: Promise<void>[]): Record<string, Each> {
  const keyOf = (index: number): string => `key-${index % 1_000}`;
  const [rooms, keyspace, jobs] = [q.keyed(alarms), q.keyspace("used"), jobQueue<number>(q, "jobs")];
  const waiting = new Map<number, () => void>();
  stopped.push(jobs.work(({ data }) => waiting.get(data)!(), { concurrency: CALLERS, signal }));
  return {
    put: (index) => q.kv.put(keyOf(index), "value"),
    get: (index) => q.kv.get(keyOf(index), { level: "session" }),
    "keyspace put": (index) => keyspace.put(keyOf(index), "value"),
    "lock and release": (index) => q.lock.withLock(keyOf(index), () => undefined),
    "call to a room": (index) => rooms.at(keyOf(index)).call(0),
    transaction: (index) =>
      q
        .atomic()
        .call(rooms.at(keyOf(index)), 0)
        .do(keyspace, operation.put(keyOf(index), "value"))
        .commit(),
    job: (index) => Promise.all([new Promise<void>((done) => waiting.set(index, done)), jobs.add(index)]),
  };
}

/** Returns the number of calls. */
async function repeat(call: Each, goesOn: (index: number) => boolean, callers: number): Promise<number> {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (goesOn(next)) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, loop));
  return next;
}

function openSession({ node }: Stage, number: number): Promise<void> {
  const command = sessionCommands.encodeOpen({ ttlMs: DAY_MS });
  return new Promise((done, fail) =>
    node.replica.submit({ session: 0, number }, 0, SESSION_MACHINE, command, (error) =>
      error === null ? done() : fail(error),
    ),
  );
}

async function drain(events: AsyncIterable<unknown>, signal: AbortSignal): Promise<void> {
  try {
    for await (const _ of events);
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}
