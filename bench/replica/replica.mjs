// A process that applies batches to one composed machine, and answers the requests of measure.ts.
// It is bundled with the source of a checkout, which may be of an earlier release.
import { Session } from "node:inspector/promises";
import { createInterface } from "node:readline";
import { getHeapStatistics } from "node:v8";

const settings = JSON.parse(process.argv[2]);
const inspector = new Session();

async function countFunctionCalls() {
  const { result } = await inspector.post("Profiler.takePreciseCoverage");
  return result.flatMap(({ functions }) => functions).reduce((sum, { ranges }) => sum + ranges[0].count, 0);
}

// V8 counts the calls of a function only if it has not compiled the function before.
if (settings.countsCalls) {
  inspector.connect();
  await inspector.post("Profiler.enable");
  await inspector.post("Profiler.startPreciseCoverage", { callCount: true });
}
const { startLog } = await import("./log.mjs");
const log = startLog(settings);

function readThreadMicros() {
  // Linux updates the time of a running thread only at a tick, or when it is asked for that of the whole process.
  process.cpuUsage();
  const { user, system } = process.threadCpuUsage();
  return user + system;
}

const handlers = {
  apply({ batches }) {
    let micros = 0;
    const heapGrowths = [];
    for (let count = 0; count < batches; count++) {
      const batch = log.makeBatch();
      const [heapBytes, startedMicros] = [getHeapStatistics().used_heap_size, readThreadMicros()];
      log.apply(batch);
      micros += readThreadMicros() - startedMicros;
      heapGrowths.push(getHeapStatistics().used_heap_size - heapBytes);
    }
    return { micros, heapGrowths };
  },
  async countCalls() {
    const batch = log.makeBatch();
    await countFunctionCalls();
    log.apply(batch);
    return countFunctionCalls();
  },
};

for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line);
  console.log(JSON.stringify(await handlers[request.kind](request)));
}
