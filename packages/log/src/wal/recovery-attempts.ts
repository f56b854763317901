import type { Clock } from "@quorate/base";
import type { Done } from "../disk/disk.ts";
import { takesWholeBlocks, type WalLimits } from "./limits.ts";
import type { Recovery, RecoveryOptions } from "./recovered.ts";
import { recover } from "./recovery.ts";
import { isUnconfirmed } from "./segment-reader.ts";

/** The pause between two attempts is `readRetryMs` divided by this number. */
const PAUSES_PER_PERIOD = 10;
/** If the read errors keep changing, the start fails after this many attempts. */
const ATTEMPTS_MAX = 10 * PAUSES_PER_PERIOD;

/** Options of {@link recoverWithRetries}. */
export interface RetryOptions extends RecoveryOptions {
  readonly clock: Clock;
  readonly limits: WalLimits;
  /** Called before each further attempt. If it returns false, recovery fails with `LOG_FAILED`. */
  readonly mayRetry?: () => boolean;
}

/**
 * Runs recovery, and repeats it while the disk reports read errors that may be temporary. Recovery
 * records damage permanently, which can cost the node its vote. So read errors count as damage only
 * after exactly the same places have been unreadable for `readRetryMs`.
 */
export function recoverWithRetries(options: RetryOptions, done: Done<Recovery>): void {
  const { clock, limits, mayRetry } = options;
  let lastPlaces = "";
  let unchangedSinceMs = 0;
  const confirmDamage = (places: string): boolean => {
    if (places !== lastPlaces) [lastPlaces, unchangedSinceMs] = [places, clock.nowMs()];
    return places === "" || clock.nowMs() - unchangedSinceMs >= limits.readRetryMs;
  };
  const attempt = (count: number): void => {
    recover({ ...options, confirmDamage, writesWholeBlocks: takesWholeBlocks(limits) }, (error, recovery) => {
      if (!isUnconfirmed(error) || count === ATTEMPTS_MAX) return done(error, recovery);
      clock.after(limits.readRetryMs / PAUSES_PER_PERIOD, () => {
        if (mayRetry?.() === false) done(error, recovery);
        else attempt(count + 1);
      });
    });
  };
  attempt(1);
}
