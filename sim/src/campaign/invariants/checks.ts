import type { QuorateError, RequestId } from "@quorate/base";
import { KV_NAME } from "@quorate/kv";
import { LOCK_MACHINE } from "@quorate/lock";
import { type MachineDefinition, machineNameOf, type Reply, type Settled, type Shape } from "@quorate/machine";
import type { PositionRange } from "@quorate/ranges";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import type { Ghost } from "../ghost/ghost.ts";
import type { Observer } from "../../world/facts/observer.ts";
import { CalmChecker } from "./calm.ts";
import { Checker } from "./checker.ts";
import { ClientViewChecker } from "./client-view.ts";
import { consensusCheckers } from "./consensus.ts";
import { KeyedChecker } from "./keyed.ts";
import { LivenessChecker } from "./liveness.ts";
import { LockChecker } from "./lock.ts";
import { LoneTransactionChecker } from "./lone-transactions.ts";
import { RefusalChecker } from "./refusals.ts";
import { SessionChecker } from "./session.ts";
import { StoreChecker } from "./store.ts";

/** The state machines of a group that have checkers of their own. */
export interface CheckedMachines {
  /** Names of the machines that Quorate itself provides. */
  readonly own: readonly string[];
  /** The keyed machines of all releases. */
  readonly keyed: readonly MachineDefinition<Shape>[];
  /** The positions of the keys that the group owns; null if it has no keyed machines. */
  readonly positions: PositionRange | null;
}

/** All checkers of one group, and the ghost state that they share. */
export class Checks {
  readonly ghost: Ghost;
  readonly sessions: SessionChecker;
  readonly refusals: RefusalChecker;
  readonly store: StoreChecker;
  readonly locks: LockChecker;
  readonly liveness: LivenessChecker;
  readonly calm: CalmChecker;
  /** The observers, in the order in which they must be called. */
  readonly observers: readonly Observer[];
  readonly #checkers: readonly Checker[];
  readonly #keyed: KeyedChecker | null;
  readonly #hasStore: boolean;
  readonly #hasLocks: boolean;

  constructor(ghost: Ghost, machines: CheckedMachines, report: Report, coverage: Coverage) {
    this.ghost = ghost;
    this.sessions = new SessionChecker(ghost, report, coverage);
    this.refusals = new RefusalChecker(ghost, report, coverage);
    this.store = new StoreChecker(this.sessions.sessions, ghost, report, coverage);
    this.locks = new LockChecker(this.sessions.sessions, ghost, report, coverage);
    this.liveness = new LivenessChecker(ghost, report, coverage);
    this.calm = new CalmChecker(ghost, report, coverage);
    this.sessions.sessions.onExpired = (session) => this.calm.expired(session);
    const checkers: Checker[] = [
      ...consensusCheckers(ghost, report, coverage),
      this.sessions,
      this.refusals,
      new LoneTransactionChecker(ghost, report, coverage),
      this.liveness,
      this.calm,
      new ClientViewChecker(ghost, report, coverage),
    ];
    this.#hasStore = machines.own.includes(KV_NAME);
    if (this.#hasStore) checkers.push(this.store);
    this.#hasLocks = machines.own.includes(LOCK_MACHINE);
    if (this.#hasLocks) checkers.push(this.locks);
    const { keyed, positions } = machines;
    this.#keyed =
      positions === null ? null : new KeyedChecker(this.sessions.sessions, keyed, positions, ghost, report, coverage);
    if (this.#keyed !== null) checkers.push(this.#keyed);
    ghost.setListeners(checkers, Checker.prototype);
    this.observers = [ghost, ...checkers];
    this.#checkers = checkers;
  }

  /** See `Checker.continueFrom`. */
  continueFrom(earlier: Checks, chosenTo: number): void {
    for (const [index, checker] of this.#checkers.entries()) checker.continueFrom(earlier.#checkers[index]!, chosenTo);
  }

  /** Called when a client received the revision of its write. */
  acknowledged(revision: number, what: string): void {
    this.sessions.checkAcknowledged(revision, what);
  }

  /** Called when a client received the reply to a command. */
  replied(who: string, machine: string, reply: Reply): void {
    if (this.#hasLocks && machineNameOf(machine) === LOCK_MACHINE && this.locks.isLaterGrant(reply)) return;
    this.sessions.checkReply(reply, `a call of ${machine} by ${who}`);
  }

  /** Called when a client received the answer to a query. */
  queryAnswered(who: string, machine: string, query: Uint8Array, reply: Reply): void {
    if (this.#hasStore && machine === KV_NAME) this.store.queryAnswered(who, query, reply);
    if (this.#hasLocks && machine === LOCK_MACHINE) this.locks.queryAnswered(who, query, reply);
    this.#keyed?.queryAnswered(who, machine, query, reply);
  }

  /** Called when a client has settled a request, that is, asked the log for its final outcome. */
  outcomeQueried({ session, number }: RequestId, settled: Settled, what: string): void {
    if (settled.outcome === "applied") this.sessions.checkReply(settled.reply, `${what}, settled`);
    else if (settled.outcome === "not-applied")
      this.sessions.checkNotApplied({ session, number }, `${what} was settled as not applied`);
  }

  /** Called when a client call failed. */
  failed(error: QuorateError, what: string): void {
    if (error.request === null) return;
    if (error.outcome === "not-applied")
      this.sessions.checkNotApplied(error.request, `${what} failed with ${error.code}`);
    else this.sessions.addUnknown(error.request);
  }
}
