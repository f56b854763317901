import { Knob } from "@quorate/base";
import { type Claimant, isOlder, type MachineAccess } from "@quorate/machine";
import { isOneKey } from "@quorate/ranges";

/** This many transactions of a connection may ask for a turn on one key at once. */
const ASKERS_MAX = new Knob("transactions.askersMax", 16);

interface Member {
  readonly claimant: Claimant;
  readonly lines: readonly Member[][];
  readonly admit: () => void;
}

/**
 * Lets only the oldest of a connection's transactions on a key queue at its leader. Each that queues there repeats its
 * request, and thousands of these would leave no time for the commits.
 */
export class Lobby {
  /** By span, the oldest first. */
  readonly #lines = new Map<string, Member[]>();

  /** `leave` must be called once, whether the transaction was admitted or not. */
  enter(claimant: Claimant, accesses: readonly MachineAccess[]): { admitted: Promise<void>; leave: () => void } {
    // Transactions that only read the same key do not compete.
    const contested = accesses.filter(({ span, writes }) => writes || !isOneKey(span));
    const names = [...new Set(contested.map(({ machine, span }) => `${machine} ${span.from}`))];
    for (const name of names) if (!this.#lines.has(name)) this.#lines.set(name, []);
    const lines = names.map((name) => this.#lines.get(name)!);
    let member: Member;
    const admitted = new Promise<void>((admit) => {
      member = { claimant, lines, admit };
      for (const line of lines)
        line.splice(line.findLastIndex((each) => isOlder(each.claimant, claimant)) + 1, 0, member);
      admitIfEarly(member);
    });
    const leave = (): void => {
      for (const line of lines) line.splice(line.indexOf(member), 1);
      for (const line of lines) if (line.length >= ASKERS_MAX.value) admitIfEarly(line[ASKERS_MAX.value - 1]!);
      for (const name of names) if (this.#lines.get(name)!.length === 0) this.#lines.delete(name);
    };
    return { admitted, leave };
  }
}

function admitIfEarly(member: Member): void {
  if (member.lines.every((line) => line.lastIndexOf(member, ASKERS_MAX.value - 1) >= 0)) member.admit();
}
