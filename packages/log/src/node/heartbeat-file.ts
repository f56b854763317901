import * as fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { PRIVATE_FILE_MODE } from "@quorate/base";

/** Time between two heartbeats, which are updates of the file's modification time. */
const HEARTBEAT_MS = 500;
/** A file without a heartbeat for this long belongs to a process that has ended. */
const SILENCE_MS_MAX = 5_000;
/** Time between two checks whether the file of another process has had a heartbeat. */
const CHECK_MS = 250;

/**
 * Creates a file that shows that this process is alive: its modification time is updated twice a
 * second. Returns a function that removes the file.
 *
 * @param removed - called if another process removed the file.
 */
export async function createHeartbeatFile(path: string, removed: () => void): Promise<() => void> {
  await fs.promises.writeFile(path, "", { flag: "wx", mode: PRIVATE_FILE_MODE });
  const timer = setInterval(() => {
    const now = new Date();
    fs.utimes(path, now, now, (error) => {
      // `ENOENT` means that another process removed the file. Ignore all other errors. Either they
      // are temporary, or the log fails for the same reason and reports it.
      if (error?.code !== "ENOENT" || isReleased) return;
      isReleased = true;
      clearInterval(timer);
      removed();
    });
  }, HEARTBEAT_MS);
  timer.unref();
  let isReleased = false;
  return () => {
    isReleased = true;
    clearInterval(timer);
    fs.rmSync(path, { force: true });
  };
}

/**
 * Whether the process that owns the file is alive. Waits up to five seconds for this process to
 * update the modification time.
 */
export async function hasHeartbeat(path: string): Promise<boolean> {
  const initialModifiedMs = readModifiedMs(path);
  for (let waitedMs = 0; waitedMs < SILENCE_MS_MAX; waitedMs += CHECK_MS) {
    await sleep(CHECK_MS);
    const modifiedMs = readModifiedMs(path);
    if (modifiedMs === null) return false;
    if (modifiedMs !== initialModifiedMs) return true;
  }
  return false;
}

/**
 * Returns the modification time; `null` if the file is gone. Opens the file first, because a
 * network file system may otherwise return an outdated time.
 */
function readModifiedMs(path: string): number | null {
  try {
    const descriptor = fs.openSync(path, "r");
    const { mtimeMs } = fs.fstatSync(descriptor);
    fs.closeSync(descriptor);
    return mtimeMs;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}
