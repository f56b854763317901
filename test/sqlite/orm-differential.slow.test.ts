/**
 * Draws programs in rounds. The calls of a round start together on the replicas, and then run one by one on a plain file:
 * in the order of the calls if they used one handle, and otherwise in that of the log.
 */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { sampleRows } from "../abridged.ts";
import { assertCoverage, seededRandom } from "../seeded-random.ts";
import { type Handle, ORMS } from "./orm-handles.ts";
import { startReplicas } from "./virtual-replicas.ts";

const SCHEMA = `CREATE TABLE owners (id INTEGER PRIMARY KEY, name UNIQUE, cents CHECK (cents >= 0));
  CREATE TABLE items (id INTEGER PRIMARY KEY, owner REFERENCES owners ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)`;
const DATA = "SELECT * FROM owners UNION ALL SELECT *, 'item' FROM items";
const ROUNDS = 40;

interface Statement {
  readonly kind: "read" | "returning" | "insert" | "change";
  /** Unique within the program. */
  readonly text: string;
}
interface Transaction {
  readonly kind: "transaction";
  readonly steps: readonly { call: Call; mode: "awaited" | "caught" | "unawaited"; pauseMs: number }[];
  readonly throws: boolean;
  /** A task that the function starts makes this call on the ORM itself, after the function's end. */
  readonly leaves: Statement | null;
}
type Call = Statement | Transaction;

class Generator {
  readonly #random: () => number;
  #count = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }

  pick<T>(...choices: T[]): T {
    return choices[this.below(choices.length)]!;
  }

  some<T>(countMax: number, draw: () => T): T[] {
    return Array.from({ length: 1 + this.below(countMax) }, draw);
  }

  write(): Statement {
    const id = 1 + this.below(6);
    const [kind, text] = this.pick(
      ["insert", `INSERT INTO owners VALUES (${id}, ${this.below(20)}, 5)`],
      ["insert", `INSERT INTO items (owner) VALUES (${id})`],
      ["returning", `INSERT INTO owners (name, cents) VALUES (${this.below(20)}, 9) RETURNING *`],
      ["returning", "INSERT INTO items (owner) SELECT min(id) FROM owners RETURNING id"],
      ["change", `UPDATE owners SET cents = cents * 3 % 17 - 1 WHERE id <= ${id}`],
      ["change", `UPDATE OR FAIL owners SET cents = cents - ${id}`],
      ["change", `DELETE FROM owners WHERE id % 7 = ${id}`],
    );
    return { kind, text: `${text} /* ${this.#count++} */` };
  }

  call(depth: number, mayRead: boolean): Call {
    if (depth > 2 || this.below(2 + 2 * depth) > 0)
      return mayRead && this.below(3) === 0 ? { kind: "read", text: DATA } : this.write();
    const steps = this.some(4, () => {
      const call = this.call(depth + 1, true);
      const mode = this.pick("awaited", "caught", call.kind === "transaction" ? "caught" : "unawaited");
      return { call, mode, pauseMs: this.pick(0, 0, 0, 20) };
    });
    const leaves = depth === 0 && this.below(4) === 0 ? this.write() : null;
    return { kind: "transaction", steps, throws: this.below(6) === 0, leaves };
  }

  migration(isWrapped: boolean): string[] {
    const keysOff = [
      "PRAGMA foreign_keys = OFF",
      "CREATE TABLE kept AS SELECT * FROM owners",
      "DELETE FROM owners",
      "INSERT INTO owners SELECT * FROM kept",
      "DROP TABLE kept",
      "PRAGMA foreign_keys = ON",
    ];
    return this.some(3, () =>
      this.pick(
        [this.write().text],
        [this.write().text, "PRAGMA cache_size = 100"],
        isWrapped ? ["COMMIT", ...keysOff, "BEGIN"] : keysOff,
        [
          "CREATE TEMP TABLE ids AS SELECT id FROM owners LIMIT 2",
          "INSERT INTO items (owner) SELECT id FROM ids",
          "DROP TABLE ids",
        ],
      ),
    ).flat();
  }
}

function describe(error): string {
  if (error.cause !== undefined && error.outcome === undefined) return describe(error.cause);
  return String(error.errcode ?? error.detail?.sqliteCode ?? error.message);
}

/** Adds to `trace` what the call sees, including each run of a function. */
async function perform(handle: Handle, call: Call, trace: unknown[], hooks): Promise<void> {
  if (call.kind === "read" || call.kind === "returning") return void trace.push(await handle.rows(call.text));
  if (call.kind !== "transaction") {
    const { changes, rowid } = await handle.run(call.text);
    return void trace.push(call.kind === "insert" ? { changes, rowid } : { changes });
  }
  await handle.transaction(async (tx) => {
    trace.push("run");
    hooks.began?.(call);
    const started = [];
    try {
      for (const { call: inner, mode, pauseMs } of call.steps) {
        if (pauseMs > 0) await hooks.sleep?.(pauseMs);
        const innerTrace = [];
        trace.push(innerTrace);
        const done = perform(tx, inner, innerTrace, hooks);
        const caught = done.catch((error) => innerTrace.push(describe(error)));
        started.push(caught);
        if (mode !== "unawaited") await (mode === "caught" ? caught : done);
      }
      if (call.throws) throw new Error("thrown");
    } catch (error) {
      // Kysely cancels the queries that still wait, which depends on the count of microtasks in its driver.
      await Promise.all(started);
      throw error;
    } finally {
      if (call.leaves !== null) hooks.leave?.(call.leaves);
    }
  });
}

async function traceOf(handle: Handle, call: Call, hooks = {}): Promise<unknown[]> {
  const trace = [];
  await perform(handle, call, trace, hooks).catch((error) => trace.push(describe(error)));
  return trace;
}

for (const [name, { onReplica, onFile }] of Object.entries(ORMS))
  for (const seed of sampleRows([1, 2, 3]))
    test(`programs of ${name} give the results, data and runs of a plain file (${seed})`, async (t) => {
      const { replicas, world } = await startReplicas(t, SCHEMA);
      const file = new DatabaseSync(":memory:");
      t.after(() => file.close());
      file.exec(SCHEMA);
      const [plain, handles, draw] = [onFile(file), replicas.map(onReplica), new Generator(seed)];
      const log = replicas[0].client.log("db");
      const seen = new Set();

      async function compareMigrations(table: string) {
        const migrations = draw.some(3, () => draw.migration(name === "Drizzle"));
        const outcomeOn = async (handle) => ({
          end: await handle.migrate(table, migrations).then(() => "migrated", describe),
          records: await handle.rows(`SELECT count(*) FROM ${table}`),
        });
        const expected = await outcomeOn(plain);
        assert.deepEqual(await outcomeOn(draw.pick(...handles)), expected, JSON.stringify(migrations));
        seen.add(expected.end === "migrated" ? "migrated" : "failed migration");
      }

      async function compareCalls(places: number[]) {
        const { position } = await log.end();
        const traces = new Map<Call, Promise<unknown[]>>();
        const beganAfter = new Map<Call, number>();
        const tasks = [];
        function start(place: number, call: Call) {
          const appliedIndex = () =>
            Number.parseInt(replicas[place].readLocal("SELECT * FROM quorate_position").arrays[0][0]);
          const hooks = {
            sleep: (ms) => world.sleep(ms),
            began: (transaction) => beganAfter.set(transaction, appliedIndex()),
            leave: (write) => tasks.push(world.sleep(1).then(() => start(place, write))),
          };
          traces.set(call, traceOf(handles[place], call, hooks));
        }
        for (const call of draw.some(8, () => draw.call(0, places.length === 1))) start(draw.pick(...places), call);
        await Promise.all(traces.values());
        await Promise.all(tasks);
        await Promise.all(traces.values());
        const entries = await log.read({ after: position });
        const indexOf = (call) =>
          call.kind === "transaction"
            ? beganAfter.get(call) + 0.5
            : entries.find(({ value }) => value.sql?.[0][0] === call.text).index;
        const calls = [...traces.keys()];
        if (places.length > 1) calls.sort((a, b) => indexOf(a) - indexOf(b));
        for (const call of calls) {
          const expected = await traceOf(plain, call);
          assert.deepEqual(await traces.get(call), expected, JSON.stringify(call));
          for (const event of expected.flat(Infinity)) seen.add(event);
        }
      }

      for (let round = 0; round < ROUNDS; round++) {
        if (round % 5 === 4) await compareMigrations(`done${round}`);
        else await compareCalls(draw.pick([0, 1, 2], [draw.below(3)]));
        for (const handle of handles) assert.deepEqual(await handle.rows(DATA), await plain.rows(DATA));
      }
      const cases = {
        unique: "2067",
        foreignKey: "787",
        thrown: "thrown",
        migrated: "migrated",
        failed: "failed migration",
      };
      for (const [what, event] of Object.entries(cases)) assertCoverage(seen.has(event), what);
    });
