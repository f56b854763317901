import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { STORE_VERSIONS } from "@quorate/sdk";
import { sqlCommand } from "quorate/sqlite";
import { sampleRows } from "../abridged.ts";
import { assertCoverage, seededRandom } from "../seeded-random.ts";
import { storesOf } from "./stores.ts";
import { startReplicas } from "./virtual-replicas.ts";

const VALUES = [
  null,
  0,
  1,
  2n,
  3n,
  -1.5,
  2n ** 62n,
  "",
  "red fox",
  "Now's é😀",
  "2024-02-29",
  new Uint8Array([0, 255]),
];
const SCHEMA = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE, b TEXT)",
  "CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT, a REFERENCES t ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, b)",
  "CREATE TABLE w (a COLLATE NOCASE, b, c AS (length(b)), PRIMARY KEY (a DESC)) WITHOUT ROWID",
  "CREATE VIRTUAL TABLE f USING fts5 (a, b)",
  "CREATE TABLE noise (a DEFAULT (random()), at DEFAULT (unixepoch('subsec')))",
];
/** Plain SQLite draws other values for this table, so it is compared only among the replicas. */
const NOISE = "INSERT INTO noise DEFAULT VALUES";

function drawStatement(random: () => number) {
  const pick = (list) => list[Math.floor(random() * list.length)];
  const [table, name] = [pick(["t", "u", "w", "f"]), pick(["x", "y"])];
  const conflict = pick(["", "", "OR REPLACE", "OR IGNORE", "OR ROLLBACK", "OR FAIL"]);
  const one = () => [pick(VALUES)];
  const insert = () => [`INSERT ${conflict} INTO ${table} (a, b) VALUES (?, ?)`, [...one(), ...one()]];
  return pick([
    insert,
    insert,
    insert,
    insert,
    () => [`INSERT INTO ${table} (a, b) VALUES (last_insert_rowid(), changes())`],
    () => ["INSERT INTO t (a) VALUES (:a) ON CONFLICT DO UPDATE SET b = :a RETURNING *", { a: pick(VALUES) }],
    () => [
      `UPDATE ${conflict} ${table} SET b = datetime(a, ?) WHERE a > ?`,
      [pick(["+1 year", "unixepoch", "x"]), ...one()],
    ],
    () => [`DELETE FROM ${table} WHERE a = ?`, one()],
    () => [`SELECT * FROM ${table} WHERE b IS NOT ?`, one()],
    () => ["SELECT rowid, highlight(f, 0, '[', ']'), rank FROM f('fox') ORDER BY rank"],
    () => ["SELECT last_insert_rowid(), changes(), strftime('%j %s', ?), julianday(?)", [...one(), ...one()]],
    () => [NOISE],
    () => [`CREATE TRIGGER ${name} AFTER INSERT ON ${table} BEGIN INSERT INTO f VALUES (new.a, new.b); ${NOISE}; END`],
    () => [
      `CREATE TRIGGER ${name} BEFORE UPDATE ON ${table} BEGIN SELECT RAISE(${pick(["ROLLBACK", "ABORT"])}, 'no'); END`,
    ],
    () => [pick([`DROP TRIGGER ${name}`, `DROP INDEX i${name}`, `CREATE INDEX i${name} ON ${table} (b, date(a))`])],
    () => [
      `ALTER TABLE ${table} ${pick([`ADD ${name} NOT NULL DEFAULT 1 CHECK (${name} > 0)`, `DROP ${name}`, "RENAME x TO y"])}`,
    ],
    () => [pick(["ANALYZE t", "REINDEX", "INSERT INTO f (f) VALUES ('optimize')", "PRAGMA user_version = 3"])],
  ])();
}

/** Each option comes with each kind of statement, so also with those that fail. Some calls repeat an earlier key. */
function drawCalls(random: () => number, count: number) {
  const calls = [];
  while (calls.length < count) {
    const statements = Array.from({ length: 1 + Math.floor(random() * 3) }, () => drawStatement(random));
    const options = {
      ...(random() < 0.25 && { foreignKeys: false }),
      ...(random() < 0.3 && { idempotencyKey: `key ${calls.length}` }),
    };
    const earlier = random() < 0.3 ? calls[Math.floor(random() * calls.length)] : undefined;
    calls.push(earlier?.options.idempotencyKey === undefined ? { statements, options } : earlier);
  }
  return calls;
}

const narrow = (value) => (typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value);

/** A new connection for each transaction, with nothing of Quorate. */
function runPlain(file: string, { statements, options: { foreignKeys = true } }) {
  using db = new DatabaseSync(file, { readBigInts: true, returnArrays: true });
  db.exec(`PRAGMA synchronous = OFF; PRAGMA foreign_keys = ${foreignKeys}; BEGIN`);
  try {
    const results = statements.map(([sql, values = []]) => {
      const rows = db.prepare(sql).all(...(Array.isArray(values) ? values : [values]));
      return [
        rows.map((row) => row.map(narrow)),
        ...db.prepare("SELECT changes(), last_insert_rowid()").get().map(narrow),
      ];
    });
    db.exec("COMMIT");
    return results;
  } catch (error) {
    return error.message;
  }
}

test("random programs give the answers of plain SQLite, and equal digests however they are batched", async (t) => {
  const open = storesOf(t);
  const answers = new Set<string>();
  for (const round of sampleRows([0, 1, 2, 3, 4, 5], 3)) {
    const random = seededRandom(round);
    const readAll = ["t", "u", "w", "f"].map((table) => [`SELECT * FROM ${table}`]);
    const calls = [
      { statements: SCHEMA.map((sql) => [sql]), options: {} },
      ...drawCalls(random, 200),
      { statements: readAll, options: {} },
    ];
    const firstAnswers = new Map();
    const commands = calls.map(({ statements, options }) => sqlCommand(statements, options));
    const steady = open(`steady-${round}.db`);
    const results = steady.batch(...commands);
    const witness = open(`witness-${round}.db`);
    const outcomes = commands.map((command, index) => {
      witness[STORE_VERSIONS].planNext(
        index % 2 === 0 ? { kind: "hash" } : { kind: "sample", isAffordable: () => true },
      );
      assert.deepEqual(witness.batch(command), [results[index]]);
      return witness[STORE_VERSIONS].lastOutcome();
    });
    assert.equal(await witness.digest(), await steady.digest(), "hashing changes nothing");
    assert.deepEqual(
      calls.filter((_call, index) => outcomes[index] === null),
      [],
      "each call has an outcome",
    );
    for (const [index, { error, results: each }] of results.entries()) {
      const answer = error ?? each.map(({ arrays, changes, lastInsertRowid }) => [arrays, changes, lastInsertRowid]);
      const { statements, options } = calls[index];
      assert.deepEqual(
        answer,
        firstAnswers.get(options.idempotencyKey) ?? runPlain(`${open.folder}/plain-${round}.db`, calls[index]),
        `${statements.join("; ")} with ${JSON.stringify(options)}`,
      );
      if (firstAnswers.has(options.idempotencyKey)) answers.add("repeated");
      if (error !== undefined) answers.add(`failed with ${Object.keys(options).join(" and ")}`);
      else if (options.idempotencyKey !== undefined) firstAnswers.set(options.idempotencyKey, answer);
      answers.add(error?.split(":")[0] ?? "done");
    }

    let restless = open(`restless-${round}.db`);
    for (let done = 0; done < commands.length;) {
      const batch = commands.slice(done, done + 1 + Math.floor(random() * 8));
      if (typeof outcomes[done] === "string")
        assert.equal(
          restless[STORE_VERSIONS].rehearse(batch[0], "SQLite 3.99.0", outcomes[done]),
          null,
          calls[done].statements.join("; "),
        );
      assert.deepEqual(restless.batch(...batch), results.slice(done, (done += batch.length)));
      restless.query("SELECT random(), date('now'), count(*) FROM f('fox')");
      const event = random();
      if (event < 0.1) {
        const next = open(`loaded-${round}-${done}.db`);
        await next.load(restless.save());
        restless.close();
        restless = next;
      } else if (event < 0.3) {
        restless.close();
        restless.open();
      }
    }
    assert.equal(await restless.digest(), await steady.digest());
  }
  const expected = [
    "done",
    "no",
    "UNIQUE constraint failed",
    "FOREIGN KEY constraint failed",
    "repeated",
    "failed with foreignKeys",
    "failed with idempotencyKey",
    "failed with foreignKeys and idempotencyKey",
  ];
  assertCoverage(
    expected.every((answer) => answers.has(answer)),
    [...answers].join(),
  );
});

/** Like a function that catches every error. Returns the answers, or the error that has ended the transaction. */
function runPlainCatching(file: string, statements, foreignKeys: boolean) {
  using db = new DatabaseSync(file, { readBigInts: true, returnArrays: true });
  db.exec(`PRAGMA synchronous = OFF; PRAGMA foreign_keys = ${foreignKeys}; BEGIN`);
  const answers = [];
  for (const [sql, values = []] of [...statements, ["COMMIT"]]) {
    try {
      answers.push(
        db
          .prepare(sql)
          .all(...(Array.isArray(values) ? values : [values]))
          .map((row) => row.map(narrow)),
      );
    } catch (error) {
      if (sql === "COMMIT" || !db.isTransaction) return error.message;
      answers.push(error.message);
    }
  }
  return answers.slice(0, -1);
}

test("random functions that are interrupted and catch errors give the answers of plain SQLite", async (t) => {
  const { replicas, open } = await startReplicas(t, SCHEMA.join(";"));
  const file = `${storesOf(t).folder}/plain.db`;
  runPlainCatching(
    file,
    SCHEMA.map((sql) => [sql]),
    true,
  );
  const random = seededRandom(1);
  const outside = AsyncLocalStorage.snapshot();
  const draw = () =>
    random() < 0.2 ? [`${["SAVEPOINT", "ROLLBACK TO", "RELEASE"][Math.floor(3 * random())]} s`] : drawStatement(random);
  for (let round = 0; round < 150; round++) {
    const at = round % 3;
    if (random() < 0.1) replicas[at] = await replicas[at].close().then(() => open(replicas[at].name));
    const statements = Array.from({ length: 8 }, draw);
    const options = {
      retry: false,
      foreignKeys: random() < 0.8,
      ...(random() < 0.3 && { idempotencyKey: `${round}`, request: statements }),
    };
    async function work(tx) {
      const answers = [];
      for (const [sql, values] of statements) {
        // Another caller's entry needs the connection, so the transaction must replay its statements.
        if (random() < 0.2) await outside(() => replicas[at].replica.call(sqlCommand([["SELECT random()"]])));
        answers.push(
          await tx.run(sql, values).then(
            ({ arrays }) => arrays,
            ({ message }) => message,
          ),
        );
      }
      return answers;
    }
    const answer = await replicas[at].transaction(work, options).catch(({ message }) => message);
    assert.deepEqual(answer, runPlainCatching(file, statements, options.foreignKeys), statements.join("; "));
  }
  assert.equal((await replicas[0].replica.compare()).agreeing.length, 2);
});
