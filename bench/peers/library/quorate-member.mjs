// A process with an embedded node or a remote client, which answers the requests of `member.ts`. It is JavaScript, so it needs no loader.
import { createHistogram } from "node:perf_hooks";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { takeLatencies } from "../latencies.mjs";
import { MACHINES } from "./machines.mjs";
import { connect, createNode, QuorateError } from "./quorate.mjs";

const READS_PER_BARRIER = 1_000;

const settings = JSON.parse(process.argv[2]);
const { id, data, addresses, join } = settings;
const { machine, fill, change } = MACHINES[settings.machine](settings);

function startNode() {
  return createNode({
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
}

const node = id === null ? null : await startNode();
const client = (node ?? connect(addresses)).machine(machine);
const latencies = createHistogram();
let turn = { startedMs: 0, calls: 0, failed: 0 };
let running = [];
let isStopped = false;

async function keepCalling(entries) {
  for (let nowMs = performance.now(); !isStopped;) {
    const sentMs = nowMs;
    try {
      await change(client, Math.floor(Math.random() * entries));
      turn.calls++;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (turn.failed++ === 0) console.error(`a call failed with ${error.code}: ${error.message}`);
    }
    nowMs = performance.now();
    latencies.record(Math.ceil(1_000 * (nowMs - sentMs)) || 1);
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
    turn = { startedMs: performance.now(), calls: 0, failed: 0 };
    isStopped = false;
    running = Array.from({ length: callers }, () => keepCalling(entries));
  },
  async stop() {
    isStopped = true;
    await Promise.all(running);
    return { calls: turn.calls, failed: turn.failed, seconds: (performance.now() - turn.startedMs) / 1_000 };
  },
  latencies: () => takeLatencies(latencies),
  async snapshot() {
    // A request for the first chunk of the present state makes the replica take a checkpoint.
    const { replica } = node;
    await promisify(replica.snapshot).call(replica, 0, 0, replica.state().revision);
  },
};

for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line);
  console.log(JSON.stringify((await handlers[request.kind](request)) ?? null));
}
process.exit();
