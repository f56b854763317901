import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { type Database, findFailure, type SimulationOptions, startPostgres, startRedis } from "quorate/sim";
import { IS_ABRIDGED, sampleRows } from "../../abridged.ts";
import {
  CALM,
  connectPostgres,
  connectRedis,
  lacksPostgres,
  lacksRedis,
  query,
  runOnce,
  sleep,
  timed,
} from "./servers.ts";

interface Store {
  /** Rejects if the outcome is unknown. */
  add(id: number): Promise<unknown>;
  list(): Promise<number[]>;
}

const withLimit = <T>(work: Promise<T>): Promise<T> =>
  Promise.race([work, sleep(500).then(() => Promise.reject(new Error("no reply")))]);

const postgresStore = (setting: string): Store => ({
  add: (id) => query(`SET synchronous_commit = ${setting}; INSERT INTO items VALUES (${id})`),
  list: async () => (await query("SELECT id FROM items")).map(({ id }) => id),
});

async function callRedis(command: string, ...values: (string | number)[]): Promise<unknown> {
  const redis = connectRedis();
  return redis.call(command, ...values).finally(() => redis.disconnect());
}

const REDIS_STORE: Store = {
  add: (id) => callRedis("SADD", "items", id),
  list: async () => ((await callRedis("SMEMBERS", "items")) as string[]).map(Number),
};

/** Searches for an acknowledged write that is lost. It counts the errors, and what has become of their writes. */
function searchLoss(db: Database, store: Store, options: Partial<SimulationOptions>): ReturnType<typeof findFailure> {
  let outcomes: string[] = [];
  return findFailure({
    ...CALM,
    seconds: 1,
    processes: { db },
    async begin() {
      outcomes = ["ok"];
      await store.add(0);
    },
    clients: [
      async (_q, { isLoaded }) => {
        for (let id = 1; isLoaded(); id++, await sleep(150))
          outcomes[id] = await withLimit(store.add(id)).then(
            () => "ok",
            (error) => error.code ?? "no reply",
          );
      },
    ],
    invariants: [
      async (_q, { hit }) => {
        const stored = await store.list();
        if (!stored.includes(0)) return "the write of begin is lost";
        for (const [id, outcome] of outcomes.entries()) hit(`${outcome}, ${stored.includes(id) ? "stored" : "absent"}`);
        return outcomes.some((outcome, id) => outcome === "ok" && !stored.includes(id)) ? "a write is lost" : null;
      },
    ],
    ...options,
  });
}

/** Returns what `work` returns as the only client. It gets the scripted faults of the database. */
async function runScript<T>(db: Database, work: (faults) => Promise<T>): Promise<T> {
  let result: T;
  const client = async (_q, { faults }) => void (result = await work(faults.process("db")));
  await runOnce(db, async () => undefined, { clients: [client] });
  return result!;
}

describe("a Postgres that restarts", { skip: lacksPostgres }, () => {
  let db;
  before(async () => (db = await startPostgres({ setUp: (url) => query("CREATE TABLE items (id int)", url) })));
  after(() => db.stop());

  test("shares its host with a process that finds the files of begin there, also after the restart", async () => {
    let settings: string | undefined;
    async function main({ faults }) {
      faults.process("db").kill(10);
      await sleep(100);
      settings = readFileSync("settings.txt", "utf8");
    }
    await runOnce(db, async () => undefined, {
      begin: () => writeFileSync("settings.txt", "of begin"),
      processes: { db, web: { main, host: "db" } },
    });
    assert.equal(settings, "of begin");
  });

  test("closes and refuses connections after a kill, starts up, and has exactly its commits", async () => {
    const [answers, ids] = await runScript(db, async (server) => {
      const open = await connectPostgres();
      await open.query("INSERT INTO items VALUES (1)");
      await open.query("BEGIN; INSERT INTO items VALUES (2)");
      server.kill(3000);
      await assert.rejects(open.query("COMMIT"), /terminated unexpectedly|ECONNRESET/u);
      await sleep(2900);
      const seen = new Set<unknown>();
      for (; !seen.has("ok"); await sleep(10)) seen.add((await timed(() => query("SELECT").then(() => "ok")))[0]);
      return [[...seen], await postgresStore("on").list()];
    });
    assert.deepEqual(answers, ["ECONNREFUSED", "57P03", "ok"]);
    assert.deepEqual(ids, [1]);
  });

  test("has a commit that it was syncing at the kill, but not one that it was only preparing", async () => {
    const fates = await runScript(db, async (server) => {
      const seen = new Set<string>();
      for (let killMs = 1; killMs <= 3; killMs++) {
        const client = await connectPostgres();
        const reply = timed(() => client.query(`INSERT INTO items VALUES (${killMs})`).then(() => "ok"));
        await sleep(killMs);
        server.kill(100);
        await sleep(1000);
        const isStored = (await postgresStore("on").list()).includes(killMs);
        seen.add(`${(await reply)[0] === "ok" ? "ok" : "error"}, ${isStored ? "stored" : "absent"}`);
      }
      return [...seen];
    });
    assert.deepEqual(fates.slice(0, 2), ["error, absent", "error, stored"]);
  });

  test("keeps its connections in a pause, and answers afterwards", async () => {
    const result = await runScript(db, async (server) => {
      const client = await connectPostgres();
      server.pause(3000);
      return timed(() => client.query("INSERT INTO items VALUES (1)").then(({ rowCount }) => rowCount));
    });
    assert.deepEqual([result[0], Math.round(result[1])], [1, 3]);
  });

  test("loses no acknowledged commit in a power cut, and may lose or keep the one that it syncs", async () => {
    const { failure, counts } = await searchLoss(db, postgresStore("on"), { faults: ["power-loss"], seeds: 12 });
    assert.equal(failure?.text, undefined);
    assert.ok(counts["no reply, stored"] > 0 && counts["no reply, absent"] > 0, JSON.stringify(counts));
  });

  test("loses asynchronous commits in a crash", async () => {
    const store = { ...postgresStore("on"), add: (id) => postgresStore(id === 0 ? "on" : "off").add(id) };
    const { failure } = await searchLoss(db, store, { faults: ["power-loss"], seeds: 30 });
    assert.equal(failure?.witness, "a write is lost");
  });

  test("tells its sessions of an orderly shutdown, and loses not even an asynchronous commit", async () => {
    const idler = async ({ hit }) => void (await connectPostgres()).once("error", ({ code }) => hit(code));
    const options = { faults: ["sigterm"], seeds: 6, processes: { db, idler: { main: idler, spared: true } } } as const;
    const { failure, counts } = await searchLoss(db, postgresStore("off"), options);
    assert.equal(failure?.text, undefined);
    assert.ok(counts["57P01"] > 0, JSON.stringify(counts));
  });
});

describe("a Redis that restarts", { skip: lacksRedis }, () => {
  const LOG = ["appendonly", "yes", "appendfsync"];
  for (const { settings, survives, seeds = 16, fault, loss } of sampleRows(
    [
      {
        settings: ["appendonly", "no"],
        survives: "sigterm",
        fault: "kill",
        loss: /since its last snapshot \(appendonly no\)/u,
      },
      { settings: ["save", ""], fault: "sigterm" },
      { settings: [...LOG, "no"], survives: "kill", fault: "power-loss", loss: /end of its log \(appendfsync no\)/u },
      { settings: [...LOG, "everysec"], survives: "kill", fault: "power-loss", loss: /\(appendfsync everysec\)/u },
      { settings: [...LOG, "always"], survives: "power-loss", seeds: IS_ABRIDGED ? 6 : 16 },
    ],
    2,
  )) {
    const claims = [survives && `keeps all writes at ${survives}`, fault && `loses some at ${fault}`].filter(Boolean);
    test(`with ${JSON.stringify(settings)} ${claims.join(", but ")}`, async (t) => {
      const db = await startRedis({
        async setUp(url) {
          const redis = connectRedis(url);
          await redis.config("SET", ...settings);
          await redis.quit();
        },
      });
      t.after(() => db.stop());
      if (survives !== undefined) {
        const { failure, counts } = await searchLoss(db, REDIS_STORE, {
          faults: [survives],
          seeds,
        });
        assert.equal(failure?.text, undefined);
        assert.ok(counts["restarts of databases"] >= 2, JSON.stringify(counts));
      }
      if (fault === undefined) return;
      const { failure } = await searchLoss(db, REDIS_STORE, { faults: [fault], seeds: 30 });
      assert.equal(failure?.witness, "a write is lost");
      if (loss !== undefined) assert.match(failure.text, loss);
    });
  }

  test("has its last snapshot after a kill, and never restarts if it is spared", async (t) => {
    const db = await startRedis();
    t.after(() => db.stop());
    const ids = await runScript(db, async (server) => {
      await REDIS_STORE.add(1);
      await callRedis("BGSAVE");
      await REDIS_STORE.add(2);
      server.kill(100);
      await sleep(200);
      return REDIS_STORE.list();
    });
    assert.deepEqual(ids, [1]);
    const faults = ["kill", "power-loss", "blackout"] as const;
    const { failure, counts } = await searchLoss({ ...db, spared: true }, REDIS_STORE, { faults, seeds: 8 });
    assert.deepEqual([failure, counts["restarts of databases"]], [null, undefined]);
  });
});
