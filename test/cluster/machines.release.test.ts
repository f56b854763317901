/** The layout of docs/operating/cores.md in virtual time: three founders, nine added nodes, and a zone for each machine. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RangeOperator } from "@quorate/cluster";
import { countPositions } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import { counter, names } from "./ranges/range-cluster.ts";
import { startCluster } from "./virtual-cluster.ts";

const REPAIR_AFTER_MS = 5_000;
const LIMIT = { timeoutMs: 60_000 };
const machineOf = (node: number): number => node % 3;

test("three machines with four nodes each", async (t) => {
  const busyMs = new Map<number, number>();
  const cluster = await startCluster(t, {
    machines: [counter],
    groups: undefined,
    limitMs: 600_000,
    setup: { wire: false },
    electionTimeoutMs: 1_200,
    repairAfterMs: REPAIR_AFTER_MS,
    rangeLimits: { rangeRoundMs: 1_000, splitAfterMs: 2_000, mergeCommandsPerSecond: 1 },
    perNode: ({ id }) => ({ zone: `machine-${machineOf(id)}`, busyMs: () => busyMs.get(id) ?? 0 }),
  });
  const { world } = cluster;
  const added = Array.from({ length: 9 }, () => cluster.addMachine({ join: true }));
  const started = Promise.all(added.map((node) => node.start()));
  await world.sleep(3_000);
  const main = (await cluster.leader()).replica()!;
  const nonVoters = added.map(({ id, assembled }) => ({ node: id, incarnation: assembled.incarnation(), zone: 0 }));
  main.changeMembers({ ...main.state().membership.members, nonVoters }, assert.ifError);
  await started;

  const quorate = cluster.connect();
  const operator = new RangeOperator(quorate, { clock: quorate.process.clock, ...LIMIT });
  const rooms = names(150).map((key) => quorate.keyed(counter).at(key));
  const readUsed = async () => (await operator.read()).groups.filter(({ ranges }) => ranges.length > 0);
  const leads = (node) => node.replicas.some(({ group }) => group !== MAIN_GROUP && node.openBallotIn(group) !== 0);
  let writes = 0;
  const write = async (): Promise<void> => {
    writes += 1;
    const sums = await Promise.all(rooms.map((room) => room.call(1, LIMIT)));
    assert.deepEqual(new Set(sums), new Set([writes]));
  };
  /** Lets a second pass, in which the leaders are busy, and the others half so. */
  const pass = async (load?: () => Promise<unknown>): Promise<void> => {
    const loading = load?.();
    for (let tick = 0; tick < 10; tick++) {
      await world.sleep(100);
      for (const node of cluster.nodes) busyMs.set(node.id, (busyMs.get(node.id) ?? 0) + (leads(node) ? 100 : 50));
    }
    await loading;
    for (const replica of cluster.nodes.flatMap(({ replicas }) => replicas)) {
      const { role, membership } = replica.state();
      const machines = new Set(membership.members.voters.map(({ node }) => machineOf(node)));
      if (role === "leader") assert.equal(machines.size, 3, `group ${replica.group} votes on all machines`);
    }
  };
  const passUntilLeaders = async (count: number, load?: () => Promise<unknown>): Promise<void> => {
    for (let seconds = 0; ; seconds++) {
      const leaders = (await readUsed()).map(({ leader }) => leader);
      if (new Set(leaders).size === count) return;
      assert.ok(seconds < 40, `the leaders are ${leaders.join()}`);
      await pass(load);
    }
  };

  await t.test("keep four groups under a load of transactions", async () => {
    await passUntilLeaders(4);
    const transact = (room) => quorate.atomic().call(room, 0).commit();
    for (let seconds = 0; seconds < 5; seconds++) await pass(() => Promise.all(rooms.slice(0, 80).map(transact)));
    assert.equal((await operator.read()).catalog.groups.length, 4);
  });

  await t.test("give each node an equal group to lead under a load of calls", async () => {
    await passUntilLeaders(12, write);
    await pass(write);
    const positions = (await operator.read()).groups.map(({ ranges }) => countPositions(ranges));
    assert.equal(positions.length, 12);
    assert.ok(Math.max(...positions) < 1.01 * Math.min(...positions), positions.join());
  });

  await t.test("keep all writes, and a voter of each group on each machine, while machines fail", async () => {
    const nodesOf = (machine: number) => cluster.nodes.filter(({ id }) => machineOf(id) === machine);
    for (const node of nodesOf(1)) node.losePower();
    await write();
    await operator.addGroups(1);
    for (const endMs = world.nowMs + 4 * REPAIR_AFTER_MS; world.nowMs < endMs;) await pass();
    for (const node of nodesOf(1).toReversed()) await pass(() => node.start());
    for (let seconds = 0; seconds < 3; seconds++) await pass();
    await write();
    for (const node of nodesOf(2)) node.losePower();
    await pass(write);
    await quorate.kv.put("key", "value", LIMIT);
  });
});
