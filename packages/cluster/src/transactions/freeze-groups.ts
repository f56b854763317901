import { backoffMs, type Clock, type Code, QuorateError } from "@quorate/base";
import { pause as sleep } from "@quorate/client";
import { PATIENCE_MS_MAX, type RangesCommand } from "@quorate/keyed";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { callEffects, callRanges } from "../runtime/group-calls.ts";
import { FREEZE_TOPIC, freezeCodec } from "./backup-images.ts";
import { type BackupSources, rankSources } from "./backup-sources.ts";

const PAUSE_MS_MIN = 5_000;
/** A pause may last this many times as long as one command to all groups has taken. */
const PAUSE_ROUNDS = 4;
/** If a node takes longer than this part of the pause to freeze a group, the next one is asked as well. */
const HEDGE_SHARE = 1 / 8;
const PASSING_REFUSALS: ReadonlySet<Code> = new Set(["NO_LEADER", "OVERLOADED", "TOO_STALE"]);
const RETRY_MS = 100;

/** Where the snapshot of a group can be downloaded. */
export interface FrozenGroup {
  readonly endpoint: string;
  readonly slot: number;
}

export interface FreezeOptions {
  readonly clock: Clock;
  /** Names the pause; new for each call. */
  readonly id: string;
  readonly sources: BackupSources;
  /** The time limit for reaching each group before the pause. */
  readonly timeoutMs: number;
  /** The number of earlier tries that have failed. Each doubles the time that the pause may last. */
  readonly misses: number;
  /** Needed if the cluster has effects (rule 50). */
  readonly pausesMain: boolean;
  /** Called for each node that freezes a group, also if another one was faster. */
  readonly onFrozen?: (group: number, frozen: FrozenGroup) => void;
}

/**
 * Freezes the states of all groups so that they have each transaction fully or not at all (rule 43). The main group
 * comes first, also in the result.
 *
 * @throws QuorateError `TOO_STALE` if a pause has expired; the error of a group that does not answer, with
 * `group` in its details.
 */
export async function freezeGroups(
  quorate: Quorate,
  keyedGroups: readonly number[],
  options: FreezeOptions,
): Promise<readonly FrozenGroup[]> {
  const { clock, id, timeoutMs, misses, pausesMain } = options;
  const groups = pausesMain ? [...keyedGroups, MAIN_GROUP] : keyedGroups;
  const beganMs = clock.nowMs();
  // This changes nothing, but finds each leader and opens a session while no transaction waits for that.
  await Promise.all(groups.map((group) => send(quorate, group, { kind: "resume", id }, timeoutMs)));
  const neededMs = Math.max(PAUSE_MS_MIN, Math.ceil(PAUSE_ROUNDS * (clock.nowMs() - beganMs)));
  const ttlMs = backoffMs(neededMs, misses, PATIENCE_MS_MAX);
  const pause = (group: number): Promise<boolean> => send(quorate, group, { kind: "pause", id, ttlMs }, ttlMs);
  const resume = (group: number): Promise<boolean> => send(quorate, group, { kind: "resume", id }, ttlMs);
  const resumeInTime = async (group: number): Promise<void> => {
    if (await resume(group)) return;
    throw new QuorateError("TOO_STALE", `the pause of group ${group} ended before the states were frozen: save again`, {
      outcome: "not-applied",
    });
  };
  const freezeAndResume = async (group: number): Promise<FrozenGroup> => {
    const frozen = await freeze(quorate, group, ttlMs, options);
    await resumeInTime(group);
    return frozen;
  };
  try {
    // No group may be frozen before all are paused.
    await Promise.all(groups.map(pause));
    // A job leaves the main group after its completion. In the other order, a backup could lack both.
    const main = await freeze(quorate, MAIN_GROUP, ttlMs, options);
    const keyed = await Promise.all(keyedGroups.map(freezeAndResume));
    // Otherwise a backup could have the completion of a job, and the effect that adds it again.
    if (pausesMain) await resumeInTime(MAIN_GROUP);
    return [main, ...keyed];
  } catch (error) {
    // A pause that this does not reach expires.
    await Promise.allSettled(groups.map(resume));
    throw error;
  }
}

async function send(
  { client }: Quorate,
  group: number,
  command: Extract<RangesCommand, { kind: "pause" | "resume" }>,
  timeoutMs: number,
): Promise<boolean> {
  try {
    if (group === MAIN_GROUP) return (await callEffects({ client }, group, command, { timeoutMs })) === "done";
    return (await callRanges({ client }, group, command, { timeoutMs })).kind === "done";
  } catch (error) {
    throw error instanceof QuorateError ? blameGroup(error, group) : error;
  }
}

/** Returns the error with the group in its details, so that a partial backup can leave that group out. */
export function blameGroup(error: QuorateError, group: number): QuorateError {
  return new QuorateError(error.code, error.message, {
    outcome: error.outcome,
    detail: { ...error.detail, group },
    request: error.request,
    cause: error,
  });
}

/** Asks the next node whenever one refuses or is slow. Not all at once, because each that succeeds writes a snapshot. */
function freeze(
  { client }: Quorate,
  group: number,
  timeoutMs: number,
  { clock, sources, onFrozen }: FreezeOptions,
): Promise<FrozenGroup> {
  const known = client.endpoints().map(({ endpoint }) => endpoint);
  const unasked = [...rankSources(sources, known, group)];
  const reasons = new Map<string, string>();
  const ended = new AbortController();
  let cancelHedge = (): void => undefined;
  const frozen = new Promise<FrozenGroup>((resolve, reject) => {
    const ask = async (endpoint: string): Promise<void> => {
      try {
        const answer = await client.askNode(endpoint, FREEZE_TOPIC, freezeCodec.encode(group), { timeoutMs });
        const place = { endpoint, slot: freezeCodec.decode(answer) };
        onFrozen?.(group, place);
        resolve(place);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        const isFirst = !reasons.has(endpoint);
        reasons.set(endpoint, error.message);
        if (isFirst) askNext();
        if (!PASSING_REFUSALS.has(error.code)) return;
        // All running nodes may refuse, as while the leader changes. A silent one would then keep the groups paused.
        await sleep(clock, RETRY_MS, ended.signal);
        if (!ended.signal.aborted) await ask(endpoint);
      }
    };
    const askNext = (): void => {
      cancelHedge();
      if (reasons.size === known.length) {
        const message = `no node froze the state of group ${group}. ${[...reasons.values()].join("; ")}`;
        return reject(new QuorateError("NO_REPLICA", message, { outcome: "not-applied", detail: { group } }));
      }
      const endpoint = unasked.shift();
      if (endpoint === undefined) return;
      cancelHedge = clock.after(HEDGE_SHARE * timeoutMs, askNext);
      ask(endpoint).catch(reject);
    };
    askNext();
  });
  return frozen.finally(() => {
    unasked.length = 0;
    ended.abort();
    cancelHedge();
  });
}
