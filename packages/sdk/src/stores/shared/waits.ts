/** The times that the replicas of a store wait. One knob scales them, so that simulated runs keep their proportions. */
import { Knob } from "@quorate/base";

const SAVING_MS = new Knob("logs.savingMs", 30_000);

/** At the default of the knob. */
const WAITS_MS = {
  /** The key `saving` expires after this, unless its writer renews it. */
  savingLifetime: 30_000,
  savingRenewal: 10_000,
  /** After another writer was in the way, a joining replica has held back a trim, or an upload has first lacked space. */
  saveRetry: 3_000,
  /** The first pause after a snapshot has failed. */
  saveBackoff: 30_000,
  /** An idle replica asks this often whether the cluster is short of space. */
  spaceCheck: 30_000,
  /** A writer that does not reach the entry of its comparison within this leaves the snapshot to another. */
  capture: 10_000,
  /** For the votes of the other replicas, besides the time that their digests take. */
  votes: 5_000,
  /** The longest pause between two audits of a replica in a tie. */
  contestRetry: 60_000,
  /** The shortest and the longest time between two reports of a replica. */
  reportGap: 1_000,
  reportRenewal: 30_000,
  reportLifetime: 90_000,
  /** Replicas that report no progress for this long, although commands wait, seem to be blocked. */
  standstill: 3_000,
  registerRetry: 10_000,
  /** A seed waits for another writer. */
  seedRetry: 1_000,
  /** A replica waits at the marker of a seed. */
  seedPoll: 300,
  /** A replica waits for one that can give it a snapshot in place of an entry. */
  handover: 10_000,
  handoverPoll: 200,
  /** A replica without a doubt waits for a silent witness. */
  witness: 5_000,
  /** A rejected call waits until its outcome is published. */
  publication: 1_000,
  /** Witnesses go on hashing after the last sign of another engine, whose process may be restarting. */
  observeLifetime: 120_000,
} as const;

/** A stream that stands still for this long no longer holds up the other replicas. */
export const STALL_MS = 600_000;
export const DAY_MS = 86_400_000;

export function waitMs(name: keyof typeof WAITS_MS): number {
  return (SAVING_MS.value * WAITS_MS[name]) / WAITS_MS.savingLifetime;
}
