import { execFileSync } from "node:child_process";

/** Starts the same threads as a node: a worker, like its watchdog, and the thread pool, which `readFile` uses. */
const PRINT_STATUS = `
  const worker = new worker_threads.Worker("setInterval(() => {}, 1000)", { eval: true });
  worker.on("online", async () => {
    console.log(await fs.promises.readFile("/proc/self/status", "utf8"));
    await worker.terminate();
  });`;

/**
 * Returns how much of `ulimit -d` a node needs before it runs any code, in KiB. It is mostly address space that is never
 * used: the stacks of 16 pool threads and the code range that V8 reserves for each isolate.
 */
export function measureReservedKiB(): number {
  const env = { ...process.env, UV_THREADPOOL_SIZE: "16" };
  const status = execFileSync(process.execPath, ["--eval", PRINT_STATUS], { env, encoding: "utf8" });
  return Number(/^VmData:\s+(\d+) kB$/mu.exec(status)![1]);
}
