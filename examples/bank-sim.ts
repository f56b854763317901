// A bank under simulated faults. The first two versions each have a deliberate mistake. The
// simulator finds it, and a short run that shows it. The third version is correct.
import { type ClientTools, simulate } from "quorate/sim";
import { setTimeout as sleep } from "node:timers/promises";
import fc from "fast-check";
import { fromReducer, type Quorate, QuorateError } from "quorate";

type Transfer = { from: number; to: number; amount: number };
function bank(countsInMemory: boolean) {
  let count = 0; // a mistake: the count is not part of the state, so the replicas come to differ
  return fromReducer({
    name: "bank",
    version: 1,
    initial: [100, 100, 100],
    apply(balances: number[], command: Transfer | number[]): readonly [number[], string] {
      count += 1;
      const receipt = countsInMemory ? `receipt ${count}` : "done";
      if (Array.isArray(command)) return [command, receipt];
      const { from, to, amount } = command;
      return [balances.map((sum, at) => sum + (at === to ? amount : 0) - (at === from ? amount : 0)), receipt];
    },
  });
}
const transfers = fc.record({ from: fc.nat(2), to: fc.nat(2), amount: fc.integer({ min: 1, max: 40 }) });

async function tryBank(title: string, machine: ReturnType<typeof bank>, readsThenWrites: boolean): Promise<void> {
  const teller = async (q: Quorate, { draw, isLoaded }: ClientTools): Promise<void> => {
    const remote = q.machine(machine);
    while (isLoaded()) {
      await sleep(400 * Math.random());
      const { from, to, amount } = draw(transfers);
      try {
        if (!readsThenWrites) await remote.call({ from, to, amount });
        else
          for (const [account, change] of [[from, -amount] as const, [to, amount] as const]) {
            const balances = await remote.read(null); // a mistake: writes between this read and the call are lost
            await remote.call(balances.map((sum, at) => (at === account ? sum + change : sum)));
          }
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error; // the cluster may fail to answer: no mistake of the bank
      }
    }
  };
  const holds300 = async (q: Quorate): Promise<string | null> => {
    const sum = (await q.machine(machine).read(null)).reduce((all, each) => all + each, 0);
    return sum === 300 ? null : `the accounts hold ${sum} together, not 300`;
  };
  const { runs, failure } = await simulate({ machines: [machine], clients: [teller, teller], invariants: [holds300] });
  console.log(`${title}: ${failure?.text ?? `held in ${runs} runs`}`);
}

await tryBank("counts in memory", bank(true), false);
await tryBank("reads, then writes", bank(false), true);
await tryBank("one command a transfer", bank(false), false);
