import assert from "node:assert/strict";
import { test } from "node:test";
import type { QuorateError } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { startCluster, type VirtualCluster } from "../virtual-cluster.ts";

type Hold = { readonly dueMs: number; readonly isBroken: boolean } | null;

const holdNamed = (name: string) =>
  fromReducer<Hold, boolean, null>({
    name,
    version: 1,
    initial: null,
    apply: (_hold, isBroken, { logTimeMs }) => [{ dueMs: logTimeMs + 100, isBroken }, null],
    timer: {
      dueMs: (hold) => hold?.dueMs ?? Infinity,
      fire: function expireHold(hold) {
        if (hold!.isBroken) throw new Error("a bug");
        return null;
      },
    },
  });
const hold = holdNamed("hold");
const seats = keyed(holdNamed("seats"));

async function report(cluster: VirtualCluster): Promise<{ count: number; text: string }> {
  await cluster.world.sleep(3_000);
  const { client } = cluster.connect();
  const statuses = await Promise.all(cluster.endpoints.map((endpoint) => client.status(endpoint)));
  return {
    count: statuses.reduce((sum, { stoppedTimers = 0 }) => sum + stoppedTimers, 0),
    text: statuses.flatMap(({ timerProblems }) => timerProblems ?? []).join("\n"),
  };
}

test("timers that have thrown are reported once, also after a restart, until a command starts them", async (t) => {
  const errors: QuorateError[] = [];
  const cluster = await startCluster(t, { machines: [hold, seats], hooks: { onError: (error) => errors.push(error) } });
  const quorate = cluster.connect();
  const setAll = async (isBroken: boolean): Promise<void> => {
    await quorate.machine(hold).call(isBroken);
    for (const key of ["A1", "B2"]) await quorate.keyed(seats).at(key).call(isBroken);
    await quorate.keyed(seats).at("fine").call(false);
  };
  await setAll(true);
  const first = await report(cluster);
  assert.equal(first.count, 3);
  for (const pattern of [/"hold" has failed/u, /"seats".*"A1"/u, /"seats".*"B2"/u]) assert.match(first.text, pattern);
  for (const machine of ["hold", "seats"])
    assert.match((errors.find(({ detail }) => detail["machine"] === machine)!.cause as Error).stack!, /expireHold/u);

  errors.length = 0;
  await Promise.all(cluster.nodes.map((node) => node.stop()));
  await cluster.start();
  assert.equal((await report(cluster)).count, 3);
  assert.deepEqual(errors, [], "the snapshots have the stopped timers, so no replay has found them");

  await setAll(false);
  assert.deepEqual(await report(cluster), { count: 0, text: "" });
});
