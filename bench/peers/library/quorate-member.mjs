// A process with an embedded node, which answers the requests of `member.ts`. It is JavaScript, so it needs no loader.
import { writeFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { MACHINES } from "./machines.mjs";
import { createNode, QuorateError } from "./quorate.mjs";

const READS_PER_BARRIER = 1_000;

const { id, data, addresses, machine: name, join, profile } = JSON.parse(process.argv[2]);
const { machine, fill, change } = MACHINES[name]();
const inspector = new Session();
if (profile !== undefined) {
  inspector.connect();
  await inspector.post("Profiler.enable");
  await inspector.post("Profiler.start");
}

const node = await createNode({
  cluster: "library",
  id,
  data,
  join,
  peers: new Map(addresses.map((address, index) => [index + 1, address])),
  machines: [machine],
  onFailed(error) {
    console.error(error);
    process.exit(1);
  },
});
const client = node.machine(machine);
let tally = { latenciesMs: [], failed: 0 };
let running = [];
let isStopped = false;

async function keepCalling(entries) {
  while (!isStopped) {
    const index = Math.floor(Math.random() * entries);
    const startedMs = performance.now();
    try {
      await change(client, index);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (tally.failed++ === 0) console.error(`a call failed with ${error.code}: ${error.message}`);
    }
    tally.latenciesMs.push(performance.now() - startedMs);
  }
}

async function readLocally({ entries, seconds }) {
  const local = await node.local(machine);
  const sums = { rounds: 0, readMs: 0, barrierMs: 0 };
  while (sums.readMs + sums.barrierMs < seconds * 1_000) {
    const startedMs = performance.now();
    await local.barrier();
    const passedMs = performance.now();
    for (let count = 0; count < READS_PER_BARRIER; count++) {
      const key = `item/${Math.floor(Math.random() * entries)}`;
      if (local.state.get(key) === undefined) throw new Error(`the local state lacks ${key}`);
    }
    sums.readMs += performance.now() - passedMs;
    sums.barrierMs += passedMs - startedMs;
    sums.rounds++;
  }
  return {
    localReadMicros: (sums.readMs * 1_000) / (sums.rounds * READS_PER_BARRIER),
    barrierMicros: (sums.barrierMs * 1_000) / sums.rounds,
  };
}

const handlers = {
  read: readLocally,
  status() {
    const { role, round, applied, checkpoint } = node.status();
    return { isLeader: role === "leader", term: round, applied, snapshot: checkpoint };
  },
  fill: ({ from, to }) => fill(client, from, to),
  size: () => client.read(null, { level: "stale", at: id }),
  start({ callers, entries }) {
    tally = { latenciesMs: [], failed: 0 };
    isStopped = false;
    running = Array.from({ length: callers }, () => keepCalling(entries));
  },
  async stop() {
    isStopped = true;
    await Promise.all(running);
    const sorted = Float64Array.from(tally.latenciesMs).sort();
    return { calls: sorted.length, failed: tally.failed, p50Ms: sorted[sorted.length >> 1], slowestMs: sorted.at(-1) };
  },
  async snapshot() {
    // A request for the first chunk of the present state makes the replica take a checkpoint.
    const { replica } = node;
    await promisify(replica.snapshot).call(replica, 0, 0, replica.state().revision);
  },
  async profile({ phase }) {
    const stopped = await inspector.post("Profiler.stop");
    writeFileSync(`${profile}-${phase}.cpuprofile`, JSON.stringify(stopped.profile));
    await inspector.post("Profiler.start");
  },
};

for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line);
  console.log(JSON.stringify((await handlers[request.kind](request)) ?? null));
}
process.exit();
