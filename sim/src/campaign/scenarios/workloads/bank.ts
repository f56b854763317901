import { compare, operation } from "@quorate/kv";
import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { type CallOptions, fromReducer, refuse } from "@quorate/machine";
import type { InvariantId } from "../../../world/facts/catalogue.ts";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { drawNames, keyTarget, ORDERS, roomTarget, sample, succeeds, type Workload } from "./workload.ts";

const BALANCE = 10;
const [FEES, LIGHT] = ["bank/fees", "bank/light"];

export const accounts: KeyedMachineDefinition<number, number, number> = keyed(
  fromReducer<number, number, number>({
    name: "accounts",
    version: 1,
    initial: BALANCE,
    apply: (balance, by) => (balance + by < 0 ? refuse("not enough money") : [balance + by, balance + by]),
  }),
);

/** Transfers money between rooms and a key. Its total never changes. */
export function createBank(run: ScenarioRun): Workload {
  const names = drawNames(run.random("bank"), 4);
  const audit = async (client: VirtualClient, options: CallOptions, invariant: InvariantId): Promise<void> => {
    const balances = await client.transact(
      (transaction) =>
        Promise.all([
          ...names.map((name) => transaction.in(client.keyed(accounts).at(name)).read()),
          transaction
            .in(client.keyspace(ORDERS))
            .get(FEES)
            .then((entry) => Number(entry?.text ?? 0)),
        ]),
      options,
    );
    const total = balances.reduce((sum, balance) => sum + balance, 0);
    if (total !== BALANCE * names.length) run.fail(invariant, `the accounts have ${balances.join(" + ")} = ${total}`);
  };
  const transfer = async (client: VirtualClient, random: Random, options: CallOptions): Promise<void> => {
    const [from, to] = sample(random, names, 2).map((name) => client.keyed(accounts).at(name));
    const [amount, fee] = [1 + random.below(8), random.pick([-1, 1])];
    const atomic = client.atomic().call(from!, -amount - fee);
    await atomic.call(to!, amount).do(client.keyspace(ORDERS), operation.increment(FEES, fee)).commit(options);
  };
  /** Each branch reads the key of the condition, and flips it. */
  const toggle = async (client: VirtualClient, random: Random, options: CallOptions): Promise<void> => {
    const orders = client.keyspace(ORDERS);
    const room = client.keyed(accounts).at(random.pick(names));
    const { succeeded, results } = await client
      .atomic()
      .when(orders, compare.absent(LIGHT))
      .do(orders, operation.get(LIGHT), operation.put(LIGHT, "on"))
      .call(room, 0)
      .otherwise(orders, operation.get(LIGHT), operation.delete(LIGHT))
      .otherwise(room, 0)
      .commit(options);
    if (!succeeded) run.hit("otherwise committed");
    const { count } = results[0] as { count: number };
    if (count !== (succeeded ? 0 : 1))
      run.fail("V3", `a key is ${succeeded ? "" : "not "}absent, but ${count} are read`);
  };
  return {
    targets: [...names.map((name) => roomTarget(accounts.name, name)), keyTarget(FEES), keyTarget(LIGHT)],
    step(client, random, options) {
      const kind = random.pick([transfer, transfer, toggle, null]);
      return succeeds(() => (kind === null ? audit(client, options, "V3") : kind(client, random, options)));
    },
    verify: (client) => audit(client, PATIENT, "V3"),
    verifyCopy: (client, { wholeAtMs }) => (wholeAtMs === null ? Promise.resolve() : audit(client, PATIENT, "V5")),
  };
}
