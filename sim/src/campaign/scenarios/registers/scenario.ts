import { QuorateError } from "@quorate/base";
import { register } from "@quorate/check";
import { type Quorums, registers, type Registers } from "@quorate/sdk";
import type { Backup } from "../../clients/backup-file.ts";
import { limitedRights } from "../../../world/tokens-file.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { runDensePhase } from "../dense.ts";
import { CallHistory } from "../history.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import type { Step } from "../workloads/workload.ts";
import { backUp, restore } from "./restore.ts";

const NAME = "r";
const LOAD_MS = 8_000;
const KEYS = ["a", "b"];
/** A key that is written once, so that no later write hides its loss. */
const QUIET_KEY = "quiet";
const HALF_KEY = "half written";
const MAJORITIES = { w: 2, r: 2 };
/**
 * For each user, how long its requests take to the store that may be lost, and to the two others. The first user
 * writes most, and the others read different majorities while its writes are under way.
 */
const LAYOUTS = [
  [
    [0, 400, 1200],
    [0, 900, 0],
    [900, 0, 0],
  ],
  [
    [0, 400, 1200],
    [0, 900, 0],
    [60, 0, 900],
  ],
  [
    [0, 5, 60],
    [20, 0, 600],
    [150, 600, 0],
  ],
];

/** A process with one connection for each store. */
interface User {
  readonly connections: readonly VirtualClient[];
  readonly registers: Registers;
}

/** Three users share registers in three stores, one of which may be restored from an old backup. */
export const leaderless: Scenario = {
  name: "registers",
  steps: ["kv call", "kv call", "session settle"],
  gapMs: 400,
  events: ["call with an unknown outcome", "store refilled", "run with R + W ≤ N"],
  async run(run) {
    const plan = run.random("plan");
    // The checks of the log need its whole history, which a restored store lacks.
    const stores = await Promise.all(
      ["x", "y", "z"].map((cluster) => run.startCluster({ cluster, nodes: 1, setup: { createChecker: null } })),
    );
    const quorums = plan.pick([MAJORITIES, MAJORITIES, MAJORITIES, { w: 3, r: 1 }, { w: 1, r: 3 }, { w: 1, r: 1 }]);
    const operator = connect(stores, quorums);
    // The first backup has no marker, so restoring it is like losing the disk.
    const victim = plan.pick(stores);
    const backups = [await backUp(victim)];
    await operator.registers.repair();
    const history = new CallHistory();
    const step: Step = async (_client, random) => (await use(history, operator, "dense", random, 0.5)) === null;
    await runDensePhase(run, victim, [["registers", step]]);
    backups.push(await backUp(victim));
    const byDistance = [victim, ...stores.filter((store) => store !== victim)];
    const users = plan.pick(LAYOUTS).map((delaysMs) => {
      const user = connect(stores, quorums);
      for (const [index, store] of byDistance.entries())
        run.world.delay(user.connections, store.nodes, delaysMs[index]!, { isOneWay: true });
      user.connections[0]!.process.clocks.jumpWallClock(plan.pick([0, 50, -5000, 3_600_000]));
      return user;
    });
    const endMs = run.world.nowMs + LOAD_MS;
    const loses = quorums.w > 1 && plan.fraction() < 0.7;
    const clusters = stores.filter((store) => !loses || store !== victim);
    for (const { clients } of clusters) clients.push(...users.flatMap(({ connections }) => connections));
    await Promise.all([
      run.disturb({ ms: LOAD_MS, clusters }),
      loses && loseStore(run, victim, plan.pick(backups), operator, users[0]!),
      loses && useTwoMajorities(run, history, byDistance, quorums),
      ...users.flatMap((user, number) =>
        KEYS.map((key) => work(run, history, user, key, number === 0 ? 0.9 : plan.pick([0, 0.03, 0.3]), endMs)),
      ),
    ]);
    await repair(run, operator);
    await readDuringWrite(run, history, stores, quorums);
    for (const key of KEYS) {
      const error = await history.record("read", key, null, () => read(operator, key));
      if (error !== null) run.fail("K1", `after healing: ${error.message}`);
    }
    await requireEqual(run, users, operator);
    if (quorums.w + quorums.r > stores.length) history.judge(run, "Y8", register);
    else run.hit("run with R + W ≤ N");
  },
};

function connect(stores: readonly VirtualCluster[], quorums: Quorums): User {
  // Restored stores cause warnings.
  const onWarning = (): void => undefined;
  const connections = stores.map((store) => store.connect({ ...limitedRights(store), onWarning }));
  return { connections, registers: registers({ name: NAME, stores: connections, ...quorums }) };
}

async function read(user: User, key: string): Promise<string | null> {
  return (await user.registers.get(key, { timeoutMs: 3000 }))?.text ?? null;
}

/** @param writes - the chance that the call is a write. */
function use(
  history: CallHistory,
  user: User,
  key: string,
  random: Random,
  writes: number,
): Promise<QuorateError | null> {
  if (random.fraction() >= writes) return history.record("read", key, null, () => read(user, key));
  const value = random.fraction() < 0.1 ? null : `${random.below(2 ** 30)}`;
  return history.record("write", key, value, async () => {
    const options = { timeoutMs: 3000 };
    await (value === null ? user.registers.delete(key, options) : user.registers.put(key, value, options));
    return null;
  });
}

async function work(
  run: ScenarioRun,
  history: CallHistory,
  user: User,
  key: string,
  writes: number,
  endMs: number,
): Promise<void> {
  const random = run.random(`${user.connections[0]!.owner} ${key}`);
  while (run.world.nowMs < endMs) {
    const error = await use(history, user, key, random, writes);
    run.countCall("registers", error === null);
    if (error?.outcome === "unknown") run.hit("call with an unknown outcome");
    await run.world.sleep(random.below(300));
  }
}

/** Writes to the first two stores. Once the first has been restored, reads from the first and the third. */
async function useTwoMajorities(
  run: ScenarioRun,
  history: CallHistory,
  stores: readonly VirtualCluster[],
  quorums: Quorums,
): Promise<void> {
  const { world } = run;
  const [lost, second, third] = stores.map((store) => store.node(1));
  const incarnation = lost!.assembled.incarnation();
  const useWithout = async (node: VirtualNode, use: (user: User) => Promise<unknown>): Promise<void> => {
    const user = connect(stores, quorums);
    world.cut(user.connections, node);
    await use(user);
    for (const { process } of user.connections) process.end();
  };
  await useWithout(third!, async (user) => {
    await history.record("read", QUIET_KEY, null, () => read(user, QUIET_KEY));
    // A slow write can reach the second store after the first one has been lost and refilled.
    world.delay(user.connections, second!, run.random("quiet write").pick([0, 1800, 1800]), { isOneWay: true });
    await history.record("write", QUIET_KEY, "", () => user.registers.put(QUIET_KEY, "").then(() => null));
  });
  while (lost!.replica() === undefined || lost!.assembled.incarnation() === incarnation) await world.sleep(50);
  await useWithout(second!, (user) => history.record("read", QUIET_KEY, null, () => read(user, QUIET_KEY)));
}

/** A write reaches only the first store. Two users then read from different majorities, and their repairs hang. */
async function readDuringWrite(
  { world }: ScenarioRun,
  history: CallHistory,
  stores: readonly VirtualCluster[],
  quorums: Quorums,
): Promise<void> {
  const [first, , third] = stores.map((store) => store.node(1));
  const users = [0, 1, 2].map(() => connect(stores, quorums));
  const [writer, early, late] = users as [User, User, User];
  world.cut(early.connections, third!);
  world.cut(late.connections, first!);
  const held = world.hold(
    (packet) =>
      packet.kind === "request" && packet.frame.kind === "call" && packet.frame.machine === "kv" && packet.to !== first,
  );
  await history.record("write", HALF_KEY, "", () =>
    writer.registers.put(HALF_KEY, "", { timeoutMs: 3000 }).then(() => null),
  );
  for (const user of [early, late]) await history.record("read", HALF_KEY, null, () => read(user, HALF_KEY));
  for (const { process } of users.flatMap(({ connections }) => connections)) process.end();
  held.end();
}

async function loseStore(
  run: ScenarioRun,
  store: VirtualCluster,
  backup: Backup,
  operator: User,
  writer: User,
): Promise<void> {
  const { world } = run;
  await world.sleep(1000 + run.random("loss").below(LOAD_MS / 2));
  // Just after a write, when the other stores may not have it yet.
  const writes = world.record(
    (packet) =>
      packet.kind === "request" &&
      packet.frame.kind === "call" &&
      packet.frame.machine === "kv" &&
      packet.to === store.node(1) &&
      writer.connections.some((connection) => connection === packet.from),
  );
  const latestMs = world.nowMs + 2000;
  await world.until(() => writes.packets.length > 0 || world.nowMs > latestMs);
  writes.end();
  await world.sleep(20);
  await restore(store, backup);
  await world.sleep(run.random("operator").pick([0, 2000]));
  await repair(run, operator);
}

async function repair(run: ScenarioRun, operator: User): Promise<void> {
  for (;;) {
    try {
      if ((await operator.registers.repair()).refilled > 0) run.hit("store refilled");
      return;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      await run.world.sleep(500);
    }
  }
}

/** Writes a key to one store alone, which only a repair can spread. */
async function requireEqual(run: ScenarioRun, users: readonly User[], operator: User): Promise<void> {
  await Promise.all(users.map((user) => user.registers.flush()));
  for (const { process } of users.flatMap(({ connections }) => connections)) process.end();
  const prefix = `quorate/registers/${NAME}/keys/`;
  const [first, ...others] = operator.connections;
  await operator.registers.put("alone", "yes", { w: others.length + 1 });
  for (const { kv } of others) await kv.delete(`${prefix}alone`);
  await run.world.sleep(1500);
  await repair(run, operator);
  const contentOf = async ({ kv }: VirtualClient): Promise<string> =>
    (await kv.range({ prefix })).entries.map(({ key, text }) => `${key}: ${text}`).join(", ");
  const expected = await contentOf(first!);
  for (const other of others) {
    const content = await contentOf(other);
    if (content !== expected) run.fail("Y8", `after a repair, one store has ${expected}, and another ${content}`);
  }
}
