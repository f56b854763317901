/**
 * Makes several calls and reads in one turn, so that the client, the node and the leader handle them as runs (rule 77).
 * The other programs await each call, and so form none.
 */
import { QuorateError } from "@quorate/base";
import { kv } from "@quorate/kv";
import { NO_BYTES } from "@quorate/paxos";
import { keyedBits, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { Program } from "./program.ts";

/** Each lane awaits its burst, and a fault may hold that up. The other bursts then queue behind it. */
const LANES = 3;
const PAUSE_MS_MAX = 500;
const CALL_COUNTS = [3, 4, 6, 12];
const TIMEOUTS_MS = [30, 300, 5_000, 5_000, 5_000, 5_000];
/** No limited token may use this machine. */
const FORBIDDEN_MACHINE = "forbidden";

export const burstProgram: Program = async (world, client, number) => {
  const store = kv(client.caller);
  /** The revision of each put, in the order in which they were made; 0 unless it has succeeded. */
  const revisions: number[] = [];
  const put = async (bytes: number, timeoutMs: number): Promise<void> => {
    const index = revisions.push(0) - 1;
    const value = `${number}-${index}`.padEnd(bytes, ".");
    revisions[index] = (await store.put(`many-${index % 3}`, value, { timeoutMs })).revision;
  };
  const burst = async (draw: (what: number) => number): Promise<void> => {
    const calls = Array.from({ length: CALL_COUNTS[draw(0) % CALL_COUNTS.length]! }, (_, index) => {
      const bits = draw(index + 1);
      const timeoutMs = TIMEOUTS_MS[(bits >>> 8) % TIMEOUTS_MS.length]!;
      if (bits % 16 === 0 && client.tokenName === "limited") return callWithoutRight(world, client, timeoutMs);
      if (bits % 16 < 4) return store.read(`many-${index % 3}`, { timeoutMs });
      return put(bits % 2 === 0 ? world.config.valueBytes : 0, timeoutMs);
    });
    for (const call of await Promise.allSettled(calls)) {
      if (call.status === "fulfilled") continue;
      if (!(call.reason instanceof QuorateError)) throw call.reason;
      world.failed(client, call.reason, `a call in a burst of client ${number}`);
    }
    checkOrder(world, number, revisions);
  };
  const runLane = async (_: unknown, lane: number): Promise<void> => {
    for (let count = lane + 1; world.isLoaded; count += LANES) {
      await client.sleep(PAUSE_MS_MAX * keyedFraction(world.seed, Purpose.program, number, count, 1));
      await burst((what) => keyedBits(world.seed, Purpose.program, number, count, 2 + what));
    }
  };
  await Promise.all(Array.from({ length: LANES }, runLane));
};

/** The rights of its neighbours must not carry a call to the log, which would refuse it with another code. */
async function callWithoutRight(
  world: ModelCluster,
  { client, id }: SimulatedClient,
  timeoutMs: number,
): Promise<void> {
  try {
    await client.call(FORBIDDEN_MACHINE, NO_BYTES, { timeoutMs });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    if (error.code === "DENIED" && error.detail["refused"] !== "client") world.coverage.hit("call denied amid a burst");
    if (error.code !== "UNKNOWN_MACHINE") return;
  }
  world.report("T1", `a call of client ${id} has reached the log, although its token lacks the right`);
}

function checkOrder(world: ModelCluster, client: number, revisions: readonly number[]): void {
  let latest = 0;
  for (const [index, revision] of revisions.entries()) {
    if (revision === 0) continue;
    if (revision <= latest)
      world.report("F4", `put ${index} of client ${client} got revision ${revision}, and an earlier put ${latest}`);
    latest = revision;
  }
}
