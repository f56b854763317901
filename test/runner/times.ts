/** Measures the CPU time of the tests. On a busy machine, the time on the clock says little. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { test } from "node:test";

/** Linux counts in these units, whatever the rate of its timer. */
const TICKS_PER_SECOND = 100;

type Time = readonly [cpuSeconds: number, wallSeconds: number, name: string];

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

/** Runs in a process with tests, after `file` has declared its own. Appends the time since the last measured file to `log`. */
export function measure(file: string, log: string, isLast: boolean): void {
  const record = (): void => {
    const [seconds, wallSeconds] = [cpuSeconds(), process.uptime()];
    const time: Time = [seconds - countedSeconds, wallSeconds - countedWallSeconds, file];
    appendFileSync(log, `${JSON.stringify(time)}\n`);
    [countedSeconds, countedWallSeconds] = [seconds, wallSeconds];
  };
  if (isLast) process.on("exit", record);
  else test(`end of ${file}`, record);
}

function sum(times: readonly Time[], name: string): Time {
  const sumOf = (column: 0 | 1): number => times.reduce((total, time) => total + time[column], 0);
  return [sumOf(0), sumOf(1), name];
}

function printTable(times: readonly Time[]): void {
  console.log("   CPU s   wall s");
  for (const [seconds, wallSeconds, name] of times.toSorted(([one], [other]) => one - other))
    console.log(`${seconds.toFixed(1).padStart(8)} ${wallSeconds.toFixed(1).padStart(8)}  ${name}`);
}

/** Prints the times of the folders in `test/`. The files of one process are always in the same folder. */
export function printTimes(log: string, listsFiles: boolean): void {
  const lines = readFileSync(log, "utf8").split("\n").slice(0, -1);
  const times = lines.map((line) => JSON.parse(line) as Time);
  if (listsFiles) printTable(times);
  const folders = Map.groupBy(times, ([, , file]) => file.split("/", 2).join("/"));
  printTable([...[...folders].map(([folder, ofFolder]) => sum(ofFolder, folder)), sum(times, "all folders")]);
}
