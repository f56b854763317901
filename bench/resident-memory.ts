import { readFileSync } from "node:fs";

/**
 * Returns the resident memory of a process in MiB, from VmRSS in /proc/PID/status, which is in kB
 * (proc(5)).
 */
export function residentMiB(pid: number): number {
  return readMiB(pid, /VmRSS:\s+(\d+)/);
}

export function peakResidentMiB(pid: number): number {
  return readMiB(pid, /VmHWM:\s+(\d+)/);
}

function readMiB(pid: number, field: RegExp): number {
  return Math.round(Number(field.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024);
}
