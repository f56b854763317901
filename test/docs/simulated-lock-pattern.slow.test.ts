/** Simulates the first example of the page on locks, with its SQL on a real Postgres. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { findFailure, startPostgres } from "quorate/sim";
import pg from "pg";
import { connect, QuorateError } from "quorate";
import { IS_ABRIDGED, releaseTest } from "../abridged.ts";
import { lacksPostgres, POSTGRES_URL, query } from "../sim/databases/servers.ts";
import { EXAMPLE, FENCES_ONLY_WRITES, SCHEMA } from "./lock-pattern.ts";

const AsyncFunction = (async () => undefined).constructor as FunctionConstructor;
/** The first of these pauses a holder until its rival is at the same statement. */
const FEW_SEEDS = { seed: 13, seeds: 3 };

function simulateDeposits(db, example, options) {
  const deposit = new AsyncFunction(
    "connect",
    "QuorateError",
    "endpoints",
    "db",
    "console",
    example.replace(/^import .*/u, ""),
  );
  let deposits = 0;

  async function depositor(_q, { isLoaded, sleep, hit }) {
    const pool = new pg.Pool({ connectionString: POSTGRES_URL, connectionTimeoutMillis: 5000, query_timeout: 20_000 });
    pool.on("error", () => undefined).on("connect", (client) => client.on("error", () => undefined));
    const log = (text) => {
      if (text !== "deposited") return;
      deposits += 1;
      hit("deposits");
    };
    while (isLoaded()) {
      await deposit(connect, QuorateError, ["127.0.0.1:7401"], pool, { log }).catch((error) => {
        if (error.message === "a later holder has taken over") hit("fenced holders");
      });
      await sleep(100);
    }
  }

  async function keepsDeposits() {
    const [{ balance }] = await query("SELECT balance FROM accounts");
    return balance >= 100 + 10 * deposits ? null : `the balance is ${balance} after ${deposits} deposits`;
  }

  return findFailure({
    processes: { db },
    begin: () => void (deposits = 0),
    clients: [depositor, depositor],
    invariants: [keepsDeposits],
    shrinkSeconds: 0,
    print() {},
    ...options,
  });
}

describe("the pattern for a row in PostgreSQL", { skip: lacksPostgres }, () => {
  let db;
  before(async () => (db = await startPostgres({ setUp: (url) => query(SCHEMA, url) })));
  after(() => db.stop());

  releaseTest("loses an update without the fenced read", async () => {
    const { failure } = await simulateDeposits(db, FENCES_ONLY_WRITES, { seeds: 20 });
    assert.match(failure?.witness ?? "no failure", /the balance is \d+ after \d+ deposits/u);
  });

  test("loses none as it stands", async () => {
    const { failure, counts } = await simulateDeposits(db, EXAMPLE, IS_ABRIDGED ? FEW_SEEDS : { seeds: 40 });
    assert.equal(failure?.text, undefined);
    assert.ok(counts["deposits"] > 0 && counts["fenced holders"] > 0, JSON.stringify(counts));
  });
});
