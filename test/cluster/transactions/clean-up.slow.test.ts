import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { callRanges } from "../../../packages/cluster/src/runtime/group-calls.ts";
import { startBank, stepOf } from "./accounts.ts";

const PATIENCE_MS = 2_000;

/** Leaves attempts behind, as a driver does that stops. Group 2 is their coordinator. */
async function start(t: TestContext) {
  const bank = await startBank(t);
  const attempt = { id: "orphan", coordinator: 2, beganAt: 1_000, patienceMs: PATIENCE_MS };
  const step = { attempt, claimant: null, parts: [] };
  const problems = () => bank.cluster.nodes.flatMap(({ assembled }) => assembled.status().transactionProblem ?? []);
  return {
    ...bank,
    problems,
    reserve: (group: number) => callRanges(bank.q, group, { kind: "reserve", ...step }, {}),
    commit: (votes: { group: number; revision: number }[]) =>
      callRanges(bank.q, 2, { kind: "decide", ...step, votes, results: [], abort: null }, {}),
    silence: (group: number) => bank.world.drop((packet) => packet.kind === "peer" && packet.group === group),
    untilClean: () => bank.world.until(async () => (await bank.countLeft()) === 0),
  };
}

test("an intent without a driver is aborted, but only after its patience (rule 35)", async (t) => {
  const { world, reserve, commit, untilClean } = await start(t);
  const reservedMs = world.nowMs;
  const { revision } = await reserve(3);
  await untilClean();
  assert.ok(world.nowMs - reservedMs >= PATIENCE_MS);
  await assert.rejects(commit([{ group: 3, revision }]), { code: "REFUSED" });
});

test("a new leader counts the time that an intent has waited under the old one", async (t) => {
  const { cluster, world, reserve, untilClean } = await start(t);
  await reserve(3);
  await world.sleep(0.75 * PATIENCE_MS);
  await (await cluster.leader(3)).restart();
  await cluster.leader(3);
  const electedMs = world.nowMs;
  await untilClean();
  assert.ok(world.nowMs - electedMs < PATIENCE_MS);
});

test("a commit is kept, and named in the status, until its last participant has resolved it (rule 36)", async (t) => {
  const { world, reserve, commit, silence, problems, untilClean } = await start(t);
  const votes = [];
  for (const group of [3, 4]) votes.push({ group, revision: (await reserve(group)).revision });
  const silent = silence(4);
  const forgotten = world.record((packet) => packet.kind === "request" && stepOf(packet.frame) === "forget");
  await commit(votes);
  await world.until(async () =>
    problems().some((problem) => problem.startsWith("group 2 cannot finish attempt orphan")),
  );
  assert.equal(forgotten.packets.length, 0);
  silent.end();
  await untilClean();
  await world.until(async () => problems().length === 0);
});

test("an intent waits for a coordinator that does not answer", async (t) => {
  const { world, reserve, silence, problems, untilClean } = await start(t);
  const silent = silence(2);
  await reserve(3);
  await world.until(async () =>
    problems().some((problem) => problem.startsWith("group 3 cannot finish attempt orphan")),
  );
  silent.end();
  await untilClean();
  await world.until(async () => problems().length === 0);
});

test("the commits of a coordinator are forgotten together", async (t) => {
  const { world, q, a, b, untilClean } = await start(t);
  const forgotten = world.record((packet) => packet.kind === "request" && stepOf(packet.frame) === "forget");
  for (let count = 0; count < 20; count++) await q.atomic().call(a, -1).call(b, 1).commit();
  await untilClean();
  assert.ok(forgotten.packets.length > 0 && forgotten.packets.length < 10, `${forgotten.packets.length} commands`);
});
