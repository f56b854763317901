/**
 * Passes one lock on so quickly that lock requests are deferred, and replies report their grants (lock rules 5 and 6).
 */
import { QuorateError } from "@quorate/base";
import type { Want } from "@quorate/lock";
import type { LockTurn } from "./lock-turn.ts";
import { workUnderLock } from "./work-under-lock.ts";

const WANT: Want = { lock: "passed-on", mode: "exclusive", permits: 0, permitsMax: 0 };
const ROUNDS = 3;
const REQUESTS_PER_ROUND = 3;
const GAP_MS_MAX = 20;
const HOLD_MS_MAX = 4;
/** A lock request with the last one is not patient. */
const TIMEOUTS_MS = [3_000, 3_000, 900];

/** Also checks that the lock requests of one client are granted in the order of its calls (I4). */
export async function passOn(turn: LockTurn): Promise<void> {
  const { world, client, randomBits } = turn;
  const beganMs = world.world.nowMs;
  const lockRequests: Promise<number | null>[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    for (let index = 0; index < REQUESTS_PER_ROUND; index++)
      lockRequests.push(holdBriefly(turn, TIMEOUTS_MS[randomBits(40 + lockRequests.length) % TIMEOUTS_MS.length]!));
    await client.sleep(randomBits(60 + round) % GAP_MS_MAX);
  }
  const tokens = (await Promise.all(lockRequests)).filter((token) => token !== null);
  // Traps reorder commands behind the client port, which no network can do.
  if (world.stepTraps.endMs > beganMs) return;
  if (tokens.some((token, index) => index > 0 && token < tokens[index - 1]!))
    world.report("I4", `the calls of client ${client.id} got ${WANT.lock} with the tokens ${tokens.join(", ")}`);
}

/** Returns the fencing token; null after an error. */
async function holdBriefly(turn: LockTurn, timeoutMs: number): Promise<number | null> {
  const { world, client, locks } = turn;
  try {
    const held = await locks.acquire(WANT.lock, { timeoutMs, delayMs: GAP_MS_MAX });
    await workUnderLock(turn, [WANT], held, async () => undefined, HOLD_MS_MAX);
    await held.release();
    return held.token;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    world.failed(client, error, `pass-on by client ${client.id}`);
    return null;
  }
}
