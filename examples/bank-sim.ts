// A bank under simulated faults. The first two versions each have a deliberate mistake. The
// simulator finds it, and a short run that shows it. The third version is correct.
//
// In a clone of this repository: npm ci && npm run dist && npx tsx examples/bank-sim.ts
import { setTimeout as sleep } from "node:timers/promises";
import * as fc from "fast-check";
import { fromReducer, type Quorate, QuorateError } from "quorate";
import { type ClientTools, findFailure } from "quorate/sim";

type Transfer = { from: number; to: number; amount: number };
/** A command is a transfer, or a list that replaces all balances. */
type Command = Transfer | number[];

const OPENING_BALANCES = [100, 100, 100];
const TOTAL = 300;

// The simulator draws from these, and shrinks the values of a failing run.
const anyAccount = fc.nat(OPENING_BALANCES.length - 1);
const anyTransfer = fc.record({ from: anyAccount, to: anyAccount, amount: fc.integer({ min: 1, max: 40 }) });

function addTo(balances: readonly number[], account: number, amount: number): number[] {
  return balances.map((balance, index) => (index === account ? balance + amount : balance));
}

function createBank({ countsInMemory }: { countsInMemory: boolean }) {
  // The first mistake: this count is not part of the state, so the replicas come to differ.
  let count = 0;
  return fromReducer({
    name: "bank",
    version: 1,
    initial: OPENING_BALANCES,
    apply(balances: number[], command: Command): readonly [number[], string] {
      count += 1;
      const receipt = countsInMemory ? `receipt ${count}` : "done";
      if (Array.isArray(command)) return [command, receipt];
      const debited = addTo(balances, command.from, -command.amount);
      const credited = addTo(debited, command.to, command.amount);
      return [credited, receipt];
    },
  });
}

type Bank = ReturnType<typeof createBank>;
type SendTransfer = (q: Quorate, bank: Bank, transfer: Transfer) => Promise<void>;

/** The second mistake: whatever another teller writes between a read and the next call is lost. */
async function readThenWrite(q: Quorate, bank: Bank, { from, to, amount }: Transfer): Promise<void> {
  const remote = q.machine(bank);
  const beforeDebit = await remote.read(null);
  await remote.call(addTo(beforeDebit, from, -amount));
  const beforeCredit = await remote.read(null);
  await remote.call(addTo(beforeCredit, to, amount));
}

/** A command is atomic, so no other transfer and no crash can come between the debit and the credit. */
async function sendOneCommand(q: Quorate, bank: Bank, transfer: Transfer): Promise<void> {
  await q.machine(bank).call(transfer);
}

async function simulateBank(title: string, bank: Bank, sendTransfer: SendTransfer): Promise<void> {
  async function teller(q: Quorate, { draw, isLoaded }: ClientTools): Promise<void> {
    while (isLoaded()) {
      // The simulator replaces timers and `Math.random`, so this run can be replayed.
      await sleep(400 * Math.random());
      try {
        await sendTransfer(q, bank, draw(anyTransfer));
      } catch (error) {
        // Under faults, the cluster may fail to answer. That is not a mistake of the bank.
        if (!(error instanceof QuorateError)) throw error;
      }
    }
  }

  async function totalIsUnchanged(q: Quorate): Promise<string | null> {
    const balances = await q.machine(bank).read(null);
    const total = balances.reduce((sum, balance) => sum + balance, 0);
    return total === TOTAL ? null : `the accounts hold ${total} together, not ${TOTAL}`;
  }

  const { runs, failure } = await findFailure({
    machines: [bank],
    clients: [teller, teller],
    invariants: [totalIsUnchanged],
  });
  const verdict = failure?.text ?? `held in ${runs} runs`;
  console.log(`${title}: ${verdict}`);
}

await simulateBank("counts in memory", createBank({ countsInMemory: true }), sendOneCommand);
await simulateBank("reads, then writes", createBank({ countsInMemory: false }), readThenWrite);
await simulateBank("one command a transfer", createBank({ countsInMemory: false }), sendOneCommand);
