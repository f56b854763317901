import { type Quorate, QuorateError } from "quorate";

import { accounts } from "../../examples/bank/bank.mjs";
import { audit, transfer } from "../../examples/bank/teller.mjs";

const NAMES = Array.from({ length: 60 }, (_, index) => `account-${index}`);
const OPENING_BALANCE = 100;
const TOTAL = NAMES.length * OPENING_BALANCE;

/** Transfers between the accounts of the bank example, and what their callers were told. */
export class Transfers {
  readonly outcomes = new Map<string, "ok" | "not-applied" | "unknown">();
  /** The result of each audit. */
  readonly totals: number[] = [];
  readonly #random: () => number;

  constructor(random: () => number) {
    this.#random = random;
  }

  async open(q: Quorate): Promise<void> {
    await Promise.all(NAMES.map((name) => q.keyed(accounts).at(name).call(OPENING_BALANCE, { timeoutMs: 0 })));
  }

  async transfer(q: Quorate): Promise<void> {
    const draw = (count: number) => Math.floor(this.#random() * count);
    const id = String(this.outcomes.size).padStart(8, "0");
    this.outcomes.set(id, "unknown");
    try {
      const order = { id, from: NAMES[draw(NAMES.length)]!, to: NAMES[draw(NAMES.length)]!, amount: 1 + draw(60) };
      this.outcomes.set(id, (await transfer(q, order)) ? "ok" : "not-applied");
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.outcome === "not-applied") this.outcomes.set(id, "not-applied");
    }
  }

  async audit(q: Quorate): Promise<void> {
    this.totals.push(await audit(q, NAMES, { timeoutMs: 0 }));
  }

  /** Compares the ledger with the outcomes and with the balances. Returns what is wrong. */
  async judge(q: Quorate): Promise<string[]> {
    await this.audit(q);
    const complaints = this.totals.filter((total) => total !== TOTAL).map((total) => `an audit found ${total}`);
    const expected = new Map(NAMES.map((name) => [name, OPENING_BALANCE]));
    const booked = new Set<string>();
    for await (const { key, text } of q.keyspace("ledger").scan({ prefix: "" })) {
      const { from, to, amount } = JSON.parse(text);
      expected.set(from, expected.get(from)! - amount).set(to, expected.get(to)! + amount);
      if (booked.has(key)) complaints.push(`the scan repeated transfer ${key}`);
      booked.add(key);
    }
    for (const [id, outcome] of this.outcomes)
      if (outcome !== "unknown" && booked.has(id) !== (outcome === "ok"))
        complaints.push(`transfer ${id} was ${outcome}, but the ledger ${booked.has(id) ? "has" : "lacks"} it`);
    for (const [name, balance] of expected) {
      const found = await q.keyed(accounts).at(name).read();
      if (found !== balance) complaints.push(`${name} has ${String(found)}, but ${balance} by the ledger`);
    }
    return complaints;
  }
}
