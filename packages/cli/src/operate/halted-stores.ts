/** The replicas of stores run in the users' processes, so no node knows that one has halted. Its log has a note. */
import { hasCode, QuorateError } from "@quorate/base";
import { shellWord } from "@quorate/io";
import { LOG_KEYSPACES } from "@quorate/kv";
import { type Quorate, StoreOperator } from "@quorate/sdk";
import type { NodeAnswer } from "./quorum.ts";

const LOGS_AT_ONCE = 64;

interface HaltedStores {
  readonly haltedReplicas: Readonly<Record<"log" | "store" | "owner" | "code" | "message", string>>[];
  /** How many logs did not answer in time. */
  readonly uncheckedLogs: number;
}

export async function findHaltedStores(
  quorate: Quorate,
  answers: readonly NodeAnswer[],
  timeoutMs: number,
): Promise<HaltedStores> {
  const endMs = performance.now() + timeoutMs;
  const haltedReplicas: HaltedStores["haltedReplicas"] = [];
  // Logs are in keyed groups. In a cluster that has none, listing them would create these.
  const hasKeyedGroups = answers.some((answer) => Number(answer["groups"] ?? 0) > 0);
  const logs = hasKeyedGroups ? await listLogs(quorate, timeoutMs) : [];
  let unchecked = logs.length;
  const check = async (log: string): Promise<void> => {
    try {
      const notes = await new StoreOperator(quorate.log(log), undefined, { timeoutMs }).listHalted();
      for (const { store, owner, code, message } of notes) haltedReplicas.push({ log, store, owner, code, message });
      unchecked -= 1;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // The token does not cover this log, or it is a keyspace whose name no log can have.
      if (hasCode(error, "DENIED", "BAD_OPTION")) unchecked -= 1;
    }
  };
  while (logs.length > 0 && (timeoutMs === 0 || performance.now() < endMs))
    await Promise.all(logs.splice(0, LOGS_AT_ONCE).map(check));
  haltedReplicas.sort((one, other) => one.log.localeCompare(other.log) || one.owner.localeCompare(other.owner));
  return { haltedReplicas, uncheckedLogs: unchecked };
}

export function describeHaltedStores({ haltedReplicas, uncheckedLogs }: HaltedStores): string[] {
  const lines = haltedReplicas.map(
    ({ log, owner, code }) =>
      `a replica of a store of ${JSON.stringify(log)} has halted in ${owner} with ${code}. See: quorate store status ${shellWord(log)}`,
  );
  if (uncheckedLogs > 0)
    lines.push(`could not check ${uncheckedLogs} of the logs for halted replicas of stores. Try a longer --timeout`);
  return lines;
}

/** Returns none if the token lacks the right, or if the groups do not serve, which the nodes report. */
async function listLogs(quorate: Quorate, timeoutMs: number): Promise<string[]> {
  try {
    const names = await quorate.keyspaces({ timeoutMs });
    return names.filter((name) => name.startsWith(LOG_KEYSPACES)).map((name) => name.slice(LOG_KEYSPACES.length));
  } catch (error) {
    if (error instanceof QuorateError) return [];
    throw error;
  }
}
