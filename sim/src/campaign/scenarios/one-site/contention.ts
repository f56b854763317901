import { operation } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { describeBreach, eventually, PATIENT, type PromisedTime } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { GroupGhost } from "../mix/group-ghost.ts";
import { drawMove } from "../mix/movers.ts";
import { attempt, keyTarget, ORDERS, succeeds } from "../workloads/workload.ts";

const HOT = "hot";
const TURN: PromisedTime = { ms: 2_000, promise: "callers of one key take turns (guide/transactions.md)" };
const BRIEF = { timeoutMs: TURN.ms };

/** Writes one key without a pause, in a healthy cluster. Others must still get their turn (R6). */
export async function contend(run: ScenarioRun, cluster: VirtualCluster, ghost: GroupGhost): Promise<void> {
  const random = run.random("contention");
  const atomic = (client: VirtualClient, options: CallOptions): Promise<unknown> =>
    client
      .atomic()
      .do(client.keyspace(ORDERS), operation.increment(HOT))
      .do(client.tenants("mail").at(client.owner), operation.increment(HOT))
      .commit(options);
  const transact = (client: VirtualClient, options: CallOptions): Promise<unknown> =>
    rewriteSlowly(run, client, options);
  const state = { isOver: false };
  await awaitGroups(cluster);
  const writers = Array.from({ length: 4 }, async () => {
    const [client, write] = [cluster.connect(), random.pick([call, atomic])];
    while (!state.isOver) await attempt(() => write(client, BRIEF));
    await client.close();
  });
  await run.world.sleep(30);
  const newcomer = cluster.connect();
  for (const [name, write] of Object.entries({ call, atomic, transact }))
    await requireTurn(run, state, name, (options) => write(newcomer, options));
  const move = drawMove(ghost, keyTarget(HOT), random);
  const result = move === null ? null : await cluster.node(1).moveSlice(move);
  // A move gives up after a fixed time.
  if (result?.kind === "aborted" && run.world.hasDefaultLimits)
    run.fail("R6", `a move ends with ${JSON.stringify(result.abort)}`);
  state.isOver = true;
  await Promise.all([...writers, newcomer.close()]);
  run.hit("hot key shared");
}

/** Only a claim stops plain calls. Among transactions, their pauses would let `transact` slip through. */
export async function outlastCalls(run: ScenarioRun, cluster: VirtualCluster): Promise<void> {
  const [writer, newcomer] = [cluster.connect(), cluster.connect()];
  const state = { isOver: false };
  await awaitGroups(cluster);
  await attempt(() => call(writer, BRIEF));
  const write = async (): Promise<void> => {
    for (; !state.isOver; await run.world.sleep(3)) await attempt(() => call(writer, BRIEF));
  };
  const writing = write();
  await requireTurn(run, state, "transact", (options) => rewriteSlowly(run, newcomer, options));
  state.isOver = true;
  await writing;
  await Promise.all([writer.close(), newcomer.close()]);
}

/** With the default limits, `write` must succeed under the load. Otherwise the load stops if `write` is late. */
async function requireTurn(
  run: ScenarioRun,
  load: { isOver: boolean },
  name: string,
  write: (options: CallOptions) => Promise<unknown>,
): Promise<void> {
  if (await succeeds(() => write(BRIEF))) return;
  if (run.world.hasDefaultLimits) return run.fail("R6", `${describeBreach(TURN)}: others starve ${name}`);
  load.isOver = true;
  await eventually(run.world, "R6", async () => ((await succeeds(() => write(PATIENT))) ? "" : `${name} fails`));
}

/** The first call may wait for the keyed groups to be created, which is no contention. */
async function awaitGroups(cluster: VirtualCluster): Promise<void> {
  const client = cluster.connect();
  await client.keyspace(ORDERS).get(HOT, PATIENT);
  await client.close();
}

function call(client: VirtualClient, options: CallOptions): Promise<unknown> {
  return client.keyspace(ORDERS).increment(HOT, 1, options);
}

function rewriteSlowly(run: ScenarioRun, client: VirtualClient, options: CallOptions): Promise<unknown> {
  return client.transact(async (transaction) => {
    const orders = transaction.in(client.keyspace(ORDERS));
    const entry = await orders.get(HOT);
    await run.world.sleep(10);
    orders.put(HOT, entry?.text ?? "0");
  }, options);
}
