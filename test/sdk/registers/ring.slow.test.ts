import assert from "node:assert/strict";
import { test } from "node:test";
import { operation } from "@quorate/kv";
import { ringRegisters } from "../../../packages/sdk/src/registers/registers.ts";
import { ownersOf } from "../../../packages/sdk/src/registers/ring.ts";
import { IS_ABRIDGED } from "../../abridged.ts";
import { KEYS, MARKER, World } from "../../model/registers/world.ts";

const SOME_KEYS = Array.from({ length: 20 }, (_, key) => `${key}`);
const without = (dead: string) => (store: string) => (dead.includes(store) ? Infinity : 1);

/** The registers begin unconverted in `stores`. Each key has itself as its value. */
function ringTest(title: string, stores: string, body: (world: World, t) => Promise<void>): void {
  test(title, (t) => {
    const world = new World();
    return world.run(async () => {
      const list = world.list(stores);
      await list.repair();
      for (const key of SOME_KEYS) await list.put(key, key);
      await body(world, t);
    });
  });
}

async function assertReadable(client): Promise<void> {
  for (const key of SOME_KEYS) assert.equal((await client.get(key))?.text, key);
}

test("the owners of a key never change between releases", () => {
  const ring = { n: 3, names: ["a", "b", "c", "d", "e", "f"] };
  assert.equal(["ann", "ben", "é", "0"].map((key) => ownersOf(ring, key).join("")).join(), "abd,dfe,efc,cad");
});

ringTest("a sixth store gets a sixth of the copies, and no others move", "abcde", async (world, t) => {
  const count = IS_ABRIDGED ? 10_000 : 100_000;
  const client = world.ring("abcdef");
  const { stores: names } = await client.changeStores({ n: 3 });
  const ring = { n: 3, names };
  const { value } = await world.kv(ownersOf(ring, "0")[0]).get(`${KEYS}0`);
  for (let from = 0; from < count; from += 1000) {
    const batches = new Map(names.map((name) => [name, world.kv(name).transaction()]));
    for (let key = from; key < from + 1000; key++)
      for (const owner of ownersOf(ring, `${key}`)) batches.get(owner).do(operation.put(KEYS + key, value));
    for (const batch of batches.values()) await batch.commit();
  }
  const { copied, deleted } = await client.changeStores({ add: ["f"] });
  const sizes = await Promise.all(
    ["a", "b", "c", "d", "e", "f"].map(async (name) => (await world.keysOf(name)).length),
  );
  t.diagnostic(`${copied} of ${3 * count} copies moved; the stores have ${sizes.join(", ")}`);
  const mean = (3 * count) / 6;
  assert.equal(sizes[5], copied, "all go to the new store");
  assert.equal(deleted, copied);
  assert.ok(Math.abs(copied - mean) < mean / 10);
  assert.ok(Math.max(...sizes) < 1.2 * mean);
});

ringTest("no call fails while registers are converted and all their stores replaced", "abc", async (world) => {
  const [busy, idle] = [world.ring("abcdef"), world.ring("abcdef")];
  await assertReadable(idle);
  const change = { add: ["d", "e", "f"], remove: ["a", "b", "c"] };
  await Promise.all([assertReadable(busy), world.ring("abcdef").changeStores(change)]);
  await assertReadable(idle);
  assert.deepEqual(await world.keysOf("a"), []);
  assert.deepEqual(await busy.changeStores(change), {
    stores: ["d", "e", "f"],
    n: 3,
    copied: 0,
    deleted: 0,
    missed: [],
  });
});

ringTest(
  "clients without names work until a change begins, and then neither count nor refill",
  "abc",
  async (world) => {
    await assert.rejects(
      world.ring("abcd", without("d")).changeStores({ add: ["d"] }),
      /needs each store that it adds/,
    );
    assert.match((await world.kv("a").get(MARKER)).text, /^filled stores=3 /);
    await world.ring("abc").changeStores();
    await assert.rejects(world.list("abc").get("0"), { code: "BAD_OPTION", message: /by name/ });
    await assert.rejects(world.list("abc").repair({ acceptLoss: true }), { code: "BAD_OPTION" });
    const readByVersion1 = (await world.kv("a").get(MARKER)).text.slice(0, 128);
    assert.match(readByVersion1, /^refilling stores=0 id=\w+ void-from=9{20,}$/);
  },
);

ringTest("a dead store is removed, and does not count for another that takes its name", "abcd", async (world) => {
  await world.ring("abcd").changeStores({ n: 3 });
  await world.ring("abc").changeStores({ remove: ["d"] });
  const stores = Object.fromEntries(
    ["a", "b", "c", "d"].map((name) => [name, world.connect(name === "d" ? "new" : name)]),
  );
  await ringRegisters({ name: "r", stores }).changeStores({ add: ["d"], n: 4 });
  await assert.rejects(world.ring("abcd").get("0", { r: 4 }), /another cluster was added under this name/);
  await assertReadable(world.ring("abcd"));
});

ringTest("a change needs enough stores for W and R, unless it accepts a loss", "abcde", async (world) => {
  await world.ring("abcde").changeStores({ n: 3 });
  const client = world.ring("abcde", without("e"));
  for (const w of [1, 3]) await assert.rejects(client.changeStores({ remove: ["e"], w }), /needs 5 intact stores/);
  await assert.rejects(world.ring("abc").changeStores({ remove: ["d", "e"] }), /needs 4 intact.*acceptLoss/);
  await world.ring("abc").changeStores({ remove: ["d", "e"], acceptLoss: true });
  await assertReadable(client);
});

ringTest("a change whose new stores die ends once they are replaced", "abc", async (world) => {
  let dead = "";
  world.afterWrite = () =>
    void world
      .kv("a")
      .get(MARKER)
      .then(({ text }) => text.includes('"next"') && (dead = "de"));
  const client = world.ring("abcde", (store) => without(dead)(store));
  await assert.rejects(client.changeStores({ add: ["d", "e"], remove: ["b", "c"] }), /replace them, run repair/);
  for (const store of "de") world.logs.delete(store);
  await world.ring("abcde").repair({ acceptLoss: true });
  assert.deepEqual((await world.ring("abcde").changeStores()).stores, ["a", "d", "e"]);
  await assertReadable(world.ring("de"));
});

ringTest(
  "a store that missed a change is marked before its copy counts, which stops late deletes",
  "abc",
  async (world) => {
    await world.ring("abc").changeStores();
    await world.ring("abcd", without("c")).changeStores({ add: ["d"], n: 4 });
    await world.ring("abcd", without("a")).get("0");
    assert.match((await world.kv("c").get(MARKER)).text, /"epoch":4/);
  },
);

ringTest("two changes at once both take effect", "abc", async (world) => {
  await Promise.all(["d", "e"].map((name) => world.ring("abcde").changeStores({ add: [name] })));
  assert.deepEqual((await world.ring("abcde").changeStores()).stores, ["a", "b", "c", "d", "e"]);
});

ringTest("a client warns once of a wiped store, and of one that it was not given", "abc", async (world) => {
  world.logs.delete("c");
  await assertReadable(world.list("abc"));
  assert.match(world.warnings.splice(0).join("\n"), /^Store 3 of the registers "r" does not count: .*repair\(\)\.$/);
  await world.list("abc").repair();
  await world.ring("abcd").changeStores({ add: ["d"] });
  await assertReadable(world.ring("abc"));
  assert.match(world.warnings.join("\n"), /^Store d .* was not given.*$/);
  const owned = await world.keysOf("d");
  world.logs.delete("d");
  assert.equal((await world.ring("abcd").repair()).refilled, 1);
  assert.deepEqual(await world.keysOf("d"), owned);
});

ringTest("swapped names, stores of other registers and impossible changes are refused", "abc", async (world) => {
  const bad = { code: "BAD_OPTION" };
  const client = world.ring("abcd");
  await client.changeStores();
  for (const change of [
    { add: ["z"] },
    { remove: ["a"] },
    { add: ["d"], remove: ["d"] },
    { N: 2 },
    { add: ["d"], n: 4, w: 2, r: 2 },
  ])
    await assert.rejects(client.changeStores(change), bad);
  await assert.rejects(client.put("k", "v", { w: 4 }), { ...bad, outcome: "not-applied" });
  const stores = { a: world.connect("b"), b: world.connect("a"), c: world.connect("c") };
  await assert.rejects(ringRegisters({ name: "r", stores }).get("0"), bad);
  await world.ring("x").repair();
  await assert.rejects(world.ring("abcx").changeStores({ add: ["x"] }), /other registers/);
  await world.ring("x").changeStores();
  await assert.rejects(world.ring("abcx").changeStores({ add: ["x"] }), /other registers/);
});

for (const given of ["abd", "abcd"])
  ringTest(`the first change replaces a dead store, with ${given.length} stores given`, "abc", async (world) => {
    const result = await world.ring(given, without("c")).changeStores({ add: ["d"], remove: ["c"] });
    assert.deepEqual(result, { stores: ["a", "b", "d"], n: 3, copied: SOME_KEYS.length, deleted: 0, missed: [] });
  });

ringTest(
  "a wrong address does not spread the layout of another ring to unconverted registers",
  "abc",
  async (world) => {
    const stores = Object.fromEntries(["a", "b", "c"].map((name) => [name, world.connect(`other ${name}`)]));
    await ringRegisters({ name: "r", stores }).repair();
    await ringRegisters({ name: "r", stores: { ...stores, d: world.connect("d") } }).changeStores({ add: ["d"] });
    await assert.rejects(world.ring("abcd").changeStores({ add: ["d"] }), /other registers/);
    await assert.rejects(world.ring("abcd").repair(), /other registers/);
    await assertReadable(world.list("abc"));
  },
);

ringTest("a change that was chosen is finished first, although no reachable store is marked", "abc", async (world) => {
  // The operator crashes after the promises and the accepts, when it has marked only the first store.
  const marksLeft = { a: 3, b: 2, c: 2, d: 2 };
  const crashing = world.ring("abcd", (store, kind) => (kind === "mark" && marksLeft[store]-- <= 0 ? Infinity : 1));
  await assert.rejects(crashing.changeStores({ add: ["d"] }), { code: "NO_QUORUM" });
  assert.match((await world.kv("b").get(MARKER)).text, /v2 0{10}.*"accepted"/);
  await assert.rejects(world.ring("abc", without("a")).changeStores(), /Store d: .* was not given/);
  const { stores } = await world.ring("abcde", without("a")).changeStores({ add: ["d", "e"], n: 4 });
  assert.deepEqual(stores, ["a", "b", "c", "d", "e"]);
  assert.match((await world.kv("b").get(MARKER)).text, /"epoch":4/);
});

const INCOMPLETE = { code: "NO_QUORUM", message: /is incomplete/ };
const countsOf = (world: World, stores: string) =>
  Promise.all(Array.from(stores, async (store) => (await world.keysOf(store)).length));

for (const acceptLoss of [false, true])
  ringTest(`a change waits for a full new store, with acceptLoss ${acceptLoss}`, "abc", async (world) => {
    const change = () => world.ring("abcd").changeStores({ add: ["d"], remove: ["a"], acceptLoss });
    world.flaws.set("d", "full");
    await assert.rejects(change(), { ...INCOMPLETE, detail: { stores: "d" } });
    await assert.rejects(change(), INCOMPLETE);
    await assert.rejects(world.ring("abcd").changeStores(), INCOMPLETE);
    await assert.rejects(world.ring("abcd").repair(), { code: "NO_QUORUM" });
    assert.deepEqual(await countsOf(world, "abcd"), [20, 20, 20, 0]);
    const reader = world.ring("abcd");
    await assertReadable(reader);
    await reader.flush();
    world.flaws.clear();
    assert.deepEqual(await change(), { stores: ["b", "c", "d"], n: 3, copied: 20, deleted: 20, missed: [] });
  });

ringTest("a new store that stays unusable can be removed again", "abc", async (world) => {
  const client = world.ring("abcd");
  world.flaws.set("d", "full");
  await assert.rejects(client.changeStores({ add: ["d"], remove: ["a"] }), INCOMPLETE);
  world.flaws.set("d", "broken");
  assert.deepEqual((await client.changeStores({ add: ["a"], remove: ["d"] })).stores, ["a", "b", "c"]);
  assert.deepEqual(await countsOf(world, "abcd"), [20, 20, 20, 0]);
});

for (const flaw of ["full", "broken", "down"] as const)
  ringTest(`a removed store keeps the copies that are meant for a member that is ${flaw}`, "abcd", async (world) => {
    await world.ring("abcd").changeStores({ n: 3 });
    if (flaw !== "down") world.flaws.set("d", flaw);
    const client = world.ring("abcd", without(flaw === "down" ? "d" : ""));
    await assert.rejects(client.changeStores({ remove: ["a"] }), INCOMPLETE);
    await assert.rejects(client.changeStores({ remove: ["a"] }), INCOMPLETE);
    assert.equal(new Set([...(await world.keysOf("a")), ...(await world.keysOf("d"))]).size, 20);
    world.flaws.clear();
    await world.ring("abcd").changeStores({ remove: ["a"] });
    assert.deepEqual(await countsOf(world, "abcd"), [0, 20, 20, 20]);
  });

ringTest("a higher N is not reported until a full member has taken its keys", "abcd", async (world) => {
  const client = world.ring("abcd");
  await client.changeStores({ n: 3 });
  world.flaws.set("c", "full");
  await assert.rejects(client.changeStores({ n: 4 }), INCOMPLETE);
  await assert.rejects(client.changeStores({ n: 4 }), INCOMPLETE);
  world.flaws.clear();
  await client.changeStores({ n: 4 });
  assert.deepEqual(await countsOf(world, "abcd"), [20, 20, 20, 20]);
});

ringTest("a store is added while a member is down, and a repair deletes the remaining copies", "abc", async (world) => {
  assert.deepEqual((await world.ring("abcd", without("c")).changeStores({ add: ["d"] })).missed, ["c"]);
  await world.ring("abcd").repair();
  assert.equal(
    (await countsOf(world, "abcd")).reduce((sum, count) => sum + count),
    3 * 20,
  );
});

ringTest("a client that states n works only while the ring has this N", "abcde", async (world) => {
  const bad = { code: "BAD_OPTION", outcome: "not-applied", message: /n is 3, but each register is in 5 stores/ };
  const client = world.ring("abcde", undefined, { n: 3, w: 2, r: 2 });
  await assert.rejects(client.put("0", "lost"), bad);
  await assert.rejects(client.get("0"), bad);
  await assert.rejects(world.list("abcde").get("0", { n: 3 }), bad);
  await assert.rejects(world.ring("abcde").repair({ n: 3 }), bad);
  await world.ring("abcde").changeStores({ n: 3 });
  await Promise.all([assertReadable(client), assertReadable(client)]);
  await world.ring("abcde").changeStores({ n: 4 });
  await assert.rejects(client.get("0"), { code: "BAD_OPTION", message: /in 4 stores/ });
});
