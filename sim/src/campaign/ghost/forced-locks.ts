import type { RequestId } from "@quorate/base";
import { LOCK_MACHINE, lockMachine } from "@quorate/lock";
import type { Composite, Settlement } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { IgnoringObserver } from "../../world/facts/observer.ts";
import { StepOutcomes } from "./step-outcomes.ts";
import { commandsOf } from "../../world/state/value.ts";

const { command: commandCodec, result: resultCodec } = lockMachine.codecs;

/**
 * Tracks lock grants that a forced release with the option `now` has ended. The log may then grant
 * the lock to others immediately, while the old holder still believes for a while that it holds the
 * lock.
 */
export class ForcedLocks extends IgnoringObserver {
  readonly #revokedGrants = new Set<string>();
  readonly #step = new StepOutcomes();
  #appliedTo = 0;

  override settled(_node: number, request: RequestId, settlement: Settlement, revisionBefore: number): void {
    this.#step.settled(request, settlement, revisionBefore);
  }

  override applied(_node: number, entry: Entry, tookEffect: boolean, _composite: Composite): void {
    this.#step.endStep();
    if (entry.slot <= this.#appliedTo) return;
    this.#appliedTo = entry.slot;
    if (!tookEffect || entry.kind !== "batch") return;
    for (const [index, { machine, command }] of commandsOf(entry.bytes).entries()) {
      const { error, bytes } = this.#step.all[index]!.settlement;
      if (machine !== LOCK_MACHINE || error !== "") continue;
      const sent = commandCodec.decode(command);
      if (sent.kind !== "force" || !sent.now) continue;
      const result = resultCodec.decode(bytes);
      if (result.kind !== "forced") continue;
      for (const { token } of result.claims) this.#revokedGrants.add(grantKeyOf(sent.lock, token));
    }
  }

  /**
   * Whether a forced release with `now` took one of these locks from the holder with this token.
   */
  includesAny(locks: readonly string[], token: number): boolean {
    return locks.some((lock) => this.#revokedGrants.has(grantKeyOf(lock, token)));
  }
}

function grantKeyOf(lock: string, token: number): string {
  return `${lock} ${token}`;
}
