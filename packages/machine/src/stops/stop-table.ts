/**
 * The replicated state behind the stop rules: an account for each machine of the application, and the dispute.
 *
 * Invariants:
 * - Only orders change stops and the dispute. So these are equal on all replicas, even if the tallies are not.
 * - A released machine is stopped only while a dispute is open (stop rule 9).
 */
import {
  checkBoolean,
  checkInt,
  checkList,
  checkNullable,
  checkOneOf,
  checkText,
  checkTuple,
  QuorateError,
  tupleCodec,
} from "@quorate/base";
import { digestOutput } from "../contract/digest.ts";
import { corruptImage } from "../contract/record-image.ts";
import {
  type MachineStop,
  type MachineStops,
  machineStopped,
  STOP_CAUSES,
  Timing,
  VERDICTS,
} from "../contract/stops.ts";
import { MACHINE_NAME_LENGTH_MAX } from "../contract/versions.ts";
import { must } from "../invariants.ts";
import type { StopOrder } from "./orders.ts";

const EMPTY: Uint8Array = new Uint8Array(0);
const NUMBER_MAX = Number.MAX_SAFE_INTEGER;

const natural = checkInt(0, NUMBER_MAX);
const checkMissed = checkTuple(checkList(natural, NUMBER_MAX), checkNullable(natural));
const checkStop = checkTuple(checkOneOf(...STOP_CAUSES), natural, natural, checkBoolean, checkMissed);
const checkAccount = checkTuple(checkText(MACHINE_NAME_LENGTH_MAX), natural, natural, checkNullable(checkStop));
const tableCodec = tupleCodec(checkTuple(natural, checkNullable(natural), checkList(checkAccount, NUMBER_MAX)));

/** What a machine has not been told while it was stopped. */
export interface Missed {
  readonly endedSessions: number[];
  /** See `StateMachine.entriesLost`; null if no entries were lost. */
  survivingRevision: number | null;
}

/** The account of one machine of the application. */
export class MachineAccount {
  tally = 0;
  /** See `Timing`. Only an order raises it, because releases that differ in their timers must take the same revisions. */
  timing: number = Timing.none;
  /** The `Timing` that the machine needs in this release. No image has it. */
  neededTiming: number = Timing.none;
  stop: (MachineStop & { readonly missed: Missed }) | null = null;
  /** See `MachineStops.findLastSlot`. No image has it. */
  lastSlot = 0;

  /** @param kind - tells results from refusals, faults and effects. */
  addOutput(kind: string, bytes: Uint8Array = EMPTY): void {
    this.tally = digestOutput(this.tally, kind, bytes);
  }
}

/** Whether a machine with this name has code of the application. All releases and programs must agree on that. */
export function belongsToApplication(name: string): boolean {
  return name !== "kv" && name !== "lock" && !name.startsWith("quorate.");
}

export class StopTable implements MachineStops {
  isInForce = false;
  round = 0;
  keeper: number | null = null;
  doubted: readonly string[] = [];
  untimed: MachineStops["untimed"] = [];
  /** Whether every batch has a clock step. */
  hasFixedClockSteps = false;
  readonly #accounts = new Map<string, MachineAccount>();

  /** Returns the account of a machine that is part of the log. */
  open(machine: string, neededTiming: number): MachineAccount {
    const account = this.#accountOf(machine);
    account.neededTiming = neededTiming;
    this.isInForce = true;
    this.#followTimings();
    return account;
  }

  get verdicts(): MachineAccount {
    return this.#accountOf(VERDICTS);
  }

  #accountOf(name: string): MachineAccount {
    return this.#accounts.getOrInsertComputed(name, () => new MachineAccount());
  }

  raiseTimings(timings: MachineStops["untimed"]): void {
    for (const [machine, timing] of timings) {
      const account = this.#accounts.get(machine);
      if (account !== undefined) account.timing = Math.max(account.timing, timing);
    }
    this.#followTimings();
  }

  #followTimings(): void {
    const accounts = [...this.#accounts];
    this.hasFixedClockSteps = accounts.some(([, { timing }]) => timing !== Timing.none);
    this.untimed = accounts.flatMap(([machine, { timing, neededTiming }]) =>
      neededTiming > timing ? [[machine, neededTiming] as const] : [],
    );
  }

  find(machine: string): MachineStop | null {
    return this.#accounts.get(machine)?.stop ?? null;
  }

  list(): readonly MachineStop[] {
    return [...this.#accounts.values()].flatMap(({ stop }) => {
      if (stop === null) return [];
      const { machine, cause, revisionFrom, revisionTo, isReleased } = stop;
      return { machine, cause, revisionFrom, revisionTo, isReleased };
    });
  }

  listTallies(): ReturnType<MachineStops["listTallies"]> {
    const tallies = [...this.#accounts].map(([machine, { tally }]) => [machine, tally] as const);
    return tallies.filter(([machine, tally]) => machine !== VERDICTS || tally !== 0);
  }

  findLastSlot(machine: string): number {
    return this.#accounts.get(machine)?.lastSlot ?? 0;
  }

  /** Throws unless this replica may answer a query or watch of `machine`. */
  requireReadable(machine: string): void {
    const stop = this.find(machine);
    if (stop !== null) throw machineStopped(stop);
    if (!this.doubted.includes(machine)) return;
    const message = `this node's state of machine "${machine}" differs from that of another node. Ask again`;
    throw new QuorateError("TOO_STALE", message, { outcome: "not-applied", detail: { machine } });
  }

  /**
   * Returns whether the order has had an effect. A stop of a running machine always has one, because the commands behind
   * it must not reach that machine (stop rule 3).
   *
   * @param revision - that of the last step.
   */
  obey(order: Exclude<StopOrder, { kind: "time" }>, revision: number): boolean {
    const isCurrent = order.round === this.round;
    if (order.kind === "resume") return isCurrent && this.#release(order.machine);
    if (order.kind === "settle") return isCurrent && this.keeper !== null && this.#beginRound(null);
    const suspects = order.suspects.filter(
      ({ machine }) => machine !== VERDICTS && this.#accounts.get(machine)?.stop === null,
    );
    for (const suspect of suspects) {
      const missed = { endedSessions: [], survivingRevision: null };
      const revisionFrom = Math.min(suspect.revisionFrom, revision);
      this.#accountOf(suspect.machine).stop = {
        ...suspect,
        revisionFrom,
        revisionTo: revision,
        isReleased: false,
        missed,
      };
    }
    if (!isCurrent && suspects.length === 0) return false;
    return this.#beginRound(isCurrent ? order.keeper : (this.keeper ?? order.keeper));
  }

  #beginRound(keeper: number | null): true {
    this.round++;
    this.keeper = keeper;
    return true;
  }

  #release(machine: string): boolean {
    const account = this.#accounts.get(machine);
    if (account?.stop?.isReleased !== false) return false;
    account.stop = { ...account.stop, isReleased: true };
    return true;
  }

  /** Ends the stop of a released machine, unless a dispute is open. Returns what it has missed; null if nothing has changed. */
  resume(account: MachineAccount): Missed | null {
    if (this.keeper !== null || account.stop?.isReleased !== true) return null;
    const { missed } = account.stop;
    account.stop = null;
    return missed;
  }

  assertInvariants(): void {
    for (const { machine, isReleased } of this.list())
      must(!isReleased || this.keeper !== null, "a released machine waits only for a dispute", machine);
  }

  /** Returns no bytes while the table is as in a new log. */
  encode(): Uint8Array {
    const used = [...this.#accounts].filter(
      ([, { tally, timing, stop }]) => tally !== 0 || timing !== Timing.none || stop !== null,
    );
    if (used.length === 0 && this.round === 0) return EMPTY;
    const accounts = used
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([machine, { tally, timing, stop }]) => {
        if (stop === null) return [machine, tally, timing, null] as const;
        const { cause, revisionFrom, revisionTo, isReleased, missed } = stop;
        const told = [missed.endedSessions, missed.survivingRevision] as const;
        return [machine, tally, timing, [cause, revisionFrom, revisionTo, isReleased, told]] as const;
      });
    return tableCodec.encode([this.round, this.keeper, accounts]);
  }

  /** @throws QuorateError `LOG_CORRUPT` for bytes that `encode` cannot have returned. */
  restore(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    let accounts: ReturnType<typeof tableCodec.decode>[2];
    try {
      [this.round, this.keeper, accounts] = tableCodec.decode(bytes);
    } catch (cause) {
      throw corruptImage("its stopped machines cannot be decoded", cause);
    }
    for (const [machine, tally, timing, stop] of accounts) {
      const account = this.#accountOf(machine);
      account.tally = tally;
      account.timing = timing;
      if (stop === null) continue;
      const [cause, revisionFrom, revisionTo, isReleased, [endedSessions, survivingRevision]] = stop;
      const missed = { endedSessions: [...endedSessions], survivingRevision };
      account.stop = { machine, cause, revisionFrom, revisionTo, isReleased, missed };
    }
  }
}
