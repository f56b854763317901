/** The replicas of stores run in the users' processes, so no node knows that one has halted. Its log has a note. */
import { hasCode, QuorateError } from "@quorate/base";
import { shellWord } from "@quorate/io";
import { LOG_KEYSPACES } from "@quorate/kv";
import { type Quorate, StoreOperator } from "@quorate/sdk";

const LOGS_AT_ONCE = 64;

/** Returns a line for each halted replica, and one if the time has not sufficed to check all logs. */
export async function describeHaltedStores(quorate: Quorate, timeoutMs: number): Promise<string[]> {
  const endMs = performance.now() + timeoutMs;
  const lines: string[] = [];
  const logs = await listLogs(quorate, timeoutMs);
  let unchecked = logs.length;
  const check = async (log: string): Promise<void> => {
    try {
      for (const { owner, code } of await new StoreOperator(quorate.log(log), undefined, { timeoutMs }).listHalted())
        lines.push(
          `a replica of a store of ${JSON.stringify(log)} has halted in ${owner} with ${code}. See: quorate store status ${shellWord(log)}`,
        );
      unchecked -= 1;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      // The token does not cover this log, or it is a keyspace whose name no log can have.
      if (hasCode(error, "DENIED", "BAD_OPTION")) unchecked -= 1;
    }
  };
  while (logs.length > 0 && (timeoutMs === 0 || performance.now() < endMs))
    await Promise.all(logs.splice(0, LOGS_AT_ONCE).map(check));
  lines.sort();
  if (unchecked > 0)
    lines.push(`could not check ${unchecked} of the logs for halted replicas of stores. Try a longer --timeout`);
  return lines;
}

/** Returns none if the nodes are too old, the token lacks the right, or the groups do not serve, which the nodes report. */
async function listLogs(quorate: Quorate, timeoutMs: number): Promise<string[]> {
  try {
    const names = await quorate.keyspaces({ timeoutMs });
    return names.filter((name) => name.startsWith(LOG_KEYSPACES)).map((name) => name.slice(LOG_KEYSPACES.length));
  } catch (error) {
    if (error instanceof QuorateError) return [];
    throw error;
  }
}
