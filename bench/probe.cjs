// Loaded by `--require` into each Node process of a measurement. It counts full collections, and takes CPU profiles. See probes.ts.
const { once } = require("node:events");
const { writeFileSync } = require("node:fs");
const { Session } = require("node:inspector/promises");
const { createServer } = require("node:net");
const { join } = require("node:path");
const { constants, PerformanceObserver } = require("node:perf_hooks");
const { createInterface } = require("node:readline");
const { setFlagsFromString } = require("node:v8");
const { isMainThread } = require("node:worker_threads");

let fullCollections = 0;
let profiler = null;

const handlers = {
  async begin({ isProfiled }) {
    fullCollections = 0;
    if (!isProfiled) return null;
    profiler = new Session();
    profiler.connect();
    await profiler.post("Profiler.enable");
    await profiler.post("Profiler.start");
    return null;
  },
  async end({ profile }) {
    const counted = fullCollections;
    if (profiler === null) return counted;
    writeFileSync(profile, JSON.stringify((await profiler.post("Profiler.stop")).profile));
    profiler.disconnect();
    profiler = null;
    return counted;
  },
};

function countCollections(list) {
  for (const { detail } of list.getEntries())
    if (detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) fullCollections++;
}

async function answer(socket) {
  const [line] = await once(createInterface(socket), "line");
  const request = JSON.parse(line);
  socket.end(JSON.stringify(await handlers[request.kind](request)));
}

if (isMainThread) {
  // A side rests between its turns. V8 would then shrink its heap, which it does not do under a steady load.
  setFlagsFromString("--memory-reducer-gc-count=0");
  new PerformanceObserver(countCollections).observe({ type: "gc" });
  // A failure ends the process, as an unhandled rejection.
  createServer((socket) => void answer(socket))
    .listen(join(process.env.QUORATE_BENCH_PROBES, String(process.pid)))
    .unref();
}
