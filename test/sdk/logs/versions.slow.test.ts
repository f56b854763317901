/** Replicas of different versions (log rules 22 to 25). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { STORE_VERSIONS, StoreOperator } from "@quorate/sdk";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { assertCoverage, seededRandom } from "../../seeded-random.ts";
import { listStore } from "./list-store.ts";

const REJECTED = 1;

/** A command that begins with "float" leaves the version that has run it. "syntax" needs version 2, and "typo" always fails. */
function versioned(version: number, disk?, suspicions = []) {
  const store = listStore(disk);
  const run = (value) => (String(value).startsWith("float") ? `${value} by ${version}` : value);
  const rejects = (value) => value === "typo" || (value === "syntax" && version < 2);
  let [plan, outcome] = [null, null];
  function apply([entry]) {
    if (plan?.kind === "fail" || rejects(entry.value)) {
      outcome = REJECTED;
      store.setPosition(entry.position);
      return ["rejected"];
    }
    const isHashed = plan?.kind === "hash" || (plan?.kind === "sample" && plan.isAffordable());
    outcome = isHashed ? JSON.stringify(run(entry.value)) : null;
    return store.apply([{ ...entry, value: run(entry.value) }]);
  }
  return {
    ...store,
    apply,
    [STORE_VERSIONS]: {
      engine: `version ${version}`,
      format: version,
      formatOf: (command) => command?.format ?? 1,
      checkCall: () => undefined,
      codes: { rejected: REJECTED },
      errorOf: () => undefined,
      mayBeOwn: () => false,
      requireData: () => undefined,
      hasOutcome: () => true,
      rehearse(command, _engine, hash) {
        if (rejects(command) && version < 2) return { kind: "too-old", reason: "it is new" };
        return hash === null || hash === JSON.stringify(run(command)) ? null : { kind: "differs", reason: "it prints" };
      },
      planNext: (next) => (plan = next),
      lastOutcome: () => outcome,
      takeSuspicions: () => suspicions.splice(0),
      clearSuspicions: () => undefined,
    },
  };
}

const PATIENT = { timeoutMs: 100_000 };

async function start(t, options = {}) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1, ...options });
  const [log, warnings] = [cluster.connect().log("db"), []];
  async function open(store, limits = {}) {
    const onWarning = (text: string) => warnings.push(text);
    const client = cluster.connect();
    return {
      ...(await client.replicate("db", store, { onWarning, ...limits })),
      client,
      disk: store.disk,
      counts: store.counts,
    };
  }
  return { world: cluster.world, log, warnings, open, operator: new StoreOperator(log, undefined, {}) };
}

test("a new format is refused until the last old replica has stopped", async (t) => {
  const { open } = await start(t);
  const [old, fresh] = [await open(versioned(1)), await open(versioned(2))];
  await old.barrier();
  const refusal = { code: "REFUSED", outcome: "not-applied", detail: { cause: "old-replica" } };
  await Promise.all([assert.rejects(fresh.call({ format: 2 }), refusal), fresh.call("a")]);
  await old.close();
  await Promise.all([fresh.call({ format: 2 }), fresh.call("b")]);
  assert.deepEqual(fresh.disk.list, ["a", { format: 2 }, "b"]);
});

test("a replica that is too old hands over its results, halts, and resumes after its upgrade", async (t) => {
  const { open } = await start(t);
  const [old, fresh] = [await open(versioned(1)), await open(versioned(2))];
  for (const { call } of [old, fresh]) await call("a");
  await old.call("float");
  await fresh.call("syntax", PATIENT);
  await assert.rejects(old.barrier(PATIENT), { code: "HALTED", message: /with version 2 or later/u });
  const upgraded = await open(versioned(2, old.disk));
  for (const { barrier, disk } of [fresh, upgraded]) {
    await barrier(PATIENT);
    assert.deepEqual(disk.list, ["a", "a", "float by 1", "syntax"]);
  }
});

test("mixed versions that agree need no snapshot, and a call that fails does so everywhere", async (t) => {
  const { open, warnings } = await start(t);
  const [old, fresh] = [await open(versioned(1)), await open(versioned(2))];
  for (let round = 0; round < 5; round++)
    await Promise.all([old, fresh].flatMap(({ call }) => Array.from({ length: 40 }, () => call("a"))));
  assert.deepEqual([await old.call("syntax"), await fresh.call("typo")], ["rejected", "rejected"]);
  for (const { barrier, disk, counts } of [old, fresh]) {
    await barrier();
    assert.equal(disk.list.length, 400);
    assert.equal(counts.loads, 0);
  }
  assert.deepEqual(warnings, []);
});

test("a rejected call stays rejected after an upgrade, even if its error has ended the caller", async (t) => {
  const { world, open } = await start(t);
  const old = await open(versioned(1));
  await old.call("syntax");
  world.isolate(old.client);
  const fresh = await open(versioned(2));
  await fresh.barrier();
  assert.deepEqual(fresh.disk.list, []);
});

test("a caller that dies before it publishes delays the others only once", async (t) => {
  const { world, open, warnings } = await start(t);
  const old = await open(versioned(1));
  for (const command of ["a", "b", "c"]) await old.call(command);
  world.isolate(old.client);
  const fresh = await open(versioned(2));
  await fresh.barrier({ timeoutMs: 8_000 });
  assert.deepEqual(fresh.disk.list, ["a", "b", "c"]);
  assert.equal(warnings.filter((text) => text.includes("unverified")).length, 1);
});

test("a witness that needs long for an earlier entry is not taken for dead", async (t) => {
  for (const step of ["load", "apply"]) {
    const { world, open, warnings } = await start(t);
    function slow(store, ms: number) {
      const isSlow = (given) => step !== "apply" || given[0].value === "long";
      return { ...store, [step]: (given) => world.sleep(isSlow(given) ? ms : 0).then(() => store[step](given)) };
    }
    const [old, fresh] = [await open(slow(versioned(1), 4_000)), await open(slow(versioned(2), 20_000))];
    for (const { call } of [old, fresh]) await call("a");
    const first = step === "apply" ? "long" : "float";
    await Promise.all([old.call(first, PATIENT), world.sleep(1).then(() => fresh.call("float", PATIENT))]);
    await old.barrier(PATIENT);
    assert.equal(old.disk.list.at(-1), "float by 2", step);
    assert.doesNotMatch(warnings.join(), /unverified/u, step);
    await Promise.all([old.close(), fresh.close()]);
    world.close();
  }
});

test("a typo halts nobody if its caller seems dead, and then publishes and closes", async (t) => {
  const { world, open } = await start(t);
  const store = versioned(2);
  const late = await open({ ...store, apply: (entries) => world.sleep(7_000).then(() => store.apply(entries)) });
  const ending = late.call("typo", PATIENT).then(() => late.close());
  await world.sleep(100);
  const old = await open(versioned(1));
  await Promise.all([ending, old.barrier(PATIENT)]);
  assert.deepEqual(old.disk.list, []);
});

test("the progress of an upgraded caller does not keep the others waiting for its dead process", async (t) => {
  const { world, open } = await start(t);
  const old = await open(versioned(1));
  await old.call("float");
  world.isolate(old.client);
  const [upgraded, other] = [await open(versioned(2, old.disk)), await open(versioned(2))];
  async function work() {
    for (let left = 20; left > 0; left--) await Promise.all([upgraded.call("a"), world.sleep(500)]);
  }
  await Promise.all([work(), other.barrier({ timeoutMs: 8_000 })]);
  assert.equal(other.disk.list[0], "float by 1");
});

test("calls beyond the sample reach a new version in a snapshot, and a trim deletes outcomes", async (t) => {
  const { world, open, operator, warnings } = await start(t);
  const old = await open(versioned(1));
  await Promise.all([...Array.from({ length: 200 }, () => old.call("a")), old.call("float")]);
  const fresh = await open(versioned(2));
  await fresh.barrier();
  assert.equal(fresh.disk.list.at(-1), "float by 1");
  assert.deepEqual(warnings, []);
  const countFirstPage = async () =>
    (
      await old.client
        .tenants("log.db")
        .at("snapshots")
        .count({ prefix: `outcome/${"0".repeat(16)}` })
    ).count;
  assert.equal(await countFirstPage(), 1);
  await old.call("b");
  await operator.saveSnapshot(0);
  await world.until(async () => (await countFirstPage()) === 0);
});

test("a report has the fields without which a replica of 0.8.0 would neither audit nor await outcomes", async (t) => {
  const { client, barrier } = await (await start(t)).open(versioned(1));
  await barrier();
  const { entries } = await client.tenants("log.db").at("snapshots").range({ prefix: "replica/" });
  const { audits, publishesOutcomes } = JSON.parse(entries[0].text);
  assert.deepEqual({ audits, publishesOutcomes }, { audits: true, publishesOutcomes: true });
});

test("a new replica halts while only a stopped one has a result, and loads it after that one's upgrade", async (t) => {
  const { world, open, operator } = await start(t);
  const old = await open(versioned(1));
  await old.call("float");
  await old.close();
  await assert.rejects((await open(versioned(2))).barrier(PATIENT), { code: "HALTED", message: /Start one that has/u });
  const upgraded = await open(versioned(2, old.disk, [{ kind: "other-engine" }]));
  await world.until(async () => (await operator.status()).stores[0].snapshots.length > 0);
  await upgraded.close();
  const fresh = await open(versioned(2));
  await fresh.barrier();
  assert.deepEqual(fresh.disk.list, ["float by 1"]);
});

test("a writer that closes amid its upload does not delay the snapshot that a replica awaits", async (t) => {
  const { world, open } = await start(t);
  let isSaving = false;
  async function* save() {
    isSaving = true;
    await world.sleep(500);
    yield "late";
  }
  const closing = await open({ ...versioned(1), save }, { snapshotBytes: 1 });
  await closing.call("float");
  await world.until(() => isSaving);
  await closing.close();
  await open(versioned(2, closing.disk));
  await (await open(versioned(2))).barrier({ timeoutMs: 10_000 });
});

test("a seed does not keep a later write that its version may misread", async (t) => {
  const q = (await startCluster(t, { nodes: 1, groups: 1 })).connect();
  const store = versioned(1);
  const { call, close } = await q.replicate("db", store);
  await call("a");
  const copy = structuredClone(store.disk);
  await call("float");
  await close();
  const seed = (version: number) => q.seed("db", versioned(version, copy), { replace: true, laterWrites: "keep" });
  await assert.rejects(seed(2), { code: "REFUSED", message: /in a process with version 1/u });
  await seed(1);
  assert.deepEqual(copy.list, ["a", "float by 1"]);
});

test("a doubtful command that nobody has applied does not block an upgrade", async (t) => {
  const { open, warnings } = await start(t);
  const old = await open({ ...versioned(1), apply: () => assert.fail("killed") });
  await assert.rejects(old.call("float"), { code: "HALTED" });
  const store = versioned(2, old.disk);
  store[STORE_VERSIONS].rehearse = () => ({ kind: "differs", reason: "it prints" });
  const upgraded = await open(store);
  await upgraded.barrier(PATIENT);
  assert.deepEqual(upgraded.disk.list, ["float by 2"]);
  assert.match(warnings.at(-1), /no replica is known to have/u);
});

test("replicas that have come to differ notice it without a snapshot or a call", async (t) => {
  const { world, open, warnings } = await start(t, { limitMs: 700_000 });
  const replicas = [await open(listStore()), await open(listStore())];
  await replicas[0].call("a");
  replicas[0].disk.list[0] = "rotten";
  await world.sleep(610_000);
  assert.equal(warnings.filter((text) => text.includes("differs from")).length, 2);
});

test("random upgrades, with joins amid trims, give each call the meaning of its caller", async (t) => {
  let joinsAmidTrims = 0;
  for (const round of [0, 1, 4]) {
    const random = seededRandom(round);
    const { world, log, open, warnings } = await start(t, { seed: round });
    const options = { snapshotBytes: round % 2 === 0 ? 100 : 1e9 };
    const findFirst = async () => (await log.read({ limit: 1 }))[0]?.index;
    const expected: string[] = [];
    let upgrading = Promise.resolve();
    async function work(replica, version: number) {
      for (let left = 3 + random() * 10; left > 0; left--) {
        const command = `${random() < 0.2 ? "float" : "plain"} ${expected.length}`;
        expected.push(command.startsWith("float") ? `${command} by ${version}` : command);
        await replica.call(command, PATIENT).catch((error) => assert.equal(error.code, "RESULT_LOST", error));
        await world.sleep(random() * 500);
      }
    }
    async function live() {
      let replica = await open(versioned(1), options);
      await work(replica, 1);
      await (upgrading = upgrading.then(async () => {
        await replica.close();
        replica = await open(versioned(2, replica.disk, [{ kind: "other-engine" }]), options);
        return replica.barrier(PATIENT);
      }));
      await work(replica, 2);
      return replica;
    }
    async function join() {
      await world.sleep(random() * 8000);
      const [first, store] = [await findFirst(), versioned(2)];
      const load = (stream) => world.sleep(random() * 2000).then(() => store.load(stream));
      const replica = await open({ ...store, load }, options);
      await replica.barrier(PATIENT);
      if ((await findFirst()) > first) joinsAmidTrims += 1;
      return replica;
    }
    const replicas = await Promise.all([live(), live(), live(), join(), join()]);
    for (const { barrier, disk } of replicas) {
      await barrier(PATIENT);
      assert.deepEqual(disk.list.toSorted(), expected.toSorted(), `round ${round}: ${warnings.join("\n")}`);
      assert.deepEqual(disk.list, replicas[0].disk.list);
    }
    assert.deepEqual(
      warnings.filter((text) => !text.includes("awaits a snapshot")),
      [],
    );
    await Promise.all(replicas.map(({ close }) => close()));
    world.close();
  }
  assertCoverage(joinsAmidTrims > 0, "a trim during a join");
});
