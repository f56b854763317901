import assert from "node:assert/strict";
import { test } from "node:test";
import { room } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { APPLICATION_FAULTS, findFailure } from "@quorate/sim";
import { HOST_FAULTS } from "../../../../sim/src/simulate/faults/mix.ts";
import { NAMES } from "../../../../sim/src/simulate/faults/names.ts";
import { runApplication } from "../../../../sim/src/simulate/run/run.ts";

const SHORT = { seconds: 1, settleSeconds: 0, shrinkSeconds: 0 };
const doors = room({ name: "doors", state: { visits: 0 }, methods: { enter: (c) => ++c.state.visits } });

async function client(q, { isLoaded, sleep }) {
  for (; isLoaded(); await sleep(150)) {
    try {
      const { revision } = await q.kv.put("a", "1");
      await q.kv.get("a", { atRevision: revision });
      await q.transact(() => undefined);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }
}

async function peer({ name, net, disk, isLoaded, sleep }) {
  net.listen(() => disk.append("ping"));
  for (; isLoaded(); await sleep(130)) net.send(name === "a" ? "b" : "a", "ping");
}

async function assertStrikes(name, program) {
  for (let seed = 1; seed <= 20; seed++) {
    const { violation, struckNames, story } = await runApplication(
      { ...SHORT, ...program, faults: [name] },
      { seed, faults: null, calls: null, aimed: null },
    );
    assert.equal(violation, null, name);
    if (!story.events.some(({ kind }) => kind === "fault")) continue;
    assert.deepEqual([...struckNames], [name]);
    return;
  }
  assert.fail(`${name} has not struck`);
}

test("each fault strikes if it is listed alone, with nodes and with processes, as far as it applies to them", async () => {
  for (const name of APPLICATION_FAULTS) {
    const { needs } = NAMES[name];
    assert.equal(HOST_FAULTS.includes(name), needs !== "nodes", name);
    if (needs !== "processes")
      await assertStrikes(name, { clients: [client], ...(name === "move" && { app: { doors } }) });
    if (needs !== "nodes") await assertStrikes(name, { nodes: 0, processes: { a: peer, b: peer } });
  }
});

test("one seed meets both a lag and a listed fault of the cluster, and the summary names what never struck", async () => {
  const printed: string[] = [];
  const { failure, counts } = await findFailure({
    ...SHORT,
    seconds: 2,
    seeds: 1,
    clients: [client],
    faults: ["lagging-node", "power-loss", "duplicate"],
    print: (text) => printed.push(text),
  });
  assert.equal(failure, null, failure?.text);
  assert.ok(counts["lagging nodes"]! > 0);
  assert.match(printed.join("\n"), /^ {2}These faults never struck: duplicate needs processes$/mu);
});

test("in the calm time, a replayed fault does not strike, but a scripted one may last until the invariants", async () => {
  const late = ({ faults }) => void setTimeout(() => faults.disconnect(5_000), 3_000);
  const options = { nodes: 1, settleSeconds: 4, processes: { late } };
  const aimed = [{ client: 0, site: "after timer 1", count: 1, kind: "short-pause", ms: 50, choice: 0 }];
  for (const { loadMs, struck } of [
    { loadMs: 3_500, struck: aimed },
    { loadMs: 100, struck: [] },
  ]) {
    const { violation, replay } = await runApplication(options, { seed: 1, faults: [], calls: null, aimed, loadMs });
    assert.deepEqual([violation, replay.aimed], [null, struck]);
  }
});
