/** Runs the commands for a lock that was acquired earlier: `lock extend`, `lock release --id` and `lock validate`. */
import { text } from "node:stream/consumers";

import { hasCode, QuorateError, showDuration } from "@quorate/base";
import { decodeLeaseId } from "@quorate/lock";

import { EXIT_LOCK_BUSY, EXIT_LOCK_LOST, EXIT_NO_CLUSTER } from "./exit-codes.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";
import { print, printError, printJson, printMessage } from "../../shared/output.ts";

/**
 * The shell variable that `lock acquire` sets. No command reads it from the environment, which does not tell a
 * script's own lease from that of its caller.
 */
export const ID_VARIABLE = "QUORATE_LEASE_ID";

/** Returns the shell line that passes the id to a command. `echo` is built in, so `ps` does not show the id. */
export function lineWithId(command: "extend" | "release"): string {
  return `echo "$${ID_VARIABLE}" | quorate lock ${command} --id -`;
}

export interface LeaseIdOptions extends CommonOptions {
  readonly id?: string;
}

export interface LeaseExtendOptions extends LeaseIdOptions {
  readonly ttl?: number;
}

/** Returns the exit code. The output leaves out the id, because scripts send it to their logs. */
export async function extendLease(options: LeaseExtendOptions): Promise<number> {
  const id = await readId(options, "extend");
  const ttl = options.ttl === undefined ? {} : { ttlMs: options.ttl };
  try {
    const lease = await withCluster(options, ({ lock }) => lock.extend(id, { ...timeoutOf(options), ...ttl }));
    const { token, names, validMs } = lease;
    if (options.json) printJson({ token, names, validMs });
    else print(`the lease of ${names.join(", ")} is valid for ${showDuration(lease.remainingMs())}`);
    return 0;
  } catch (error) {
    return reportFailure(error, options);
  }
}

/** Returns the exit code. */
export async function releaseLease(options: LeaseIdOptions): Promise<number> {
  const id = await readId(options, "release");
  const names = decodeLeaseId(id).locks;
  try {
    const released = await withCluster(options, ({ lock }) => lock.release(id, timeoutOf(options)));
    if (options.json) printJson({ names, released });
    else if (released) print(`released ${names.join(", ")}`);
    else printMessage(`the lease of ${names.join(", ")} had ended already, so somebody else may have had the lock`);
    return released ? 0 : EXIT_LOCK_LOST;
  } catch (error) {
    return reportFailure(error, options);
  }
}

/** Returns the exit code. */
export async function validateToken(name: string, token: number, options: CommonOptions): Promise<number> {
  try {
    const held = await withCluster(options, ({ lock }) => lock.validate(name, token, timeoutOf(options)));
    if (options.json) printJson({ lock: name, token, held });
    else print(`${name} is ${held ? "held" : "not held"} with the fencing token ${token}`);
    return held ? 0 : EXIT_LOCK_LOST;
  } catch (error) {
    return reportFailure(error, options);
  }
}

/** Prints an error that has an exit code of its own, and returns that code. Throws any other. */
export function reportFailure(error: unknown, { json }: CommonOptions): number {
  const code = exitCodeOf(error);
  if (code === null) throw error;
  printError(error, json);
  return code;
}

function exitCodeOf(error: unknown): number | null {
  if (!(error instanceof QuorateError)) return null;
  if (error.reason === "lock-busy") return EXIT_LOCK_BUSY;
  if (error.code === "LOCK_LOST") return EXIT_LOCK_LOST;
  if (hasCode(error, "NO_REPLICA", "NO_LEADER", "DEADLINE")) return EXIT_NO_CLUSTER;
  // The caller knows the signal, and with it the exit code.
  return hasCode(error, "ABORTED") ? 1 : null;
}

/** Returns the value of a flag, or standard input if that is `-`. */
export async function readSecret(value: string): Promise<string> {
  return (value === "-" ? await text(process.stdin) : value).trim();
}

async function readId({ id }: LeaseIdOptions, command: "extend" | "release"): Promise<string> {
  if (id === undefined) {
    const force =
      command === "release" ? "\nTo take a lock from its holder, write: quorate lock release NAME --force" : "";
    const message = `the id of the lease is missing. It is never read from the environment, where it may be that of a calling script. In the script that has acquired the lease, write: ${lineWithId(command)}${force}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  const given = await readSecret(id);
  if (given === "") {
    const message = `the id of the lease is empty, so there is nothing to ${command}. ${ID_VARIABLE} is set only in a script that has acquired a lease, and not in the scripts that it calls`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  // Throws for anything but an id, before a connection is opened.
  decodeLeaseId(given);
  return given;
}
