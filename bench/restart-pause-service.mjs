// The service of restart-pause.ts. It reports once, and is then killed.
import { pathToFileURL } from "node:url";

const [checkout, data, count, phase] = process.argv.slice(2);
const { createNode, freePorts, fromReducer, PersistentMap } = await import(pathToFileURL(`${checkout}/dist/index.js`));
const RECORDS = Number(count);
const RECORDS_PER_FILL = 1_000;
/** These small commands follow the fill, so that the start has a log to replay. */
const CHANGES = 80_000;
const CALLERS = 256;
const PATIENT = { timeoutMs: 120_000 };

const accounts = fromReducer({
  name: "accounts",
  version: 1,
  initial: PersistentMap.empty(),
  apply(state, { from, end, cents }) {
    for (let id = from; id < end; id++)
      state = state.with(`account ${id}`, { owner: `owner ${id}`, cents, isOpen: true });
    return [state, null];
  },
  query: (state) => state.size,
});

async function start() {
  const peers = { 1: `127.0.0.1:${(await freePorts(1))[0]}` };
  return createNode({ cluster: "bench", id: 1, data, peers, machines: [accounts], onWaiting() {} });
}

async function fill() {
  const client = (await start()).machine(accounts);
  for (let from = 0; from < RECORDS; from += RECORDS_PER_FILL)
    await client.call({ from, end: Math.min(RECORDS, from + RECORDS_PER_FILL), cents: 0 }, PATIENT);
  let left = CHANGES;
  const change = async () => {
    while (left-- > 0) {
      const from = Math.floor(Math.random() * RECORDS);
      await client.call({ from, end: from + 1, cents: left }, PATIENT);
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, change));
  return {};
}

/** Unlike the clock, the CPU time of this thread leaves out what other processes take. */
function cpuMs() {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

async function restart() {
  const beganMs = performance.now();
  let last = { cpuMs: cpuMs(), clockMs: beganMs };
  const longest = { cpuMs: 0, clockMs: 0 };
  const look = () => {
    const now = { cpuMs: cpuMs(), clockMs: performance.now() };
    for (const name of ["cpuMs", "clockMs"]) longest[name] = Math.max(longest[name], now[name] - last[name]);
    last = now;
  };
  setInterval(look, 1);
  const node = await start();
  const records = await node.machine(accounts).read(null, PATIENT);
  look();
  if (records !== RECORDS) throw new Error(`the node has ${records} of ${RECORDS} records`);
  return {
    records,
    replayedCommands: node.replica.state().commandsApplied,
    startMs: Math.round(last.clockMs - beganMs),
    longestPauseCpuMs: Math.round(longest.cpuMs),
    longestPauseMs: Math.round(longest.clockMs),
  };
}

process.send(await (phase === "fill" ? fill() : restart()));
