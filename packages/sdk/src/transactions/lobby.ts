import { createSortedMap, Knob, type SortedMap } from "@quorate/base";
import { type Claimant, isOlder, type MachineAccess } from "@quorate/keyed";
import { isOneKey } from "@quorate/ranges";

/** This many transactions of a connection may ask for a turn on one key at once. */
const ASKERS_MAX = new Knob("transactions.askersMax", 16);

interface Member {
  readonly claimant: Claimant;
  /** Orders members whose claimants are equal. */
  readonly serial: number;
  readonly lines: readonly Line[];
  readonly admit: () => void;
}

/** The members that want one span, the oldest first. */
type Line = SortedMap<Member, true>;

/**
 * Lets only the oldest of a connection's transactions on a key queue at its leader. Each that queues there repeats its
 * request, and thousands of these would leave no time for the commits.
 */
export class Lobby {
  /** By span. */
  readonly #lines = new Map<string, Line>();
  #lastSerial = 0;

  /** `leave` must be called once, whether the transaction was admitted or not. */
  enter(claimant: Claimant, accesses: readonly MachineAccess[]): { admitted: Promise<void>; leave: () => void } {
    // Transactions that only read the same key do not compete.
    const contested = accesses.filter(({ span, writes }) => writes || !isOneKey(span));
    const names = [...new Set(contested.map(({ machine, span }) => `${machine} ${span.from}`))];
    const lines = names.map((name) => this.#lines.getOrInsertComputed(name, () => createSortedMap(compareMembers)));
    const { promise: admitted, resolve: admit } = Promise.withResolvers<void>();
    const member: Member = { claimant, serial: ++this.#lastSerial, lines, admit };
    for (const line of lines) line.set(member, true);
    admitIfEarly(member);
    const leave = (): void => {
      for (const line of lines) line.delete(member);
      for (const line of lines) if (line.size >= ASKERS_MAX.value) admitIfEarly(listAskers(line).at(-1)!);
      for (const name of names) if (this.#lines.get(name)!.size === 0) this.#lines.delete(name);
    };
    return { admitted, leave };
  }
}

function admitIfEarly(member: Member): void {
  if (member.lines.every((line) => line.size <= ASKERS_MAX.value || listAskers(line).includes(member))) member.admit();
}

function listAskers(line: Line): readonly Member[] {
  const askers: Member[] = [];
  for (const member of line.keys()) if (askers.push(member) === ASKERS_MAX.value) break;
  return askers;
}

function compareMembers(one: Member, other: Member): number {
  if (isOlder(one.claimant, other.claimant)) return -1;
  return isOlder(other.claimant, one.claimant) ? 1 : other.serial - one.serial;
}
