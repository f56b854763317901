import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { fromReducer } from "@quorate/machine";
import { type ApplicationOptions, configOf, simulate } from "@quorate/sim";
import { machineClient } from "../../../packages/sdk/src/machine-client.ts";

const tallyOf = (version: number) =>
  fromReducer({
    name: "tally",
    version,
    versionMin: 1,
    versionFor: () => 1,
    initial: 0,
    apply: (sum, add: number, at) => [sum + add, at.version],
  });
const machine = tallyOf(1);
const ONE_RUN = { machine, seeds: 1, seconds: 1, shrinkSeconds: 0, print() {} };

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof QuorateError)) throw error;
}

test("with the option machine, the kinds of fault and the number of nodes are drawn as in Quorate's own runs", async () => {
  for (const seed of [1, 2, 3, 4]) {
    const { failure } = await simulate({
      ...ONE_RUN,
      seed,
      clients: [async (_caller, { note, violated }) => (note("gives up"), violated("stop"))],
    });
    const { kinds, nodes } = configOf(seed, { seconds: 1, nodes: 0, without: [], plant: "none" });
    assert.deepEqual([failure!.config.kinds, failure!.config.nodes], [kinds, nodes]);
    assert.match(failure!.text!, /^U1 in seed \d: stop\n[^]*client 1 gives up/u);
  }
});

test("under all kinds of fault, a client has virtual timers, dates, random numbers and conditions", async () => {
  const printed: string[] = [];
  const { failure, runs, counts } = await simulate({
    ...ONE_RUN,
    print: (text) => printed.push(text),
    clients: [
      async (caller, { isLoaded }) => {
        while (isLoaded()) {
          await machineClient(caller, machine)
            .call(Date.now() % 2)
            .catch(ignoreRefusal);
          await new Promise((resolve) => setTimeout(resolve, 100 + 100 * Math.random()));
        }
      },
      async (_caller, { hit }) => hit("began"),
    ],
    invariants: [(async () => undefined) as never],
  });
  assert.deepEqual([failure, runs, counts!["began"]], [null, 1, 1]);
  assert.equal(printed.length, 1, "only the summary");
});

test("a program that needs more than the models have is not wrong", async () => {
  const version = (caller) => machineClient(caller, machine).call(0);
  for (const { options, why } of [
    { options: { clients: [(_q, { faults }) => faults.pause(10)] }, why: /scripts a fault/u },
    { options: { clients: [(q) => q.kv.put("a", "1").catch(ignoreRefusal)] }, why: /caller\.kv/u },
    { options: { clients: [], begin: () => void Date.now() }, why: /begin needs a clock/u },
    {
      options: { clients: [], next: tallyOf(2), invariants: [async (q) => ((await version(q)) === 2 ? null : "old")] },
      why: /complete upgrade/u,
    },
  ]) {
    const printed: string[] = [];
    const { failure } = await simulate({ ...ONE_RUN, ...options, print: (text) => printed.push(text) });
    assert.equal(failure, null, failure?.text);
    assert.match(printed[0]!, why);
  }
});

test("by default, each seed lets the machines of an application meet faults of the cluster", async () => {
  // The first run of this seed has only aimed faults, and there is no client to aim at.
  const seed = 3;
  let runs = 0;
  const options: ApplicationOptions = { machines: [machine], clients: [], seconds: 2, settleSeconds: 0, print() {} };
  const { failure } = await simulate({
    ...options,
    seed,
    seeds: 1,
    shrinkSeconds: 0,
    begin: () => void (runs += 1),
    // The second run only checks that the first is deterministic.
    invariants: [async () => (runs > 2 ? "stop" : null)],
  });
  assert.ok(failure!.faults.length > 0, failure!.text);
  const again = await simulate({ ...options, invariants: [async () => "stop"], replay: failure!.replay });
  assert.deepEqual(again.failure!.faults, failure!.faults);
});
