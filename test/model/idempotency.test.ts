/** Calls to a plain and to a keyed machine. A few idempotency keys come again and again, from all callers. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { keyed } from "@quorate/keyed";
import { fromReducer, refuse } from "@quorate/machine";
import { routingKeyOfRoom } from "@quorate/ranges";
import { History } from "./harness/history.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";

interface Payment {
  readonly cents: number;
  /** How a payment fails if the balance is too low. */
  readonly ending: "refusal" | "fault";
}

interface Account {
  balance: number;
  readonly firstCalls: Map<string, readonly [payment: string, answer: unknown]>;
}

const reducer = {
  version: 1,
  initial: 0,
  apply(balance: number, { cents, ending }: Payment) {
    if (balance + cents >= 0) return [balance + cents, balance + cents] as const;
    if (ending === "refusal") refuse(`only ${balance}`);
    throw new Error("overdrawn");
  },
};
const account = fromReducer({ name: "account", ...reducer });
const accounts = keyed(fromReducer({ name: "accounts", ...reducer }));
/** The empty name stands for the plain machine. */
const NAMES = ["", "ann", "bob"];
const KEY_COUNT = 6;

/** Most calls with a key have the same payment. */
const paymentOf = (number: number): Payment => ({
  cents: [-3, 5, -4, 2][number % 4]!,
  ending: number % 3 === 2 ? "fault" : "refusal",
});

function applyPayment(state: Account, payment: Payment): unknown {
  if (state.balance + payment.cents >= 0) return (state.balance += payment.cents);
  return payment.ending === "refusal" ? `only ${state.balance}` : "fault";
}

function applyWithKey(state: Account, key: string, payment: Payment): unknown {
  const text = JSON.stringify(payment);
  if (!state.firstCalls.has(key)) state.firstCalls.set(key, [text, applyPayment(state, payment)]);
  const [firstText, answer] = state.firstCalls.get(key)!;
  return firstText === text ? answer : "another command";
}

function answerOf(error): string {
  if (error.code === "MACHINE_FAULT") return "fault";
  const refusal = error.code === "REFUSED" ? /only \d+|another command/u.exec(error.message) : null;
  if (refusal === null) throw error;
  return refusal[0];
}

class IdempotencyModel {
  readonly #run: Run;
  readonly #histories = NAMES.map(() => new History<Account>({ balance: 0, firstCalls: new Map() }));
  /** By account and key: what the run had seen when the first answer came. */
  readonly #firstAnswers = new Map<string, { moveCount: number; startCount: number }>();

  constructor(run: Run) {
    this.#run = run;
  }

  deposit(caller: Caller, index: number, cents: number): Promise<unknown> {
    const payment: Payment = { cents, ending: "refusal" };
    return this.#histories[index]!.call(
      `pay ${cents}`,
      () => this.#clientOf(caller, index).call(payment, { timeoutMs: 0 }).catch(answerOf),
      (state) => applyPayment(state, payment),
    );
  }

  async pay(caller: Caller, index: number, number: number, isOther = false, timeoutMs = 0): Promise<unknown> {
    const payment = paymentOf(number + Number(isOther));
    const idempotencyKey = `key ${number}`;
    const call = this.#histories[index]!.begin(`pay ${payment.cents} with ${idempotencyKey}`, (state) =>
      applyWithKey(state, idempotencyKey, payment),
    );
    let answer: unknown;
    try {
      answer = await this.#clientOf(caller, index).call(payment, { idempotencyKey, timeoutMs }).catch(answerOf);
    } catch (error) {
      if (timeoutMs === 0) throw error;
      if (error.outcome === "not-applied") call.cancel();
      return undefined;
    }
    call.end(answer);
    this.#noteAnswer(`${index} ${idempotencyKey}`, answer);
    return answer;
  }

  /** The first copy may still be on its way. */
  async giveUpAndRepeat(caller: Caller, index: number, number: number, timeoutMs: number): Promise<unknown> {
    const first = await this.pay(caller, index, number, false, timeoutMs);
    if (first === undefined) this.#run.hit("a call is repeated after a timeout");
    return this.pay(this.#run.rival, index, number);
  }

  /** A deposit comes between two copies of a payment. */
  async repeatAfterDeposit(caller: Caller, index: number, number: number): Promise<unknown> {
    await this.pay(caller, index, number);
    await this.deposit(caller, index, 4);
    return this.pay(caller, index, number);
  }

  async list({ client }: Caller): Promise<void> {
    for await (const key of client.keyed(accounts).keys({ timeoutMs: 0 })) assert.ok(NAMES.includes(key), key);
  }

  async end(): Promise<void> {
    const { rival } = this.#run;
    for (const [index, history] of this.#histories.entries()) {
      for (let number = 0; number < KEY_COUNT; number++) await this.pay(rival, index, number);
      const read = () => this.#clientOf(rival, index).read(null, { timeoutMs: 0 });
      await history.call("read", read, ({ balance }) => balance);
      history.check();
    }
  }

  #clientOf({ client }: Caller, index: number) {
    return index === 0 ? client.machine(account) : client.keyed(accounts).at(NAMES[index]!);
  }

  #noteAnswer(name: string, answer: unknown): void {
    const { moveCount, startCount, hit } = this.#run;
    const first = this.#firstAnswers.get(name);
    if (first === undefined) return void this.#firstAnswers.set(name, { moveCount, startCount });
    if (answer === "another command") hit("a key comes with another command");
    else if (typeof answer === "string") hit("a refusal or a fault is repeated");
    if (moveCount > first.moveCount) hit("a key comes again after a move");
    if (startCount > first.startCount) hit("a key comes again after a restart");
  }
}

const index = fc.nat(NAMES.length - 1);
const number = fc.nat(KEY_COUNT - 1);

testModel("a call to a machine with an idempotency key ends as the first one did", {
  runs: 2,
  sampledRuns: 0,
  small: { runs: 12, quickRuns: 2 },
  stepsMax: 60,
  commands: {
    pay: [10, index, number, fc.constantFrom(false, false, false, true)],
    deposit: [3, index, fc.constantFrom(-4, 1, 4)],
    giveUpAndRepeat: [3, index, number, fc.constantFrom(1, 3, 10)],
    repeatAfterDeposit: [3, index, number],
    list: [1],
  },
  conditions: [
    "a call is repeated after a timeout",
    "a key comes with another command",
    "a refusal or a fault is repeated",
    "a key comes again after a move",
    "a key comes again after a restart",
  ],
  examples: {
    "a refused payment comes again after a deposit": {
      commands: [
        ["repeatAfterDeposit", 0, 0],
        ["repeatAfterDeposit", 1, 0],
      ],
    },
  },
  limits: { "keys.pageBytes": [1, 100], "keys.pagesMax": [1, 3] },
  cluster: { machines: [account, accounts] },
  targets: NAMES.slice(1).map((name) => ({ machine: "accounts", key: routingKeyOfRoom(name) })),
  agesMs: [5_000_000, 100],
  start: (run) => new IdempotencyModel(run),
});
