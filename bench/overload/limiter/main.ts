// Bounds the CPU time of the nodes of `bench overload`: `main.ts SHARE PID...`. It has a process of its own, because the
// busy event loop of the generator would resume the nodes too late.
import { CpuLimit } from "../../cpu-limit.ts";

/** As under Linux's CPU quota, whose period is 100 ms. Longer pauses would cause elections by themselves. */
const PAUSE_MS_MAX = 80;

const [share, ...pids] = process.argv.slice(2).map(Number);
const nodes = pids.map((pid) => ({ pid, kill: (signal?: NodeJS.Signals | number) => process.kill(pid, signal) }));
const limit = new CpuLimit(nodes, share!, PAUSE_MS_MAX);
process.on("disconnect", () => limit[Symbol.dispose]());
process.on("message", () => process.send!("limiting"));
