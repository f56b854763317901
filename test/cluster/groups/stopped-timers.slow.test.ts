import assert from "node:assert/strict";
import { test } from "node:test";
import { queue, room, typed } from "@quorate/app";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { listJobs } from "@quorate/sdk";
import { collect, startApp } from "../app/app-cluster.ts";

class Mail {
  constructor(to) {
    this.to = to;
  }
}

const reducerNamed = (name) =>
  fromReducer({
    name,
    version: 1,
    effects: true,
    initial: { dueMs: Infinity, fired: 0, isBroken: false },
    apply: (state, { inMs, isBroken = false }, at) => [{ ...state, dueMs: at.logTimeMs + inMs, isBroken }, null],
    timer: {
      dueMs: (state) => state.dueMs,
      fire(state, _at, room) {
        room.addJob("mails", state.isBroken ? new Set() : new Mail(`${name}/${room.key}`));
        return { ...state, dueMs: Infinity, fired: state.fired + 1 };
      },
    },
  });
const [alarm, holds] = [reducerNamed("alarm"), keyed(reducerNamed("holds"))];
const mails = queue({ name: "mails", job: typed() });
const orders = room({
  name: "orders",
  state: 0,
  methods: { remind: (c) => c.setTimer(c.dateMs) },
  timer: (c) => c.queue(mails).add({ to: `orders/${c.id}` }),
});

async function startAt(t, logVersion) {
  let isOld = true;
  const beforeOpen = (options) => {
    // Version 11 refuses the instance of a class again.
    options.machine.machines[0] = { name: "session", versionMin: 1, versionMax: isOld ? logVersion : 10 };
    return options;
  };
  const options = { perNode: () => ({ hooks: { beforeOpen } }) };
  const app = await startApp(t, { mails, orders }, options, [alarm, holds]);
  const upgrade = async () => {
    isOld = false;
    for (const node of app.cluster.nodes) await node.restart().then(() => app.world.sleep(2_000));
  };
  const addressees = async () =>
    (await collect(listJobs(app.q.kv, "mails", false, {}))).map(({ data }) => String(JSON.parse(data).to)).sort();
  return { ...app, upgrade, addressees };
}

test("the timers that log version 6 has stopped fire once after the upgrade, and no other fires early", async (t) => {
  const { q, world, faults, upgrade, addressees } = await startAt(t, 6);
  const stopped = ["a", "b", "c", "d", "e"];
  await q.machine(alarm).call({ inMs: 10 });
  for (const key of stopped) await q.keyed(holds).at(key).call({ inMs: 10 });
  await q.keyed(holds).at("later").call({ inMs: 3_600_000 });
  await q.keyed(holds).at("broken").call({ inMs: 10, isBroken: true });
  await q.room(orders).at("a").remind();
  await world.sleep(2_000);
  assert.deepEqual(await addressees(), ["orders/a"], "the leader alone judges the job of a deployed room");

  await upgrade();
  await world.sleep(5_000);
  assert.deepEqual(await addressees(), ["alarm/", ...stopped.map((key) => `holds/${key}`), "orders/a"]);
  const faultCount = faults.length;
  await world.sleep(5_000);
  assert.equal(faults.length, faultCount, "a timer that still throws stays off");
});

test("a log that goes from version 5 to 7 never refuses an instance of a class", async (t) => {
  const { q, world, faults, upgrade, addressees } = await startAt(t, 5);
  let [isLoaded, count] = [true, 0];
  const load = async () => {
    for (; isLoaded; await world.sleep(200)) await q.keyed(holds).at(String(count++)).call({ inMs: 100 });
  };
  await Promise.all([load(), upgrade().then(() => (isLoaded = false))]);
  await world.sleep(2_000);
  assert.deepEqual([faults, (await addressees()).length], [[], count]);
});
