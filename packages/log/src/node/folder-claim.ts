import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { PRIVATE_FILE_MODE, type QuorateError } from "@quorate/base";
import type { Done } from "../disk/disk.ts";
import { folderInUse } from "../disk/disk-errors.ts";
import { createHeartbeatFile, hasHeartbeat } from "./heartbeat-file.ts";
import { toDiskError } from "./errno.ts";
import { isShared } from "./file-system.ts";
import { isListening, listenAt } from "./folder-socket.ts";

/**
 * The name of the file by which a process claims a folder: `LOCK_<pid>_<host>_<random>`. The
 * process id and the host are only used in error messages. They do not show whether the process is
 * alive, because a process id has no meaning in another container.
 */
const CLAIM_NAME = /^LOCK_(?<pid>\d+)_(?<host>[^_]*)_\w+$/;
/** The file has this suffix until the claim is complete. */
const UNFINISHED_SUFFIX = ".new";
const HOST_LENGTH_MAX = 16;

/** The process that has claimed a folder. */
export interface Holder {
  readonly pid: number;
  readonly host: string;
}

/**
 * Claims a folder for this process. The claim ends when this process releases the folder or
 * terminates, even by a crash.
 *
 * A claim is a Unix socket in the folder. While its process lives, the kernel accepts connections
 * to the socket, even if the process is stopped or busy. This also works from other containers that
 * share the folder. Once the process has ended, the kernel refuses connections. (Node has no file
 * locks, and a process id has no meaning in another container.)
 *
 * A process first listens at its own socket, and then looks for the sockets of others. So if two
 * processes start at the same time, at least one sees the other and gives up. A socket gets its
 * final name only when it already listens. So if a socket with a final name refuses connections,
 * its process has ended.
 *
 * If sockets are not supported, or if other machines may use the folder too, the claim is an
 * ordinary file. Its process updates the modification time of this file twice a second.
 *
 * Errors: `FOLDER_IN_USE`, `NOT_WRITABLE`, `DISK_FULL`, `OVERLOADED`, `LOG_FAILED`.
 *
 * @param lost - called if another process took over the folder. A claim by a socket cannot be lost.
 * A claim by a file is lost only if this process was suspended.
 */
export function claimFolder(folder: string, done: Done<() => void>, lost: (error: QuorateError) => void): void {
  claim(folder, lost).then(
    (release) => done(null, release),
    (error: NodeJS.ErrnoException | QuorateError) => {
      const isQuorateError = "outcome" in error;
      done(isQuorateError ? error : toDiskError("claim", folder, 0, error), () => undefined);
    },
  );
}

/**
 * Returns the process that has claimed the folder; `null` if there is none. Writes nothing.
 *
 * @throws the file system's error.
 */
export async function findHolder(folder: string): Promise<Holder | null> {
  const { holder } = await findClaims(folder, "");
  return holder;
}

async function claim(folder: string, lost: (error: QuorateError) => void): Promise<() => void> {
  const host = hostname()
    .replaceAll(/[^A-Za-z0-9.-]/g, "-")
    .slice(0, HOST_LENGTH_MAX);
  const name = `LOCK_${process.pid}_${host}_${randomBytes(6).toString("hex")}`;
  const reportTakeover = (): void => lost(folderInUse(folder, 0, ""));
  const release =
    (await claimBySocket(folder, name)) ?? (await createHeartbeatFile(join(folder, name), reportTakeover));
  try {
    const { holder, endedClaims } = await findClaims(folder, name);
    if (holder !== null) throw folderInUse(folder, holder.pid, holder.host);
    for (const each of endedClaims) fs.rmSync(join(folder, each), { force: true });
  } catch (error) {
    release();
    throw error;
  }
  return release;
}

/**
 * Claims the folder with a socket. Returns `null` if sockets are not supported here, or if other
 * machines may use the folder too.
 */
async function claimBySocket(folder: string, name: string): Promise<(() => void) | null> {
  if (await isShared(folder)) return null;
  const close = await listenAt(folder, name + UNFINISHED_SUFFIX);
  if (close === null) return null;
  try {
    fs.chmodSync(join(folder, name + UNFINISHED_SUFFIX), PRIVATE_FILE_MODE);
    fs.renameSync(join(folder, name + UNFINISHED_SUFFIX), join(folder, name));
  } catch (error) {
    close();
    // Another process has claimed the folder at the same time, and has removed this unfinished
    // socket.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") throw folderInUse(folder, 0, "");
    throw error;
  }
  return () => {
    fs.rmSync(join(folder, name), { force: true });
    close();
  };
}

/**
 * Finds the claims of other processes. Returns the process that holds the folder, if there is one,
 * and the names of claims whose process has ended.
 */
async function findClaims(
  folder: string,
  ownClaimName: string,
): Promise<{ readonly holder: Holder | null; readonly endedClaims: readonly string[] }> {
  const endedClaims: string[] = [];
  for (const name of fs.readdirSync(folder)) {
    if (name === ownClaimName || !name.startsWith("LOCK_")) continue;
    const claimant = CLAIM_NAME.exec(name)?.groups;
    if (claimant !== undefined && (await isHolderAlive(folder, name))) {
      return { holder: { pid: Number(claimant["pid"]), host: claimant["host"]! }, endedClaims };
    }
    endedClaims.push(name);
  }
  return { holder: null, endedClaims };
}

async function isHolderAlive(folder: string, name: string): Promise<boolean> {
  const stat = fs.lstatSync(join(folder, name), { throwIfNoEntry: false });
  if (stat === undefined) return false;
  return stat.isSocket() ? await isListening(folder, name) : await hasHeartbeat(join(folder, name));
}
