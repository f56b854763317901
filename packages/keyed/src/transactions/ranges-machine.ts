import { type Check, checkNull, type RequestId, tupleCodec } from "@quorate/base";
import type { PositionRange } from "@quorate/ranges";
import {
  type ActiveMachines,
  type At,
  decodeCommand,
  type Image,
  type InnerCommand,
  type MachineCall,
  type MachineDefinition,
  machineNameOf,
  type Settlement,
  type Step,
  type SystemMachine,
} from "@quorate/machine";
import {
  ATTEMPTS_SINCE,
  hasParts,
  innerOfTransaction,
  RANGES_MACHINE,
  type RangesCommand,
  rangesCommandKinds,
  rangesCommands,
  type RangesResult,
  rangesResults,
} from "./commands.ts";
import { prefetchStep } from "./prefetch.ts";
import { type OwnedPositions, rangesAnswers, rangesQueries, type RangesQuery, type RangesReport } from "./queries.ts";
import { rangesImage, restoreRanges } from "./ranges-image.ts";
import { RangesState } from "./ranges-state.ts";
import { RangesStep } from "./ranges-steps.ts";
import { report } from "./reports.ts";

export { RANGES_MACHINE } from "./commands.ts";
export type { OwnedPositions } from "./queries.ts";

const FULL_DISK_KINDS: ReadonlySet<RangesCommand["kind"]> = new Set([
  "resolve",
  "inquire",
  "forget",
  "unclaim",
  "release",
  "release-slice",
  "pause",
  "resume",
]);

/** The message types of `rangesMachine`. */
export interface RangesShape {
  command: RangesCommand;
  result: RangesResult;
  query: RangesQuery;
  answer: OwnedPositions | RangesReport;
  watch: never;
  event: null;
}

const refuseAll: Check<never> = () => {
  throw new TypeError(`machine "${RANGES_MACHINE}" accepts no such message`);
};

/**
 * Defines the machine that stores which keys a group owns. The log then refuses requests for all
 * other keys. Otherwise, a client with an outdated map could create a second copy of a key in
 * another group.
 *
 * - 1: The positions never change.
 * - 2: Transactions and moves (docs/internals/protocol-transactions.md).
 *
 * @param owned - the positions of a new log. An existing log ignores this argument.
 */
export function rangesMachine(owned: readonly PositionRange[]): MachineDefinition<RangesShape> {
  const initial = owned.map(({ from, end }) => [from, end] as const);
  return {
    name: RANGES_MACHINE,
    version: ATTEMPTS_SINCE,
    versionMin: 1,
    versionFor: (command) => rangesCommandKinds.versionOf(command, "ranges"),
    logVersionFor: (command) => rangesCommandKinds.versionOf(command, "log"),
    codecs: {
      command: rangesCommands,
      result: rangesResults,
      query: rangesQueries,
      answer: rangesAnswers,
      watch: tupleCodec(refuseAll),
      event: tupleCodec(checkNull),
    },
    create: () => new RangesMachine(new RangesState(initial), ATTEMPTS_SINCE),
    restore: (_context, version) => restoreRanges(version, (state) => new RangesMachine(state, version)),
    // `create` and `restore` return no other machine.
    positionOwner: (machine: RangesMachine) => machine,
  };
}

/**
 * Notes whether a transaction with a machine of the application has got through this group (stop rule 2). Aborts add
 * nothing, because a replica that resumes a batch after a skipped part does not come here.
 */
function tallyVerdict(step: Step, command: RangesCommand, { error, revision }: Settlement): void {
  if (error !== "") return;
  const { machines } = step;
  if (innerOfTransaction(command).some(({ address }) => machines.find(machineNameOf(address))?.account))
    step.addOutput(machines.stops.verdicts, String(revision));
}

/** Its commands call other machines, so `route` applies all of them. */
class RangesMachine implements SystemMachine<RangesShape> {
  readonly #state: RangesState;
  #machines: ActiveMachines | null = null;
  readonly #owned: OwnedPositions;
  #version: number;
  /** The command that runs now, or whose call has failed and waits to be skipped. */
  #running: RangesStep | null = null;

  constructor(state: RangesState, version: number) {
    this.#state = state;
    this.#owned = state.ownership.initial;
    this.#version = version;
  }

  joinLog(machines: ActiveMachines): void {
    this.#machines = machines;
    // As in `upgrade`, for a log that began without this machine. During a restore, the revision is 0.
    this.#state.readsFrom = Math.max(this.#state.readsFrom, machines.position.revision);
    machines.ranges = this.#state;
  }

  readonly inner: typeof innerOfTransaction = innerOfTransaction;

  route(command: RangesCommand, request: RequestId, step: Step): Settlement {
    if (step.settings.isSkipped?.(request) === true) return step.settleSkipped(step.calls.current, request);
    this.#running = new RangesStep(step, this.#state, request);
    const settlement = this.#running.apply(command);
    if (step.machines.stops.isInForce) tallyVerdict(step, command, settlement);
    this.#running = null;
    if (this.#state.hasUnfinished) step.settings.onUnfinished();
    return settlement;
  }

  settleSkipped(call: MachineCall): Settlement | null {
    const settlement = this.#running?.settleSkipped(call) ?? null;
    this.#running = null;
    return settlement;
  }

  prefetch(command: RangesCommand): void {
    prefetchStep(this.#machines!, this.#state, command);
  }

  ownsPosition(position: number): boolean {
    return this.#owned.some(([from, end]) => from <= position && position < end);
  }

  apply(command: RangesCommand): RangesResult {
    return refuseAll(command);
  }

  /** Whatever finishes an attempt must get through, or its keys would stay reserved. */
  needsMemory(command: RangesCommand, at: At): boolean {
    if (command.kind === "upload" || command.kind === "import") return true;
    if (!hasParts(command) || (command.kind === "decide" && command.abort !== null)) return false;
    return this.inner(command).some((part) => this.#tryPart("needsMemory", part, at));
  }

  /** The steps of a transaction that only frees space, those that finish any attempt, and those of a backup. */
  freesSpace(command: RangesCommand, at: At): boolean {
    if (!hasParts(command)) return FULL_DISK_KINDS.has(command.kind);
    return this.#allowsParts(command, (part) => this.#tryPart("freesSpace", part, at));
  }

  /** The steps of a transaction that adds only records of coordination, such as an idempotent delete. */
  coordinates(command: RangesCommand, at: At): boolean {
    const isAllowed = (part: InnerCommand): boolean =>
      this.#tryPart("coordinates", part, at) || this.#tryPart("freesSpace", part, at);
    return hasParts(command) && this.#allowsParts(command, isAllowed);
  }

  #allowsParts(command: RangesCommand, isAllowed: (part: InnerCommand) => boolean): boolean {
    // An abort carries its parts. If it is refused, the driver frees the participants all the same.
    if (command.kind === "decide" && command.abort?.cause === "DISK_FULL") return false;
    return this.inner(command).every(isAllowed);
  }

  dueMs(): number {
    return this.#state.dueMs();
  }

  advance({ logTimeMs }: At): void {
    this.#state.expire(logTimeMs);
  }

  entriesLost({ revision }: At, lastRevision: number): void {
    if (this.#version < ATTEMPTS_SINCE) return;
    this.#state.close({ at: revision, lastRevision, mayLackEntries: true, mayLackReceipts: false });
  }

  upgrade({ version, revision }: At): void {
    this.#version = version;
    // Until this batch, a change left no revision in its room.
    this.#state.readsFrom = revision;
  }

  query(query: RangesQuery, at: At): OwnedPositions | RangesReport {
    return query === null ? this.#owned : report(this.#state, this.#machines!, query, at);
  }

  image(): Image {
    return rangesImage(this.#state, this.#version, this.#machines?.position.revision ?? 0);
  }

  #tryPart(question: "needsMemory" | "freesSpace" | "coordinates", part: InnerCommand, at: At): boolean {
    const ifUnknown = question === "needsMemory";
    const machines = this.#machines!;
    const active = machines.find(machineNameOf(part.address));
    if (active === undefined || active.shardable === null) return false;
    if (active.account?.stop) return ifUnknown;
    try {
      const decoded = decodeCommand(active, part.command, machines);
      if ("reason" in decoded) return false;
      return active.machine[question]?.(decoded.command, { ...at, session: 0, version: active.version }) ?? ifUnknown;
    } catch {
      // After the earlier parts, this one may succeed and grow.
      return ifUnknown;
    }
  }
}
