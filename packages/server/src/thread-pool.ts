import { readdirSync, readFileSync, stat } from "node:fs";

const DEFAULT_THREADS = 4;
/** Besides its pool, a process of Node has the main thread, and five threads for V8. */
const OTHER_THREADS = 6;

export interface ThreadPool {
  readonly threads: number;
  /** What `UV_THREADPOOL_SIZE` asks for. */
  readonly wanted: number;
}

/**
 * Returns the size of Node's thread pool. The pool reads `UV_THREADPOOL_SIZE` at its first use, and the loader of ES
 * modules is such a use. So a value that the process has set itself may have come too late. Only Linux tells.
 */
export function measureThreadPool(): ThreadPool {
  const value = process.env["UV_THREADPOOL_SIZE"];
  const wanted = Number.parseInt(value ?? "") || DEFAULT_THREADS;
  if (value === undefined || !isShortOfThreads(value, wanted)) return { threads: wanted, wanted };
  return { threads: Math.min(wanted, DEFAULT_THREADS), wanted };
}

function isShortOfThreads(value: string, wanted: number): boolean {
  try {
    if (readFileSync("/proc/self/environ", "latin1").split("\0").includes(`UV_THREADPOOL_SIZE=${value}`)) return false;
    // Starts the pool, if nothing has.
    stat(".", () => undefined);
    return readdirSync("/proc/self/task").length < wanted + OTHER_THREADS;
  } catch {
    // Without /proc, there is nothing better than the variable.
    return false;
  }
}
