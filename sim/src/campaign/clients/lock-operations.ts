import { QuorateError } from "@quorate/base";
import type { LockTurn } from "./lock-turn.ts";
import type { LockOperation } from "../facts/operations.ts";
import { compare, KvError, kv, operation } from "@quorate/kv";
import { type AcquireOptions, election, type HeldLock, lock as lockClientOf, type Want } from "@quorate/lock";
import type { ReadLevel, ReadOptions } from "@quorate/machine";
import { delayFirstCopy, repeatRequest } from "./lease-copies.ts";
import { leaseAndWork, useRecentId } from "./lease-operations.ts";
import { passOn } from "./pass-on.ts";
import { workUnderLock } from "./work-under-lock.ts";

const LOCK_COUNT = 2;
/** Name of the only semaphore. */
const SEMAPHORE = "permits-0";
/** Number of permits of the semaphore. */
const PERMIT_COUNT = 3;
const ELECTION = "election-0";
/**
 * Maximum time for which a client waits for a lock, measured on the client's own clock. With the
 * operation `give-up`, the client stops waiting earlier.
 */
const LOCK_TIMEOUT_MS = 6000;
/** Maximum time after which the operation `give-up` stops waiting for a lock. */
const GIVE_UP_MS_MAX = 600;
/** Maximum time after which the operation `abandon` closes its session. */
const ABANDON_MS_MAX = 200;
/** Maximum time for which a client observes an election. */
const OBSERVATION_MS_MAX = 2500;
/** Maximum delay of a write to an external resource. */
const WRITE_DELAY_MS_MAX = 400;
/** Maximum time for which a client keeps a lock that nobody else wants. */
const LONG_HOLD_MS_MAX = 12_000;
/**
 * Maximum time for which a lock stays unavailable after its holder disappeared without releasing
 * it.
 */
const LOCK_DELAY_MS_MAX = 1500;
const HOLD_LIMIT_MS_MAX = 100;
const BRIEF_DELAY_MS = 10;
/** A lease has the locks and the mode of one of these operations. */
const LEASED_AS: readonly LockOperation[] = ["exclusive", "exclusive", "shared", "permits", "several"];
const READ_LEVELS: readonly ReadLevel[] = ["linearizable", "lease", "session", "stale"];

/** Returns a request for one exclusive lock. */
function wantExclusive(lock: string): Want {
  return { lock, mode: "exclusive", permits: 0, permitsMax: 0 };
}

/** Returns the name of a random lock, or of the semaphore. */
function pickLock(bits: LockTurn["randomBits"]): string {
  return bits(17) % 4 === 0 ? SEMAPHORE : `lock-${bits(12) % LOCK_COUNT}`;
}

/** Returns the locks that an operation acquires, and how it uses each of them. */
function wantsOf({ kind, randomBits }: LockTurn): readonly Want[] {
  const lock = `lock-${randomBits(12) % LOCK_COUNT}`;
  if (kind === "permits") {
    return [{ lock: SEMAPHORE, mode: "permits", permits: 1 + (randomBits(14) % 2), permitsMax: PERMIT_COUNT }];
  }
  if (kind === "several") return Array.from({ length: LOCK_COUNT }, (_, index) => wantExclusive(`lock-${index}`));
  // The operations `try` and `give-up` use shared and exclusive locks equally often.
  const isShared = kind === "shared" || ((kind === "try" || kind === "give-up") && randomBits(15) % 2 === 0);
  return [isShared ? { ...wantExclusive(lock), mode: "shared" } : wantExclusive(lock)];
}

function optionsOf(
  [{ mode, permits, permitsMax }]: readonly Want[] & { readonly 0: Want },
  bits: LockTurn["randomBits"],
) {
  const options = {
    timeoutMs: LOCK_TIMEOUT_MS,
    delayMs: bits(18) % 2 === 0 ? LOCK_DELAY_MS_MAX : bits(18) % LOCK_DELAY_MS_MAX,
  };
  if (mode === "permits") return { ...options, permits: { take: permits, of: permitsMax } };
  return { ...options, shared: mode === "shared" };
}

/** Acquires the locks; returns null if `tryAcquire` did not get them. */
async function acquire(
  { client, locks, kind, randomBits }: LockTurn,
  names: readonly string[],
  options: AcquireOptions,
): Promise<HeldLock | null> {
  if (kind === "try") return locks.tryAcquire(names, options);
  if (kind !== "give-up") return locks.acquire(names, options);
  const abort = new AbortController();
  client.process.clock.after(randomBits(16) % GIVE_UP_MS_MAX, () => abort.abort());
  return locks.acquire(names, { ...options, signal: abort.signal });
}

/** Acquires locks, calls `act` several times while holding them, and releases them. */
async function acquireAndWork(
  turn: LockTurn,
  act: (held: HeldLock) => Promise<void> = async () => undefined,
): Promise<void> {
  const wants = wantsOf(turn) as readonly Want[] & { readonly 0: Want };
  const names = wants.map(({ lock }) => lock);
  const options = optionsOf(wants, turn.randomBits);
  if (turn.kind === "with-lock") {
    let hasBegun = false;
    let wasLost = false;
    const work = async (held: HeldLock): Promise<void> => {
      hasBegun = true;
      await workUnderLock(turn, wants, held, act);
      wasLost = held.state === "lost";
    };
    try {
      await turn.locks.withLock(names, work, options);
    } catch (error) {
      if (!hasBegun || !(error instanceof QuorateError)) throw error;
      if (error.outcome === "not-applied")
        turn.world.report("I6", `withLock of ${names.join(" and ")} is not-applied, but its work has begun`);
      // The caller judges the outcomes of single requests.
      throw error.outcome === "applied" && error.cause instanceof QuorateError ? error.cause : error;
    }
    if (wasLost) turn.world.report("I6", `${names.join(" and ")} was lost under work that withLock calls done`);
    return;
  }
  const held = await acquire(turn, names, options);
  if (held === null) return;
  await workUnderLock(turn, wants, held, act);
  await held.release();
}

/** Works under a lock with `holdMsMax`, often for longer than that. */
async function holdWithLimit(turn: LockTurn): Promise<void> {
  const { world, client, locks, randomBits } = turn;
  const { wants, options } = drawLockRequest({ ...turn, kind: "try" });
  const holdMsMax = 1 + (randomBits(32) % HOLD_LIMIT_MS_MAX);
  const held = await locks.acquire(wants[0]!.lock, { ...options, holdMsMax });
  world.checks?.locks.deadlines.checkHoldLimit(`client ${client.id}`, held, holdMsMax);
  await workUnderLock(turn, wants, held, async () => undefined, 3 * holdMsMax);
  await held.release();
}

function takeLease(turn: LockTurn, take: typeof leaseAndWork): Promise<void> {
  const kind = LEASED_AS[turn.randomBits(33) % LEASED_AS.length]!;
  const { wants, options } = drawLockRequest({ ...turn, kind });
  return take(turn, wants, options);
}

/**
 * The other operations keep their locks for so long that a short run would have few leases. So most lock requests get a lock of their
 * own.
 */
function drawLockRequest(turn: LockTurn): { readonly wants: readonly Want[]; readonly options: AcquireOptions } {
  const { randomBits } = turn;
  const wants = wantsOf(turn) as readonly Want[] & { readonly 0: Want };
  const options = optionsOf(wants, randomBits);
  if (randomBits(34) % 6 === 0) return { wants, options };
  const brief = wants.map((want) => ({ ...want, lock: `brief-${want.lock}` }));
  return { wants: brief, options: { ...options, delayMs: (randomBits(35) % 3) * BRIEF_DELAY_MS } };
}

/** Acquires a lock that no other client wants, and keeps it for up to twelve seconds. */
async function holdForLong(turn: LockTurn): Promise<void> {
  const { client, locks, randomBits, world } = turn;
  const wants = [wantExclusive(`kept-by-${client.id}`)];
  const held = await locks.acquire(wants[0]!.lock, { timeoutMs: LOCK_TIMEOUT_MS });
  const endMs = client.process.clock.nowMs() + (randomBits(31) % LONG_HOLD_MS_MAX);
  while (held.state !== "lost" && world.isLoaded && client.process.clock.nowMs() < endMs) {
    await workUnderLock(turn, wants, held, async () => undefined);
  }
  await held.release();
}

/**
 * Lock requests a lock twice in a new session, and closes the session. So at least one request waits when it ends, and
 * the other one may hold the lock. Few sessions expire within a short run.
 */
async function abandon({ world, client, randomBits }: LockTurn): Promise<void> {
  const guest = client.createGuest();
  const locks = lockClientOf(guest, client.process.clock);
  const options = { timeoutMs: LOCK_TIMEOUT_MS, delayMs: randomBits(18) % ABANDON_MS_MAX };
  const requestLock = (): Promise<unknown> =>
    locks.acquire(`lock-${randomBits(12) % LOCK_COUNT}`, options).catch((error: unknown) => {
      if (!(error instanceof QuorateError)) throw error;
      world.failed(client, error, `abandon by client ${client.id}`);
    });
  await Promise.all([
    requestLock(),
    requestLock(),
    client.sleep(randomBits(16) % ABANDON_MS_MAX).then(() => guest.close()),
  ]);
}

/**
 * Takes a lock away from all its holders, or from one of them. With the operation `force-now`, the
 * lock becomes free immediately. With `force`, it becomes free once these holders have released it,
 * or can no longer believe that they hold it.
 */
async function forceRelease({ locks, kind, randomBits }: LockTurn): Promise<void> {
  const name = pickLock(randomBits);
  let token = 0;
  if (randomBits(19) % 3 === 0) {
    const { occupants } = await locks.describe(name, { level: "stale" });
    token = occupants[randomBits(14) % Math.max(1, occupants.length)]?.token ?? 0;
  }
  const holders = token === 0 ? { allHolders: true } : { token };
  await locks.forceRelease(name, { ...holders, now: kind === "force-now", reason: "somebody else needs it" });
}

/** Writes to the store in a transaction that requires the lock to be held. */
async function writeFenced({ client }: LockTurn, { names, token }: HeldLock): Promise<void> {
  const [name] = names as readonly [string];
  try {
    await kv(client.caller)
      .transaction()
      .when(compare.lockHeld(name, token))
      .do(operation.put(`fenced-${name}`, String(token)))
      .commit();
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
  }
}

/** Writes to a resource outside the cluster after a random delay. */
async function writeOutside({ client, resourceOf, randomBits }: LockTurn, { names, token }: HeldLock): Promise<void> {
  const externalResource = resourceOf(names[0]!);
  await client.sleep(randomBits(21) % WRITE_DELAY_MS_MAX);
  if (randomBits(22) % 8 === 0) externalResource.restart();
  try {
    await externalResource.write(token);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    if (error.code !== "FENCED" && error.code !== "CLOSED") throw error;
  }
}

/** Campaigns in an election, proclaims several values and resigns. */
async function campaign(turn: LockTurn): Promise<void> {
  const { client, locks, randomBits } = turn;
  const options = optionsOf([wantExclusive(ELECTION)], randomBits);
  const valueOf = (count: number): Uint8Array => Uint8Array.of(client.id % 256, count);
  const leadership = await election(ELECTION, client.caller, locks).campaign(valueOf(0), {
    timeoutMs: options.timeoutMs,
    delayMs: options.delayMs,
  });
  let count = 0;
  await workUnderLock(turn, [wantExclusive(ELECTION)], leadership.held, () => leadership.proclaim(valueOf(++count)));
  await leadership.resign();
}

/** Observes an election for a while. */
async function observe({ world, client, locks, randomBits }: LockTurn): Promise<void> {
  const abort = new AbortController();
  client.process.clock.after(randomBits(23) % OBSERVATION_MS_MAX, () => abort.abort());
  const checker = world.checks?.locks.createElectionChecker(`client ${client.id}`, ELECTION);
  try {
    for await (const leader of election(ELECTION, client.caller, locks).observe({ signal: abort.signal })) {
      checker?.reported(leader);
    }
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "ABORTED") throw error;
  }
}

/**
 * Queries locks, elections or forced releases at a random read level. `ObservedCaller` passes the
 * answers to the checkers.
 */
async function queryLocks({ client, locks, randomBits }: LockTurn): Promise<void> {
  const level = READ_LEVELS[randomBits(24) % READ_LEVELS.length]!;
  // Some queries go to one particular node, whether it leads or not.
  const options: ReadOptions = randomBits(25) % 3 === 0 ? { level, at: client.anyNode(randomBits(26)) } : { level };
  const name = pickLock(randomBits);
  const { occupants } = await locks.describe(name, options);
  const kind = randomBits(27) % 4;
  if (kind === 0) await locks.validate(name, occupants[0]?.token ?? 1, options);
  else if (kind === 1)
    await locks.list({ ...options, prefix: ["", "lock-"][randomBits(28) % 2]!, limit: 1 + (randomBits(29) % 3) });
  else if (kind === 2) await locks.audit(options);
  else await election(ELECTION, client.caller, locks).leader(options);
}

/** The implementation of each lock operation. */
export const LOCK_IMPLEMENTATIONS: Readonly<Record<LockOperation, (turn: LockTurn) => Promise<void>>> = {
  exclusive: (turn) => acquireAndWork(turn),
  shared: (turn) => acquireAndWork(turn),
  permits: (turn) => acquireAndWork(turn),
  several: (turn) => acquireAndWork(turn),
  try: (turn) => acquireAndWork(turn),
  "give-up": (turn) => acquireAndWork(turn),
  "with-lock": (turn) => acquireAndWork(turn),
  force: forceRelease,
  "force-now": forceRelease,
  fenced: (turn) => acquireAndWork(turn, (held) => writeFenced(turn, held)),
  keep: holdForLong,
  fence: (turn) => acquireAndWork(turn, (held) => writeOutside(turn, held)),
  campaign,
  observe,
  look: queryLocks,
  abandon,
  "pass-on": passOn,
  "hold-max": holdWithLimit,
  lease: (turn) => takeLease(turn, leaseAndWork),
  "repeat-lease": repeatRequest,
  "use-lease-id": useRecentId,
  "late-copy": (turn) => takeLease(turn, delayFirstCopy),
};
