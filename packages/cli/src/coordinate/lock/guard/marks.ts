/**
 * Marks that a command's processes inherit. On Linux, they identify a daemon that has left the
 * command's process tree, group and session before anybody saw it there.
 *
 * One mark is a variable in the environment, which `env -i` and process titles erase. The other is
 * the soft limit on file locks, which Linux no longer enforces (getrlimit(2)) and still passes on.
 */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";

import { readProcFile } from "./process-table.ts";

/** If a guarded command starts another one, the variable of the inner command has both marks. */
const VARIABLE = "QUORATE_GUARD";

export function createMark(): string {
  return String(randomInt(2 ** 47, 2 ** 48));
}

/** Marks the processes that this one starts from now on. Returns the variables that they need. */
export function markChildren(mark: string): Readonly<Record<string, string>> {
  // Without `prlimit` (BusyBox), or below a hard limit, the variable is the only mark.
  if (process.platform === "linux")
    spawnSync("prlimit", [`--pid=${process.pid}`, `--locks=${mark}:`], { stdio: "ignore" });
  const outer = process.env[VARIABLE];
  return { [VARIABLE]: outer === undefined ? mark : `${outer},${mark}` };
}

export function hasMark(pid: number, mark: string): boolean {
  if (/^Max file locks +(\d+)/m.exec(readProcFile(pid, "limits"))?.[1] === mark) return true;
  const variables = readProcFile(pid, "environ").split("\0");
  return variables.some((variable) => variable.startsWith(`${VARIABLE}=`) && variable.includes(mark));
}
