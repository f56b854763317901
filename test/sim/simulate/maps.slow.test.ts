import assert from "node:assert/strict";
import { test } from "node:test";
import { fromReducer, PersistentMap, room } from "quorate";
import { findFailure } from "quorate/sim";

const SMALL = {
  seeds: 1,
  nodes: 1,
  seconds: 1,
  settleSeconds: 0,
  shrinkSeconds: 0,
  faults: [],
  print: () => undefined,
};
const ANN = PersistentMap.from([["ann", { cents: 5 }]]);

const defineAccounts = (change = (map) => map) =>
  fromReducer({
    name: "accounts",
    version: 1,
    initial: PersistentMap.empty(),
    apply: (_, sent) => [change(sent), sent],
  });

test("a report shows the entries of maps, and its saved run fails again", async () => {
  const accounts = defineAccounts();
  const options = {
    ...SMALL,
    machines: [accounts],
    clients: [async (q) => assert.deepEqual(await q.machine(accounts).call(ANN), ANN)],
    invariants: [async (q) => ((await q.machine(accounts).read()).has("ann") ? "ann has an account" : null)],
  };
  const { failure } = await findFailure(options);
  assert.match(failure.text, /PersistentMap \{ann: \{cents: 5\}\}/u);
  const replayed = await findFailure({ ...options, replay: JSON.parse(JSON.stringify(failure.replay)) });
  assert.match(replayed.failure.text, /ann has an account/u);
});

test("a report names the entry in which replicas differ", async () => {
  let cents = 0;
  const machine = defineAccounts((map) => map.with("bob", { cents: cents++ }));
  const client = (q) => q.machine(machine).call(ANN);
  const begin = () => void (cents = 0);
  const { failure } = await findFailure({ ...SMALL, machines: [machine], clients: [client], begin, nodes: 3 });
  assert.match(failure.text, /bob\.cents is \d+, not \d+/u);
});

test("a deployed room refuses a map as an argument, and says why", async () => {
  const box = room({ name: "box", state: { content: null }, methods: { put: (c, it) => void (c.state.content = it) } });
  const client = (q) =>
    assert.rejects(q.room(box).at("a").put(ANN), { outcome: "not-applied", message: /PersistentMap, which only/u });
  assert.equal((await findFailure({ ...SMALL, app: { box }, clients: [client] })).failure, null);
});
