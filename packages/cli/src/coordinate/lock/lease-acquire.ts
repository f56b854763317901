/**
 * Runs `quorate lock acquire`. A lease outlives this process, so the hard part is not to leave one whose id nobody has.
 *
 * 1. The request always has a request id: the user's, or one that is drawn here.
 * 2. The connection closes before the id is printed. That ends the session, and with it a request that still waits.
 * 3. If a signal has arrived by then, or the id cannot be printed, a second connection releases the lease.
 * 4. If the request has an unknown outcome, that connection withdraws it instead.
 *
 * Invariants:
 * - Unless the id is printed, the lease is released, or the message names the request id that finds it.
 * - A lease with the user's request id is never released here, because a repetition may be using it (lock rule 10).
 */
import { fstatSync, readSync, statSync, writeFileSync } from "node:fs";
import { devNull } from "node:os";

import { hasCode, QuorateError, showDuration } from "@quorate/base";
import { type Lease, LEASE_RULES, type LeaseOptions, type LockClient } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";

import { EXIT_LOCK_BUSY, Interruption } from "./exit-codes.ts";
import { ID_VARIABLE, readSecret, reportFailure } from "./lease-use.ts";
import { describeBusy } from "./lock-busy.ts";
import { modeOf, type ModeOptions } from "./lock-mode.ts";
import { type CommonOptions, deadlineOf, timeoutOf, withCluster } from "../../shared/options.ts";
import { printMessage } from "../../shared/output.ts";

const STDOUT = 1;
/** The time for finding out whether a lock was busy, or the cluster silent. */
const DESCRIBE_MS = 2_000;
/** The time for releasing a lease that nobody got. It outlasts an election. */
const GIVE_BACK_MS = 5_000;

export interface LeaseAcquireOptions extends CommonOptions, ModeOptions {
  readonly ttl: number;
  readonly try: boolean;
  readonly delay: number;
  readonly owner?: string;
  readonly requestId?: string;
  readonly quiet: boolean;
}

interface LeaseRequest {
  readonly names: readonly string[];
  readonly terms: LeaseOptions & { readonly requestId: string };
}

/** Returns the exit code. */
export async function acquireLease(names: readonly string[], options: LeaseAcquireOptions): Promise<number> {
  const request = { names, terms: await termsOf(options) };
  let lease: Lease | null = null;
  let failure: unknown = null;
  using interruption = new Interruption();
  try {
    await withCluster(options, async ({ lock }) => {
      lease = await waitForLease(lock, request, options, interruption.signal);
    });
    if (interruption.exitCode === null) {
      printLease(lease!, options);
      return 0;
    }
  } catch (error) {
    failure = error;
  }
  // Nothing is printed before this step, because a write to a closed standard error would end the process.
  const mayExist = lease !== null || (failure instanceof QuorateError && failure.outcome === "unknown");
  const isLeft = mayExist && (options.requestId !== undefined || !(await giveBack(request, lease, options)));
  if (isLeft) failure = leftLeaseError(request, failure, options);
  else if (interruption.exitCode !== null) return interruption.exitCode;
  else if (mayExist && lease === null)
    failure = busyError(`${names.join(", ")} was not granted in time, and the request is withdrawn. Acquire again`);
  if (options.quiet && failure instanceof QuorateError && failure.reason === "lock-busy") return EXIT_LOCK_BUSY;
  const code = reportFailure(failure, options);
  return interruption.exitCode ?? code;
}

async function termsOf(options: LeaseAcquireOptions): Promise<LeaseRequest["terms"]> {
  const { ttl, delay, owner } = options;
  if (options.requestId === undefined && isStdoutClosed()) {
    const message = `standard output is closed, so nobody would learn the id of the lease. Capture the output, or pass --request-id`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  const requestId = options.requestId === undefined ? crypto.randomUUID() : await readSecret(options.requestId);
  if (LEASE_RULES.requestId(requestId) !== "") {
    const message =
      "--request-id is not a random UUID. Draw a new one for each attempt to do the work, as uuidgen does";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  // A repetition must have the same `value`, so the default owner, which names this process, is left to the client.
  const value = owner === undefined ? {} : { value: new TextEncoder().encode(owner) };
  return { ...modeOf(options), ...value, ttlMs: ttl, delayMs: delay, requestId };
}

/** Node replaces a closed descriptor by the null device, which it opens for reading too. `>/dev/null` only opens it for writing. */
function isStdoutClosed(): boolean {
  if (process.platform === "win32") return false;
  const stdout = fstatSync(STDOUT);
  if (!stdout.isCharacterDevice() || stdout.rdev !== statSync(devNull).rdev) return false;
  try {
    return readSync(STDOUT, new Uint8Array(1)) === 0;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EBADF") return false;
    throw error;
  }
}

/** Queues again if the session ends, as it does when this machine has no network for a while. */
async function waitForLease(
  lock: LockClient,
  { names, terms }: LeaseRequest,
  options: LeaseAcquireOptions,
  signal: AbortSignal,
): Promise<Lease> {
  let { timeoutMs } = timeoutOf(options);
  const endMs = deadlineOf({ timeoutMs });
  for (;;) {
    try {
      return await lock.lease(names, { ...terms, ifAvailable: options.try, timeoutMs, signal });
    } catch (error) {
      // A repetition that fails would hide that the first request may have made a lease.
      if (!(error instanceof QuorateError) || error.outcome === "unknown") throw error;
      if (error.code === "DEADLINE")
        throw busyError(await describeBusy(lock, names, { timeoutMs: DESCRIBE_MS, signal }));
      if (error.code !== "SESSION_ENDED") throw error;
    }
    if (timeoutMs > 0) timeoutMs = Math.max(1, Math.ceil(endMs - performance.now()));
  }
}

/** Bypasses `process.stdout`, whose error would come later, and would end the process at once. */
function printLease({ id, token, names, validMs }: Lease, { json }: CommonOptions): void {
  const line = json ? JSON.stringify({ id, token, names, validMs }) : shellLine(id, token);
  try {
    writeFileSync(STDOUT, `${line}\n`);
  } catch (cause) {
    const message = `the id of the lease cannot be printed: ${(cause as Error).message}. Capture the output, and acquire again`;
    throw new QuorateError("NOT_WRITABLE", message, { outcome: "not-applied", cause });
  }
}

/**
 * Returns POSIX shell code that sets the id without exporting it, so that no called script inherits it. An assignment
 * alone would export a variable that is exported already, and any variable under `set -a`. In dash, even `unset` does that.
 */
function shellLine(id: string, token: number): string {
  const assign = `unset ${ID_VARIABLE}; ${ID_VARIABLE}=${id}`;
  const assignUnexported = `case $- in *a*) set +a; ${assign}; set -a;; *) ${assign};; esac`;
  return `${assignUnexported}; export QUORATE_FENCING_TOKEN=${token}`;
}

/**
 * Returns whether the request has certainly left no lease. A further signal ends the attempt.
 *
 * @param lease - null if the outcome of the request is unknown.
 */
async function giveBack(request: LeaseRequest, lease: Lease | null, options: CommonOptions): Promise<boolean> {
  using interruption = new Interruption();
  const limits = { timeoutMs: GIVE_BACK_MS, signal: interruption.signal };
  try {
    await withCluster({ ...options, timeout: GIVE_BACK_MS }, async ({ lock }) => {
      await (lease === null ? withdraw(lock, request, limits) : lock.release(lease.id, limits));
    });
    return true;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    if (error.reason === "lock-busy") return true;
    if (!hasCode(error, "ABORTED") && !options.json)
      printMessage(`cannot withdraw the request: ${error.message} (${error.code})`);
    return false;
  }
}

async function withdraw(lock: LockClient, { names, terms }: LeaseRequest, limits: CallOptions): Promise<void> {
  const { requestId, value } = terms;
  try {
    await lock.withdraw(names, { ...limits, requestId, ...(value === undefined ? {} : { value }) });
  } catch (error) {
    if (!hasCode(error, "NOT_ACTIVE")) throw error;
    // During a rolling upgrade, only a repetition finds the lease.
    const { id } = await lock.lease(names, { ...terms, ...limits, ifAvailable: true });
    await lock.release(id, limits);
  }
}

function leftLeaseError({ names, terms }: LeaseRequest, cause: unknown, options: LeaseAcquireOptions): QuorateError {
  const lock = names.join(", ");
  const flag = options.requestId === undefined ? `--request-id ${terms.requestId}` : "the same --request-id";
  const outage = cause instanceof QuorateError ? cause.detail["outage"] : undefined;
  const message = `no id was printed, but a lease of ${lock} may exist for up to ${showDuration(terms.ttlMs)}. To get its id, repeat the command with ${flag}${outage === undefined ? "" : `\n${outage}`}`;
  const code = cause instanceof QuorateError ? cause.code : "ABORTED";
  return new QuorateError(code, message, { outcome: "unknown", detail: { lock }, cause, reason: null });
}

function busyError(message: string): QuorateError {
  return new QuorateError("DEADLINE", message, { outcome: "not-applied", reason: "lock-busy" });
}
