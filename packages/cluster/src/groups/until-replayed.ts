import type { Clock } from "@quorate/base";
import { pause } from "@quorate/client";
import type { Replica } from "@quorate/log";

const POLL_MS = 10;
/** A replay that makes no progress for this long may need other nodes, which a start must not wait for. */
const STALL_MS = 1_000;

/**
 * Resolves once each replica has applied the chosen entries on its disk, or has stopped. A replica opens with its
 * snapshot, so only the replay shows whether the program has the machines of the later entries.
 */
export async function untilReplayed(clock: Clock, replicas: readonly Replica[]): Promise<void> {
  const targets = replicas.map((replica) => replica.state().durableTo);
  let [applied, progressMs] = [-1, 0];
  for (; ; await pause(clock, POLL_MS)) {
    const behind = replicas
      .map((replica) => replica.state())
      .filter(({ error, halt, appliedTo, role, openBallot }, index) => {
        // After a crash, a new leader chooses the last entries again.
        const isBehind = appliedTo < targets[index]! || (role === "leader" && openBallot === 0);
        return isBehind && error === null && halt === null;
      });
    const sum = behind.reduce((all, { appliedTo }) => all + appliedTo, 0);
    if (sum !== applied) [applied, progressMs] = [sum, clock.nowMs()];
    if (behind.length === 0 || clock.nowMs() - progressMs >= STALL_MS) return;
  }
}
