import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";

/** A process that has not ended. */
export interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** 0 if the system does not tell. */
  readonly session: number;
  /** The start time, in the system's own format. It tells apart processes that got the same id. */
  readonly started: string;
}

/** Lists the processes of this machine, without zombies. Throws if the system does not show them. */
export function listProcesses(): readonly ProcessRow[] {
  if (!existsSync("/proc/self/stat")) return listFromPs();
  if (readlinkSync("/proc/self") !== String(process.pid)) throw new Error("/proc belongs to another PID namespace");
  return listFromProc();
}

export function listFromProc(): readonly ProcessRow[] {
  return readdirSync("/proc").flatMap((name) => {
    const stat = /^\d+$/.test(name) ? readProcFile(Number(name), "stat") : "";
    if (stat === "") return [];
    // Field 2 of proc_pid_stat(5) is the process title, which may contain spaces and parentheses.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const field = (number: number): string => fields[number - 3]!;
    // A process whose main thread has ended looks like a zombie while its other threads run.
    if ("ZX".includes(field(3)) && Number(field(20)) <= 1) return [];
    const [parent, group, session] = [Number(field(4)), Number(field(5)), Number(field(6))];
    return [{ pid: Number(name), parent, group, session, started: field(22) }];
  });
}

export function listFromPs(): readonly ProcessRow[] {
  // One `-o` for each column: BSD reads everything after the first `=` as the header.
  const columns = ["pid", "ppid", "pgid", "stat", "lstart"].flatMap((column) => ["-o", `${column}=`]);
  const env = { PATH: `/bin:/usr/bin:${process.env["PATH"]}`, LC_ALL: "C", TZ: "UTC" };
  const lines = execFileSync("ps", ["-A", ...columns], {
    encoding: "latin1",
    env,
    stdio: "pipe",
    maxBuffer: Infinity,
  }).split("\n");
  return lines.flatMap((line) => {
    const [pid, parent, group, state = "Z", ...started] = line.trim().split(/\s+/);
    if (state.startsWith("Z")) return [];
    return [{ pid: Number(pid), parent: Number(parent), group: Number(group), session: 0, started: started.join(" ") }];
  });
}

const GONE_OR_FOREIGN: ReadonlySet<string | undefined> = new Set(["ENOENT", "ESRCH", "EACCES", "EPERM"]);

/** Returns an empty text if the process has ended or belongs to another user, or without `/proc`. */
export function readProcFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "latin1");
  } catch (error) {
    if (GONE_OR_FOREIGN.has((error as NodeJS.ErrnoException).code)) return "";
    throw error;
  }
}
