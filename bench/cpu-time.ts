import { readdirSync, readFileSync } from "node:fs";
import { sum } from "./sum.ts";

/**
 * Clock ticks per second in `/proc` (USER_HZ, proc(5)). Linux reports 100 on every platform that
 * Node supports.
 */
const TICKS_PER_SECOND = 100;

/**
 * Returns the processor time that a process has used so far, in microseconds. It includes all
 * threads, in user mode and in the kernel. Returns null if `/proc` does not exist, or has no such
 * process.
 */
export function cpuMicros(pid: number): number | null {
  return sumOfFields(pid, [14, 15]);
}

/** Like `cpuMicros`, but with all descendants of the process, also those that have ended. */
export function familyCpuMicros(pid: number): number | null {
  const own = sumOfFields(pid, [14, 15, 16, 17]);
  const children = readProc(`${pid}/task/${pid}/children`)?.match(/\d+/gu) ?? [];
  return own === null ? null : own + sum(children.map((child) => familyCpuMicros(Number(child)) ?? 0));
}

/** Returns the processor time of the living threads of a process. Unlike `cpuMicros`, it is not rounded to ticks of 10 ms. */
export function threadsCpuMicros(pid: number): number {
  const nanosOf = (thread: string): number => Number.parseInt(readProc(`${pid}/task/${thread}/schedstat`) ?? "0");
  return sum(readdirSync(`/proc/${pid}/task`).map(nanosOf)) / 1_000;
}

/** Returns how many bytes a process has written to disks so far; null as for `cpuMicros`. */
export function writtenBytes(pid: number): number | null {
  const bytes = readProc(`${pid}/io`)?.match(/^write_bytes: (\d+)$/mu)?.[1];
  return bytes === undefined ? null : Number(bytes);
}

/** Returns how often the main thread of a process has gone to sleep so far; NaN without `/proc`. */
export function countWakeUps(pid: number): number {
  return Number(readProc(`${pid}/status`)?.match(/^voluntary_ctxt_switches:\s+(\d+)$/mu)?.[1]);
}

/** Returns how many system calls of a process have written to files, sockets and pipes so far; NaN without `/proc`. */
export function countWrites(pid: number): number {
  return Number(readProc(`${pid}/io`)?.match(/^syscw: (\d+)$/mu)?.[1]);
}

/** Fields 14 and 15 are the user time and the system time, 16 and 17 those of the children that have ended. */
function sumOfFields(pid: number, numbers: readonly number[]): number | null {
  const stat = readProc(`${pid}/stat`);
  if (stat === null) return null;
  // Field 2, the program name in brackets, may contain spaces, so we split only the text after it.
  // So `fields` begins with field 3.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (sum(numbers.map((number) => Number(fields[number - 3]))) * 1_000_000) / TICKS_PER_SECOND;
}

function readProc(path: string): string | null {
  try {
    return readFileSync(`/proc/${path}`, "utf8");
  } catch (error) {
    if (!["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    return null;
  }
}
