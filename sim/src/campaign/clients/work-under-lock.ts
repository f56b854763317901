import { QuorateError } from "@quorate/base";
import type { HeldLock, Want } from "@quorate/lock";
import { HeldLockChecker } from "../invariants/held-lock.ts";
import type { LockTurn } from "./lock-turn.ts";

/** Maximum time for which a client works under a lock, on the client's clock. */
const HOLD_MS_MAX = 1500;
/** Maximum number of steps in which a client works under a lock. */
const STEPS_MAX = 4;

/**
 * Works under a lock in several steps. Each step asserts that the lock is held and then calls
 * `act`. Ends early if the lock is lost or `act` fails.
 */
export async function workUnderLock(
  { world, client, kind, randomBits }: LockTurn,
  wants: readonly Want[],
  held: HeldLock,
  act: (held: HeldLock) => Promise<void>,
  holdMsMax: number = HOLD_MS_MAX,
): Promise<void> {
  const name = wants.map(({ lock }) => lock).join(" and ");
  world.lockHolders.granted(wants, client, held);
  const checker = new HeldLockChecker((id, witness) => world.report(id, witness), held, `client ${client.id}`);
  const steps = 1 + (randomBits(13) % STEPS_MAX);
  for (let step = 0; step < steps && world.isLoaded; step++) {
    await client.sleep(((holdMsMax / steps) * (1 + (randomBits(30 + step) % 1000))) / 1000);
    try {
      checker.checkConsistency();
      held.assertHeld();
      world.lockHolders.holderActs(held);
      if (world.world.areClocksWithinDrift) world.checks?.locks.checkReliance(`client ${client.id}`, held);
      await act(held);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.code !== "LOCK_LOST") world.failed(client, error, `${kind} under ${name} by client ${client.id}`);
      break;
    }
  }
  checker.checkConsistency();
  const isForced = held.revoked || world.lockHolders.isForced(held);
  const isTooLong = (held.signal.reason as QuorateError | undefined)?.reason === "lock-held-too-long";
  if (held.state === "lost" && !isForced && !isTooLong) world.checks?.calm.lockLost(client.id, name, held.token);
  world.lockHolders.releasedOrLost(client, held, held.state === "lost");
}
