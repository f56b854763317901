/** Workers that callers reach, but that cannot activate actors (actor rule 8). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { actor, serveActors } from "@quorate/sdk";
import { chooseWorker } from "../../packages/actor/src/rendezvous.ts";
import { IS_ABRIDGED } from "../abridged.ts";
import { seededRandom } from "../seeded-random.ts";
import { COUNTER, SESSION_MS, setUp } from "./setup.ts";

const RUNS = Number(process.env["MODEL_RUNS"] ?? (IS_ABRIDGED ? 4 : 8));
const LOAD_MS_MAX = 1000;
/** Callers learn within this time that a worker has left. */
const NOTICE_MS = 20;
const KEYS = ["k0", "k1", "k2", "k3"];
const KEY_OF_B = KEYS.find((key) => chooseWorker(["https://a/", "https://b/"], key) === "https://b/");
const FLAWS = ["throws", "throws late", "hangs", "is denied"];

/** `flaws` can change while the workers run. No worker can load the key "poison". */
async function setUpFlaws(t) {
  const parts = await setUp(t);
  const { world, cluster, network, definition } = parts;
  const flaws = new Map<string, string>();
  const loads: string[] = [];
  const startWorker = async (name: string, flaw = "none", idleMs = 300_000) => {
    const [url, q] = [`https://${name}/`, cluster.connect({ sessionTtlMs: SESSION_MS })];
    flaws.set(name, flaw);
    const load = async (_state, { key }) => {
      loads.push(name);
      if (flaws.get(name) === "hangs") await new Promise(() => undefined);
      if (flaws.get(name) === "throws late") await world.sleep(LOAD_MS_MAX / 3);
      if (flaws.get(name) !== "none" || key === "poison") throw new Error("wrong password");
    };
    if (flaw === "is denied") {
      const callerOf = q.client.groups.callerOf.bind(q.client.groups);
      const deny = () => Promise.reject(new QuorateError("DENIED", "wrong token", { outcome: "not-applied" }));
      q.client.groups.callerOf = (...args) => ({
        session: (options) => callerOf(...args).session(options),
        call: deny,
      });
    }
    const counters = actor({ ...COUNTER, load, timeoutMs: LOAD_MS_MAX });
    const worker = await serveActors(q, [counters], { url, idleMs, onError: () => undefined });
    network.listen(url, q.process, worker);
    return worker;
  };
  const startCaller = () => {
    const client = cluster.connect();
    const actors = client.actor(definition, { send: network.sendFrom(client.process) });
    return (key: string, timeoutMs = 30_000) => actors.at(key).call(1, { timeoutMs });
  };
  return { ...parts, flaws, loads, startWorker, startCaller };
}

for (let seed = 1; seed <= RUNS; seed++)
  test(`while workers come and go, a call fails only if no worker can load its actor: seed ${seed}`, async (t) => {
    const { world, startWorker, startCaller } = await setUpFlaws(t);
    const random = seededRandom(seed);
    const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)]!;
    const idleMs = pick([SESSION_MS / 2, 300_000, 300_000]);
    const first = await startWorker("a", "none", idleMs);
    const endMs = world.nowMs + 10 * SESSION_MS;
    const sums = new Map(KEYS.map((key) => [key, [] as number[]]));
    let leftMs = Infinity;
    const addPoison = (add) => {
      const beganMs = world.nowMs;
      // Without a time limit, a call that circles would never end.
      return assert.rejects(add("poison", 0), ({ outcome, message }) => {
        // A caller waits for no reply from a worker that has left.
        const mayLackReply = beganMs <= leftMs + NOTICE_MS && leftMs <= world.nowMs;
        assert.ok(outcome === "not-applied" || (outcome === "unknown" && mayLackReply), outcome);
        return /"load"|wrong token/.test(message);
      });
    };
    const use = async (add) => {
      for (; world.nowMs < endMs; await world.sleep(pick([10, SESSION_MS, 2 * SESSION_MS])))
        await Promise.all([
          ...KEYS.map(async (key) => sums.get(key)!.push(await add(key))),
          random() < 0.3 && addPoison(add),
        ]);
    };
    const changeWorkers = async () => {
      for (const name of ["b", "c", "d"]) {
        await world.sleep(pick([0, SESSION_MS]));
        await startWorker(name, name === "b" ? FLAWS[seed % FLAWS.length] : pick(["none", ...FLAWS]), idleMs);
      }
      await world.sleep(pick([1, 5]) * SESSION_MS);
      if (pick([true, false])) return;
      await startWorker("e");
      leftMs = world.nowMs;
      await first.close();
    };
    await Promise.all([use(startCaller()), use(startCaller()), changeWorkers()]);
    for (const all of sums.values())
      assert.deepEqual(
        all.toSorted((one, other) => one - other),
        all.map((_, index) => index + 1),
      );
  });

test("an actor comes back from a home that cannot load it, and moves once that is mended", async (t) => {
  const { world, startWorker, startCaller, flaws, loads } = await setUpFlaws(t);
  const add = startCaller();
  const useFor = async (leases: number) => {
    for (let lease = 0; lease < leases; lease++) await add(KEY_OF_B).then(() => world.sleep(SESSION_MS));
  };
  await startWorker("a");
  await useFor(1);
  await startWorker("b", "throws");
  await useFor(20);
  assert.deepEqual(loads, ["a", "b", "a"]);
  flaws.set("b", "none");
  await useFor(20);
  assert.deepEqual(loads, ["a", "b", "a", "b"]);
});

test("if no worker can load an actor, each tries once, and the call gets the error", async (t) => {
  const { startWorker, startCaller, flaws, loads } = await setUpFlaws(t);
  for (const name of "abc") await startWorker(name, "throws");
  const add = startCaller();
  for (let call = 0; call < 2; call++) {
    await assert.rejects(add("k", 0), { code: "ACTOR_FAILED", outcome: "not-applied", message: /wrong password/ });
    assert.deepEqual(loads.splice(0).sort(), ["a", "b", "c"]);
  }
  flaws.set("c", "none");
  assert.equal(await add("k"), 1);
});

test("a load that outlasts a call is named in its error, and costs no later call", async (t) => {
  const { world, startWorker, startCaller } = await setUpFlaws(t);
  const add = startCaller();
  await Promise.all([startWorker("a"), startWorker("b", "hangs")]);
  await assert.rejects(add(KEY_OF_B, LOAD_MS_MAX / 2), { code: "DEADLINE" });
  await world.sleep(LOAD_MS_MAX);
  assert.equal(await add(KEY_OF_B, LOAD_MS_MAX / 2), 1);
  await Promise.all([startWorker("c", "hangs"), startWorker("d", "hangs")]);
  await assert.rejects(add("poison", 2.5 * LOAD_MS_MAX), { code: "ACTOR_FAILED", message: /"load"/ });
});
