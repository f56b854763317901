/** The reducer that the services share, and the checks of the states that they read from it. */
import { fromReducer } from "@quorate/machine";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, startsWith } from "../workloads/workload.ts";

/** The ids of all commands, in the order of the log. So a state shows its whole history. */
export type Chain = readonly number[];

type ChainMachine = ReturnType<typeof fromReducer<Chain, number, number>>;

/** A command returns the length of the chain that ends with it. */
export function defineChain(onApply: () => void = () => undefined): ChainMachine {
  return fromReducer<Chain, number, number>({
    name: "chain",
    version: 1,
    initial: [],
    apply(ids, id) {
      onApply();
      return [[...ids, id], ids.length + 1];
    },
  });
}

export const chain: ChainMachine = defineChain();

/** Checks that the replies and the states of all nodes belong to one chain (V17). */
export class ChainHistory {
  /** The length that each linearizable read must show if it begins now. */
  confirmedLength = 0;
  readonly #run: ScenarioRun;
  /** The longest state that anybody has seen. */
  #longest: Chain = [];
  readonly #lengthBySlot = new Map<number, number>();
  #sentCount = 0;
  readonly #refused = new Set<number>();
  /** The ids of acknowledged commands, by their index in the chain. */
  readonly #acknowledged = new Map<number, number>();

  constructor(run: ScenarioRun) {
    this.#run = run;
  }

  /** Sends a new command by `call`, and returns whether it was acknowledged. */
  async append(call: (id: number) => Promise<number>): Promise<boolean> {
    const id = this.#sentCount++;
    const tried = await attempt(() => call(id));
    if (tried.outcome === "not-applied") this.#refused.add(id);
    if (tried.outcome === "ok") {
      this.#acknowledged.set(tried.value - 1, id);
      this.confirm(tried.value);
    }
    this.#checkLongest();
    return tried.outcome === "ok";
  }

  confirm(length: number): void {
    this.confirmedLength = Math.max(this.confirmedLength, length);
  }

  see(reader: string, state: Chain): void {
    const isLonger = state.length > this.#longest.length;
    if (!(isLonger ? startsWith(state, this.#longest) : startsWith(this.#longest, state)))
      return this.#run.fail("V17", `${reader} has read [${state.join()}], and another [${this.#longest.join()}]`);
    if (!isLonger) return;
    this.#longest = [...state];
    this.#checkLongest();
  }

  /** All who read after the same entry must get the same state. Otherwise one has a part of a batch, or an older state. */
  seeAfterSlot(reader: string, { length }: Chain, slot: number): void {
    const known = this.#lengthBySlot.get(slot) ?? length;
    if (known !== length)
      this.#run.fail("V17", `after slot ${slot}, ${reader} has read ${length} commands, and an earlier read ${known}`);
    this.#lengthBySlot.set(slot, length);
  }

  #checkLongest(): void {
    const seen = new Set<number>();
    for (const [index, id] of this.#longest.entries()) {
      const fail = (why: string): void => this.#run.fail("V17", `a state has command ${id} at ${index}, but ${why}`);
      const acknowledged = this.#acknowledged.get(index) ?? id;
      if (id >= this.#sentCount || this.#refused.has(id)) fail("it was refused, or never sent");
      if (seen.has(id)) fail("also before that");
      if (acknowledged !== id) fail(`command ${acknowledged} was acknowledged there`);
      seen.add(id);
    }
  }
}
