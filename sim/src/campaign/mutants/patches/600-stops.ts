/** The last digit of a row is the number of the stop rule that its bugs break (docs/internals/protocol-stops.md). */
import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const CLOCK_STEP = "machine/src/step/clock-step.ts";
const STOP_TABLE = "machine/src/stops/stop-table.ts";
const DOUBTS = "log/src/replica/stops/doubts.ts";
const ORDERS = "log/src/replica/stops/stop-orders.ts";

export const stopBugs: readonly Mutant[] = [
  bug("601a", "stops", ["D5"], "A clock step takes a revision only if a timer of the application is due.", [
    CLOCK_STEP,
    "!machines.stops.hasFixedClockSteps && !isAnythingDue(step)",
    "!isAnythingDue(step)",
  ]),
  bug("601b", "stops", ["D5"], "A command that a machine turns away takes no revision.", [
    "machine/src/step/fixed-revisions.ts",
    "step.reservedTo = Math.max(step.reservedTo, position.revision + count);",
    "",
  ]),
  bug("602", "stops", ["D11", "D12"], "An audit leaves out the tally, so it cannot trace other results to a machine.", [
    "log/src/replica/audit/audit.ts",
    "this.#checksum ^ tally",
    "this.#checksum",
  ]),
  bug("603a", "stops", ["D14"], "A replica in doubt answers queries of the machine.", [
    STOP_TABLE,
    "if (!this.doubted.includes(machine)) return;",
    "if (stop === null) return;",
  ]),
  bug("603b", "stops", ["D14"], "A replica in doubt takes checkpoints.", [
    "log/src/replica/replica-parts.ts",
    "audits.isSuspect || doubts.isInDoubt",
    "audits.isSuspect",
  ]),
  bug("604a", "stops", ["D12"], "A replica that has answered callers takes the majority's snapshot in silence.", [
    DOUBTS,
    "mergeSuspects(this.objections, answered)",
    "mergeSuspects(this.objections, [])",
  ]),
  bug("604b", "stops", ["D11"], "A follower that has answered nobody stops the machine.", [
    DOUBTS,
    "mergeSuspects(this.objections, answered)",
    "mergeSuspects(this.objections, found)",
  ]),
  bug("605a", "stops", ["D13"], "A stopped machine takes commands.", [
    "machine/src/step/apply-command.ts",
    'if (account?.stop) return step.refused("MACHINE_STOPPED", describeStop(account.stop));',
    "",
  ]),
  bug("605b", "stops", ["D13"], "The timers of a stopped machine fire.", [
    CLOCK_STEP,
    "timer.dueMs === undefined || active.account?.stop",
    "timer.dueMs === undefined",
  ]),
  bug("605c", "stops", ["D13"], "A machine never learns of the sessions that have ended while it was stopped.", [
    CLOCK_STEP,
    "stop.missed.endedSessions.push(id);",
    "",
  ]),
  bug("606a", "stops", ["D15"], "The leader always names itself as the keeper.", [
    ORDERS,
    "doubts.findLastAnswerer(suspects.map(({ machine }) => machine))",
    "context.node",
  ]),
  bug("606b", "stops", ["D16"], "A dispute is settled as soon as the leader agrees with the keeper.", [
    "log/src/replica/audit/audits.ts",
    "if (!isConfirmed) return this.#contestOthers(audit);",
    "",
  ]),
  bug("607a", "stops", ["D17"], "A replica waits for a snapshot that no peer can send.", [
    "log/src/replica/repair/repair.ts",
    "if (mayGoOn && this.#waitsInVain(wait, nowMs)) this.#goOn(nowMs);",
    "",
  ]),
  bug("607b", "stops", ["D17"], "A silent keeper is never replaced.", [
    ORDERS,
    "(openBallot() === 0 || nowMs < this.#keeperHeardMs + KEEPER_SILENT_MS)",
    "(this.#keeperHeardMs = nowMs) >= 0",
  ]),
  bug("608a", "stops", ["D12", "D14"], "A refuted replica claims to be the keeper, and overwrites the log.", [
    DOUBTS,
    "if (this.isRefuted || !this.#parts.isCurrent()) return Claim.none;",
    "if (!this.#parts.isCurrent()) return Claim.none;",
  ]),
  bug("608b", "stops", ["D14"], "A refuted replica takes checkpoints.", [
    "log/src/replica/replica-parts.ts",
    "|| doubts.isInDoubt || replayCheck",
    "|| (doubts.isInDoubt && !doubts.isRefuted) || replayCheck",
  ]),
  bug("609", "stops", ["D16"], "A machine resumes while its replicas still differ.", [
    STOP_TABLE,
    "this.keeper !== null || account.stop?.isReleased !== true",
    "account.stop?.isReleased !== true",
  ]),
];
