/** Measures the CPU time of each test file. On a busy machine, the time on the clock says little. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { test } from "node:test";

/** Linux counts in these units, whatever the rate of its timer. */
const TICKS_PER_SECOND = 100;

/** Returns the time of this process and, on Linux, of the processes that it started and that have ended. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1e6;
  if (!existsSync("/proc/self/stat")) return own;
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ");
  return own + (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
}

let countedSeconds = 0;
let countedWallSeconds = 0;

/** Runs in a process with tests, after `file` has declared its own. Appends the time of `file` to `log`. */
export function measure(file: string, log: string, isLast: boolean): void {
  const record = (): void => {
    const [seconds, wallSeconds] = [cpuSeconds(), process.uptime()];
    appendFileSync(log, `${JSON.stringify([seconds - countedSeconds, wallSeconds - countedWallSeconds, file])}\n`);
    [countedSeconds, countedWallSeconds] = [seconds, wallSeconds];
  };
  if (isLast) process.on("exit", record);
  else test(`end of ${file}`, record);
}

export function printTimes(log: string): void {
  const lines = readFileSync(log, "utf8").trimEnd().split("\n");
  const times = lines.map((line) => JSON.parse(line) as [seconds: number, wallSeconds: number, file: string]);
  const sumOf = (column: 0 | 1): number => times.reduce((sum, row) => sum + row[column], 0);
  times.push([sumOf(0), sumOf(1), "all files"]);
  console.log("   CPU s   wall s");
  for (const [seconds, wallSeconds, file] of times.sort(([one], [other]) => one - other))
    console.log(`${seconds.toFixed(1).padStart(8)} ${wallSeconds.toFixed(1).padStart(8)}  ${file}`);
}
