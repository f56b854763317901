import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { releaseTest } from "../abridged.ts";
import { limitMs } from "../real-time.ts";
import { type Instance, startInstances } from "./ledger-instances.ts";

const ACCOUNTS = 100_000;
const CALLERS = 4;

interface Move {
  readonly from: string;
  readonly to: string;
  readonly cents: number;
}

const accountOf = (index: number): string => `account-${index % ACCOUNTS}`;

/** Sends transfers as the README says, and computes the balances that their answers imply. */
class Customers extends EventEmitter {
  readonly balances = new Map<string, number>();
  readonly answered: { id: string; body: string; status: number }[] = [];
  isStopped = false;
  readonly #instances: readonly Instance[];
  #attempts = 0;
  #count = 0;

  constructor(instances: readonly Instance[]) {
    super();
    this.#instances = instances;
  }

  async send(id: string, body: string): Promise<number> {
    for (;;) {
      const serving = this.#instances.filter(({ isServing }) => isServing);
      const status = await serving[this.#attempts++ % serving.length]!.transfer(id, body);
      if (status !== 503) return status;
    }
  }

  async transfer(id: string, moves: readonly Move[]): Promise<void> {
    const body = JSON.stringify(moves);
    const status = await this.send(id, body);
    assert.ok(status === 200 || status === 409, `${id} got ${status}`);
    for (const { from, to, cents } of status === 200 ? moves : []) {
      this.balances.set(from, (this.balances.get(from) ?? 0) - cents);
      this.balances.set(to, (this.balances.get(to) ?? 0) + cents);
    }
    this.answered.push({ id, body, status });
    this.emit("answer");
  }

  async keepTransferring(): Promise<void> {
    while (!this.isStopped) {
      const count = ++this.#count;
      // The second move is sometimes not covered, and must take the first one back.
      await this.transfer(`transfer-${count}`, [
        { from: accountOf(count * 7_919), to: accountOf(count % 10), cents: 1 + (count % 7) },
        { from: accountOf(count * 31), to: accountOf(count * 104_729), cents: 1 + (count % 120) },
      ]);
    }
  }

  async untilProgress(): Promise<void> {
    const target = this.answered.length + 100;
    while (this.answered.length < target) await once(this, "answer");
  }
}

async function findLeader(instances: readonly Instance[]): Promise<Instance> {
  for (;;) for (const one of instances) if ((await one.get<{ role: string }>("/ready")).role === "leader") return one;
}

async function disturb(instances: readonly Instance[], customers: Customers): Promise<void> {
  const restart = async (instance: Instance): Promise<void> => {
    await customers.untilProgress();
    await instance.start("--join");
    while (!(await instance.get<{ isReady: boolean }>("/ready")).isReady) await customers.untilProgress();
  };
  await customers.untilProgress();
  const leader = await findLeader(instances);
  await leader.stop("SIGKILL");
  await restart(leader);
  for (const instance of instances) {
    assert.equal(await instance.stop("SIGTERM"), 0);
    instance.wipe();
    await restart(instance);
  }
  await customers.untilProgress();
  customers.isStopped = true;
}

async function checkBalances(instance: Instance, expected: ReadonlyMap<string, number>): Promise<void> {
  let count = 0;
  let page: [string, number][] = [];
  do {
    page = await instance.get(`/accounts?after=${page.at(-1)?.[0] ?? ""}`);
    for (const [name, cents] of page) {
      assert.equal(cents, expected.get(name), name);
      assert.ok(cents >= 0 || name === "outside", name);
    }
    count += page.length;
  } while (page.length > 0);
  assert.equal(count, ACCOUNTS + 1);
}

test("the ledger's own unit test passes", () => {
  const file = fileURLToPath(new URL("../../examples/ledger/ledger.test.mjs", import.meta.url));
  const options = { encoding: "utf8", env: {} } as const;
  assert.match(execFileSync(process.execPath, ["--test-reporter=tap", file], options), /^# pass 2$/mu);
});

const LIMIT = { timeout: limitMs(300_000) };

releaseTest(
  "the ledger keeps each cent while its leader is killed, and each instance loses its disk",
  LIMIT,
  async (t) => {
    const instances = await startInstances(t);
    const customers = new Customers(instances);
    for (let first = 0; first < ACCOUNTS; first += 1_000) {
      const deposit = (_: unknown, at: number): Move => ({ from: "outside", to: accountOf(first + at), cents: 100 });
      await customers.transfer(`deposit-${first}`, Array.from({ length: 1_000 }, deposit));
    }
    const load = Array.from({ length: CALLERS }, () => customers.keepTransferring());
    await Promise.all([disturb(instances, customers), ...load]);

    const { answered, balances } = customers;
    assert.ok(answered.some(({ status }) => status === 409));
    for (const { id, body, status } of answered.slice(ACCOUNTS / 1_000 - 2).slice(0, 150))
      assert.equal(await customers.send(id, body), status, id);
    assert.equal(await customers.send("deposit-0", "[]"), 422);
    for (const body of ["{", "null", '[{ "from": "account-1", "to": "account-2", "cents": -1 }]'])
      assert.equal(await customers.send("malformed", body), 400, body);
    for (const instance of instances) await checkBalances(instance, balances);

    const [last, ...others] = instances;
    for (const instance of others) await instance.stop("SIGKILL");
    assert.deepEqual(await last!.get("/accounts/outside?stale"), { cents: -100 * ACCOUNTS });
  },
);
