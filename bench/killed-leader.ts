import { Load, pause } from "../packages/cli/src/tools/bench/load.ts";
import { loadCheckout } from "./checkout.ts";

const BEFORE_KILL_MS = 700;
const CALL_INTERVAL_MS = 5;

/**
 * Kills the leader of a new cluster of three while one caller writes, and measures its slowest put. The
 * checkouts take turns.
 */
export async function measureKilledLeader(
  checkouts: readonly string[],
  folder: string,
  rounds: number,
): Promise<readonly object[]> {
  const gapsMs = checkouts.map((): number[] => []);
  for (let round = 0; round < rounds; round++)
    for (const [index, checkout] of checkouts.entries()) gapsMs[index]!.push(await measureGapMs(checkout, folder));
  return gapsMs.map((gaps, index) => {
    const sorted = gaps.sort((one, other) => one - other);
    return { checkout: checkouts[index], medianMs: sorted[rounds >> 1], leastMs: sorted[0], mostMs: sorted.at(-1) };
  });
}

async function measureGapMs(checkout: string, folder: string): Promise<number> {
  const { connect, startTestCluster } = loadCheckout(checkout);
  await using cluster = await startTestCluster({ folder });
  await using quorate = connect(cluster.endpoints);
  const put = (): Promise<unknown> => quorate.kv.put("key", "value");
  await put();
  const load = new Load(1, put, CALL_INTERVAL_MS);
  await pause(BEFORE_KILL_MS);
  const { leader } = await quorate.client.status(cluster.endpoints[0]!);
  // Replies keep their order, so the caller's put has ended before the second one of these.
  const { failed, firstError, percentileMs } = await load.measure(cluster.kill(leader!).then(put).then(put));
  await load.stop();
  if (failed > 0) throw firstError;
  return Math.round(percentileMs(100));
}
