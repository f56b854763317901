import { QuorateError } from "@quorate/base";
import { routerOf } from "@quorate/client";
import { RANGES_ADDRESS, type RangesCommand, rangesCommands, rangesResults } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { callEffects } from "../effects/effect-calls.ts";
import { FREEZE_TOPIC, freezeCodec } from "./backup-images.ts";

const PAUSE_MS = 5_000;
const FREEZE_TIMEOUT_MS = 2_000;

/** Where the snapshot of a group can be downloaded. */
export interface FrozenGroup {
  readonly endpoint: string;
  readonly slot: number;
}

/**
 * Freezes the states of all keyed groups so that they have each transaction fully or not at all (rule 43).
 * If the cluster has effects, `groups` must include the main group (rule 50).
 *
 * @param id - names the pause; new for each call.
 * @throws QuorateError `TOO_STALE` if a pause has expired; the error of a group that does not answer.
 */
export async function freezeGroups(
  { client }: Quorate,
  groups: readonly number[],
  id: string,
): Promise<readonly FrozenGroup[]> {
  const send = async (
    group: number,
    command: Extract<RangesCommand, { kind: "pause" | "resume" }>,
  ): Promise<boolean> => {
    if (group === MAIN_GROUP)
      return (await callEffects({ client }, group, command, { timeoutMs: PAUSE_MS })) === "done";
    const { bytes } = await routerOf(client)
      .callerOf(group)
      .call(RANGES_ADDRESS, rangesCommands.encode(command), { timeoutMs: PAUSE_MS });
    return rangesResults.decode(bytes).kind === "done";
  };
  const freeze = async (group: number): Promise<FrozenGroup> => {
    const reasons: string[] = [];
    const known = client.endpoints().map(({ endpoint }) => endpoint);
    // Each group begins at another node, so that the nodes share the work.
    for (const endpoint of known.map((_, index) => known[(index + group) % known.length]!)) {
      try {
        const answer = await client.askNode(endpoint, FREEZE_TOPIC, freezeCodec.encode(group), {
          timeoutMs: FREEZE_TIMEOUT_MS,
        });
        return { endpoint, slot: freezeCodec.decode(answer) };
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        reasons.push(error.message);
      }
    }
    throw new QuorateError(
      "NO_REPLICA",
      "not-applied",
      `no node froze the state of group ${group}. ${reasons.join("; ")}`,
    );
  };
  const freezeAndResume = async (group: number): Promise<FrozenGroup> => {
    const frozen = await freeze(group);
    if (await send(group, { kind: "resume", id })) return frozen;
    throw new QuorateError(
      "TOO_STALE",
      "not-applied",
      `the pause of group ${group} ended before its state was frozen: save again`,
    );
  };
  try {
    // No group may be frozen before all are paused.
    await Promise.all(groups.map((group) => send(group, { kind: "pause", id, ttlMs: PAUSE_MS })));
    return await Promise.all(groups.map(freezeAndResume));
  } catch (error) {
    // A pause that this does not reach expires.
    await Promise.allSettled(groups.map((group) => send(group, { kind: "resume", id })));
    throw error;
  }
}
