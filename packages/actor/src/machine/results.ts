/**
 * The recent results of an actor, by which a repeated call changes its state only once.
 *
 * A copy of a call can arrive at any time, for example from the socket buffer of a paused worker. So dropping a
 * result must also bar its call, in one of two ways. The caller has released its number, or the actor's `forgottenTo`
 * has reached its stamp (Liskov, Shrira and Wroclawski, 1991). Stamps come from clocks, but a wrong clock can only
 * cause refusals.
 */
import { Knob } from "@quorate/base";

/** Identifies a call. */
export interface CallId {
  readonly caller: string;
  readonly number: number;
  /** The caller waits for none of its calls up to this number. */
  readonly releasedTo: number;
  /** The same in all copies that may run. */
  readonly stampMs: number;
}

export interface KeptResult extends CallId {
  readonly savedAtMs: number;
  readonly result: Uint8Array;
}

export interface Results {
  /** Oldest first. */
  readonly kept: readonly KeptResult[];
  /** The highest stamp of all calls that were dropped by age or for space. */
  readonly forgottenTo: number;
}

export const NO_RESULTS: Results = { kept: [], forgottenTo: 0 };
/** These limits are part of the machine: a change needs a new version. */
export const RESULT_LIFETIME_MS: Knob = new Knob("actors.resultLifetimeMs", 600_000);
const RESULTS_MAX = new Knob("actors.resultsMax", 1_000);
const RESULTS_BYTES_MAX = 1 << 20;

/** Returns the result of a call, `new` if it has certainly not been saved, or `forgotten`. */
export function findResult({ kept, forgottenTo }: Results, call: CallId): Uint8Array | "new" | "forgotten" {
  let isReleased = false;
  for (const { caller, number, releasedTo, result } of kept) {
    if (caller !== call.caller) continue;
    if (number === call.number) return result;
    if (call.number <= releasedTo) isReleased = true;
  }
  return isReleased || call.stampMs <= forgottenTo ? "forgotten" : "new";
}

export function addResult(results: Results, call: CallId, result: Uint8Array, nowMs: number): Results {
  const { caller, number, releasedTo } = call;
  let { stampMs } = call;
  const kept: KeptResult[] = [];
  for (const each of results.kept) {
    // The new entry now bars the released calls, so its stamp must cover theirs.
    if (each.caller === caller && each.number <= releasedTo) stampMs = Math.max(stampMs, each.stampMs);
    else kept.push(each);
  }
  kept.push({ caller, number, releasedTo, stampMs, savedAtMs: nowMs, result });
  return dropOldResults({ kept, forgottenTo: results.forgottenTo }, nowMs);
}

/** Keeps a suffix of the results. No result is larger than the limit for all, so a new one always stays. */
export function dropOldResults(results: Results, nowMs: number): Results {
  const { kept } = results;
  let from = kept.length;
  for (let bytes = 0; from > 0 && kept.length - from < RESULTS_MAX.value; from--) {
    const { result, savedAtMs } = kept[from - 1]!;
    bytes += result.length;
    if (bytes > RESULTS_BYTES_MAX || savedAtMs + RESULT_LIFETIME_MS.value <= nowMs) break;
  }
  if (from === 0) return results;
  const forgottenTo = Math.max(results.forgottenTo, ...kept.slice(0, from).map(({ stampMs }) => stampMs));
  return { kept: kept.slice(from), forgottenTo };
}
