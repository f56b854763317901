import { existsSync } from "node:fs";

import type { FailedNotice, ServeNotice } from "../serve/parent-channel.ts";
import type { UpReplica } from "./up-replica.ts";

/**
 * `quorate up` gives up if no node has made progress for this many milliseconds. On a busy machine,
 * the start of one process may already take most of this time.
 */
export const STALL_TIMEOUT_MS = 60_000;

/** Resolves once all these replicas serve. Must be called when their processes have just been started. */
export async function untilAllReady(members: readonly UpReplica[], folder: string): Promise<void> {
  await failIfStalled(members, Promise.all(members.map((member) => waitUntilReady(member, folder))));
}

/** Resolves once the replica serves. Rejects with a message that says what to do. */
function waitUntilReady(member: UpReplica, folder: string): Promise<void> {
  return new Promise((resolve, reject) => {
    member.process.on("message", (message) => {
      const notice = message as ServeNotice;
      if (notice.kind === "failed") {
        return reject(new Error(`node ${member.id} cannot start. ${adviceFor(member, notice, folder)}`));
      }
      // While a node reads its log, each of its notices counts as progress. While a node waits for
      // something, only a change of the reason counts.
      const isWorking = notice.kind === "ready" || notice.what !== member.waitsFor || !notice.isBlocked;
      if (isWorking) member.lastProgressAtMs = performance.now();
      if (notice.kind === "waiting") member.waitsFor = notice.what;
      else {
        member.isReady = true;
        resolve();
      }
    });
    member.process.on("error", reject);
    member.process.on("exit", () => reject(new Error(`node ${member.id} ended before it was ready`)));
  });
}

function adviceFor(member: UpReplica, { code, message }: FailedNotice, folder: string): string {
  switch (code) {
    case "PORT_IN_USE":
      return `Another program uses ${member.endpoint}. Stop it, or choose other ports with --ports.`;
    case "WIPED":
    case "NOT_FORMED":
      return `Its folder ${member.data} was lost. Start the other nodes with: ${commandHere()} up --without ${member.id}`;
    case "WRONG_CLUSTER":
      return `${member.data} belongs to another cluster: choose another folder with --data.`;
    case "SUPERSEDED":
      return `A failover has left ${member.data} behind. Choose another folder with --data.`;
    case "NOT_WRITABLE":
      return `Make ${folder} writable, or choose another folder with --data.`;
    case "FOLDER_IN_USE":
      return `${message} (FOLDER_IN_USE)`;
    default:
      return `In ${member.data}: ${message} (${code})`;
  }
}

/**
 * Settles when `ready` does. Rejects earlier if no node has made progress for `STALL_TIMEOUT_MS`.
 * The error then names each node that does not serve yet, with the latest reason.
 */
function failIfStalled<T>(members: readonly UpReplica[], ready: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setInterval(() => {
      const progressMs = Math.max(...members.map((member) => member.lastProgressAtMs));
      if (performance.now() - progressMs < STALL_TIMEOUT_MS) return;
      const unreadyMembers = members.filter((member) => !member.isReady);
      const waitReasons = unreadyMembers
        .map((member) => `node ${member.id} (pid ${member.process.pid}) ${member.waitsFor}`)
        .join("; ");
      reject(new Error(`no node has made progress for ${STALL_TIMEOUT_MS / 1_000} seconds: ${waitReasons}`));
    }, 1_000);
    ready.then(resolve, reject).finally(() => clearInterval(timer));
  });
}

/** Returns the command by which the user can run this program from the current folder. */
export function commandHere(): string {
  const isStartOfClone =
    process.env["npm_package_name"] === "quorate" && process.env["npm_lifecycle_event"] === "start";
  return isStartOfClone || existsSync("node_modules/.bin/quorate") ? "npx quorate" : "quorate";
}
