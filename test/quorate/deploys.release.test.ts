import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect, room, startTestCluster } from "quorate";
import { exampleFolder } from "../docs/run-examples.ts";
import { limitMs, limitText } from "../real-time.ts";
import { quorate } from "./command.ts";

/** Each costs about nine CPU seconds. The default kills each node once. */
const DEPLOYS = Number(process.env["QUORATE_DEPLOYS"] ?? 6);
const DEPLOYS_PER_MIGRATION = 3;
const IDS = ["a", "b", "c", "d", "e", "f"];
/** Without a pause, the callers would take the CPU time that the deploys need. */
const CALL_PAUSE_MS = 300;
const PATIENT = { timeoutMs: limitMs(120_000) };

/** A call also tells the next room, by an effect. */
const sourceOf = (release) => `
import { room } from "quorate";
export const counters = room({
  name: "counters",
  state: { count: 0, told: 0, releases: [], migrated: [] },
  migrations: { ${Array.from({ length: Math.floor(release / DEPLOYS_PER_MIGRATION) }, (_, at) => `m${at}: (old) => ({ ...old, migrated: [...old.migrated, ${at}] })`).join()} },
  methods: {
    add(c, next) {
      if (c.state.releases.at(-1) !== ${release}) c.state.releases.push(${release});
      c.room(counters).at(next).tell();
      return ++c.state.count;
    },
    tell: (c) => void c.state.told++,
  },
});`;
const counters = room({ name: "counters", state: {}, methods: { add() {}, tell() {} } });

test("deploys under load, with kills and moves, fail no call, lose nothing and leave equal replicas", async (t) => {
  await using folder = exampleFolder();
  const app = join(folder.path, "app.ts");
  writeFileSync(app, sourceOf(0));
  await using cluster = await startTestCluster({ app, groups: 3 });
  await using q = connect(cluster.endpoints);
  const command = (...args) => quorate([...args, "--endpoints", cluster.endpoints.join(), "--timeout", limitText(120)]);
  const roomOf = (id, options = {}) => q.room(counters).at(id, { ...PATIENT, ...options });
  const nextOf = (index) => IDS[(index + 1) % IDS.length];

  let release = 0;
  const counts = IDS.map(() => 0);
  const call = async (index) => assert.equal(await roomOf(IDS[index]).add(nextOf(index)), ++counts[index]);
  const repeat = async (work) => {
    for (let turn = 0; release < DEPLOYS; turn++) await work(turn);
  };
  await Promise.all(IDS.map((_, index) => call(index)));
  let moves = 0;
  await Promise.all([
    ...IDS.map((_, index) => repeat(() => call(index).then(() => pause(CALL_PAUSE_MS)))),
    repeat(async (turn) => {
      while (release < 2 * turn) await pause(50);
      const { code, stdout } = await command(
        "range",
        turn % 2 === 0 ? "split" : "merge",
        "--machine",
        "quorate.app",
        "--json",
      );
      if (code === 0) moves += JSON.parse(stdout).orders.length;
    }),
    repeat(async (turn) => {
      writeFileSync(app, sourceOf(turn + 1));
      const node = 1 + (turn % 3);
      const restart = turn % 2 === 1 && cluster.kill(node).then(() => cluster.start(node));
      await Promise.all([cluster.deploy(app), restart]).finally(() => (release = turn + 1));
    }).finally(() => (release = DEPLOYS)),
  ]);

  await Promise.all(IDS.map((_, index) => call(index)));
  t.diagnostic(`${counts.reduce((sum, count) => sum + count)} calls, ${moves} moves`);
  assert.ok(moves >= 2);
  const migrated = Array.from({ length: Math.floor(DEPLOYS / DEPLOYS_PER_MIGRATION) }, (_, at) => at);
  for (const [index, id] of IDS.entries())
    for await (const { told } of roomOf(nextOf(index)).watch()) {
      assert.ok(told <= counts[index], id);
      if (told === counts[index]) break;
    }
  for (const [index, id] of IDS.entries()) {
    const state = await roomOf(id).read();
    assert.deepEqual([state.count, state.releases.at(-1), state.migrated], [counts[index], DEPLOYS, migrated]);
    assert.deepEqual(
      state.releases,
      state.releases.toSorted((one, other) => one - other),
    );
    for (const at of cluster.nodes) assert.deepEqual(await roomOf(id, { level: "session", at }).read(), state);
  }
  assert.equal((await command("deploy", "status")).code, 0);
  for (const endpoint of cluster.endpoints) {
    const { differences = "", machineErrors = 0 } = await q.client.status(endpoint);
    assert.deepEqual([differences, machineErrors], ["", 0]);
  }
});
