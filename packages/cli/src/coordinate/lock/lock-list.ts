import { QuorateError, showDuration } from "@quorate/base";
import type { LockClient, LockListing } from "@quorate/lock";
import type { Quorate } from "@quorate/sdk";

import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../../shared/output.ts";

/** Reads all pages. They are not one snapshot. */
export async function* listLocks(
  lock: LockClient,
  options: { readonly timeoutMs: number; readonly prefix?: string },
): AsyncGenerator<LockListing> {
  for (let after = ""; ;) {
    const { locks, more } = await lock.list({ ...options, after });
    yield* locks;
    if (!more) return;
    after = locks.at(-1)!.name;
  }
}

/** Runs `quorate lock list`. */
export async function showLocks(prefix: string, options: CommonOptions): Promise<void> {
  let locks: LockListing[] = [];
  try {
    await withCluster(options, async (quorate) => {
      for await (const listing of listLocks(quorate.lock, { ...timeoutOf(options), prefix })) locks.push(listing);
      // Holders with a session write regularly, but a lease may be alone in the cluster for hours.
      const leased = locks.find(({ occupants }) => occupants.some(({ isLease }) => isLease));
      if (leased === undefined) return;
      const logTimeMs = await readLogTime(quorate, leased.name, options);
      locks = locks.map((listing) => ({ ...listing, logTimeMs }));
    });
  } catch (error) {
    if (error instanceof QuorateError && error.code === "DENIED" && prefix === "" && !options.json)
      printMessage("if your token has rights only to some locks, name their prefix: quorate lock list PREFIX");
    throw error;
  }
  if (options.json) return printJson({ locks: locks.map(toJson), more: false });
  if (locks.length === 0) return print(`no lock${describePrefix(prefix)} is held`);
  printTable(["lock", "state", "holder", "for", "left", "token", "session", "deadline"], locks.flatMap(toRows));
  for (const { name, occupants, occupantCount, waiters, waiterCount } of locks) {
    if (occupantCount > occupants.length)
      printMessage(`${name} has ${occupantCount} holders; the first ${occupants.length} are shown`);
    if (waiterCount > waiters.length)
      printMessage(`${name} has ${waiterCount} waiters; the first ${waiters.length} are shown`);
  }
}

/** Runs `quorate lock audit`. */
export async function showForcedReleases(prefix: string, options: CommonOptions): Promise<void> {
  const { releases, logTimeMs } = await withCluster(options, async (quorate) => {
    const entries = await quorate.lock.audit(timeoutOf(options));
    const matching = entries.filter((entry) => entry.lock.startsWith(prefix));
    return { releases: matching, logTimeMs: await readLogTime(quorate, "any", options) };
  });
  if (options.json) return printJson({ logTimeMs, releases });
  if (releases.length === 0) return print(`no forced release of a lock${describePrefix(prefix)} is recorded`);
  printTable(
    ["lock", "ago", "how", "tokens", "from sessions or leases", "by session", "reason"],
    releases.map((release) => [
      release.lock,
      showDuration(logTimeMs - release.logTimeMs),
      release.now ? "at once" : "revoked",
      release.taken.map(([, token]) => token).join(","),
      release.taken.map(([session]) => session).join(","),
      release.session || "-",
      release.reason.replace(/\p{Cc}/gu, " "),
    ]),
  );
}

/**
 * Returns the present log time. A read has that of the last write, which is long ago in an idle cluster.
 *
 * @param name - any lock to which the client has the right.
 */
async function readLogTime({ client, lock }: Quorate, name: string, options: CommonOptions): Promise<number> {
  const limit = timeoutOf(options);
  // Opening a session is a write.
  await client.session(limit).catch((error: unknown) => {
    if (!(error instanceof QuorateError)) throw error;
    printMessage(`ages count only up to the last write, because the cluster takes none now (${error.code})`);
  });
  return (await lock.describe(name, limit)).logTimeMs;
}

function describePrefix(prefix: string): string {
  return prefix === "" ? "" : ` with the prefix ${JSON.stringify(prefix)}`;
}

function toJson(lock: LockListing): unknown {
  const withHolder = <C extends { readonly value: Uint8Array }>({ value, ...lockRequest }: C): unknown => ({
    ...lockRequest,
    holder: new TextDecoder().decode(value),
  });
  return { ...lock, occupants: lock.occupants.map(withHolder), waiters: lock.waiters.map(withHolder) };
}

/**
 * Returns one table row per holder and waiter. The column `left` shows how long the client would
 * keep its lock request if it sent nothing from now on.
 */
function toRows({ name, occupants, waiters, logTimeMs }: LockListing): (string | number)[][] {
  return [...occupants, ...waiters].map((lockRequest) => {
    const { state, token, session, value, endsAtMs, sessionTtlMs, isLease } = lockRequest;
    const startedAtMs = token > 0 ? lockRequest.grantedAtMs : lockRequest.queuedAtMs;
    const endsInMs = endsAtMs > 0 ? Math.max(0, endsAtMs - logTimeMs) : Infinity;
    const leftMs = isLease || state === "lost" ? endsInMs : Math.min(endsInMs, sessionTtlMs);
    const hasDeadline = endsAtMs > 0 && (state === "held" || (state === "revoked" && isLease));
    const holder = new TextDecoder().decode(value).replace(/\p{Cc}/gu, " ");
    return [
      name,
      state,
      holder || "-",
      showDuration(logTimeMs - startedAtMs),
      showDuration(leftMs),
      token || "-",
      isLease ? "lease" : session,
      hasDeadline ? `in ${showDuration(endsInMs)}` : "-",
    ];
  });
}
