import {
  type Code,
  encodeWithin,
  ignoreRejection,
  isResourceFailure,
  namedLimits,
  reasonOf,
  type RequestId,
} from "@quorate/base";
import { rulesOf } from "../contract/log-rules.ts";
import { ActiveMachines, type ActiveMachine } from "../system/active-machines.ts";
import { answerQuery, openWatch } from "./answers.ts";
import { type Activation, type BatchCommand, decodeBatch } from "../contract/batch.ts";
import { decodeCommand, type DecodedCommand, keyOf, keyOfEncoded, openingTtlMs } from "../system/command-decoding.ts";
import { type ComposeOptions, type ComposeSettings, composeSettings, type OnMachineFault } from "./compose-options.ts";
import { compositeImage, compositeRestore, createFaultReportingImage, type LogPosition } from "./composite-image.ts";
import type { Composite, FrozenMachine, MachineHistory, Settlement, SupportedMachine } from "../contract/composite.ts";
import { DATE_MACHINE } from "../system/date/date-machine.ts";
import { checkDefinitions } from "./definitions.ts";
import { digestReply, digestStep } from "../contract/digest.ts";
import { EFFECTS_MACHINE, type EffectsCommand } from "../system/effects/messages.ts";
import { OldLog } from "./legacy/log.ts";
import { ComposedRows } from "./log-rows.ts";
import type { LogRows } from "../rows/row-machine.ts";
import { type RowFiles, ROWS_MISSING } from "../rows/stored-rows.ts";
import { nextLogTimeMs } from "../contract/log-time.ts";
import {
  type BatchPlace,
  CallFailure,
  type MachineCall,
  MachineCalls,
  skippedCall,
} from "../contract/machine-calls.ts";
import { KEY_RESERVED, RESERVED_WORDS } from "../system/transactions/aborts.ts";
import { RANGES_MACHINE, type RangesCommand } from "../system/transactions/commands.ts";
import type { RangesState } from "../system/transactions/ranges-state.ts";
import { RangesStep } from "../system/transactions/ranges-steps.ts";
import type { StepHost } from "../system/transactions/staging.ts";
import { findRefusal, findUnreadiness, STALE } from "../contract/refuse.ts";
import { listSessions } from "../session/query.ts";
import { applySessionCommand } from "../session/apply-command.ts";
import { SESSION_MACHINE, sessionCommands, sessionResults } from "../session/command.ts";
import { decodeRequest } from "../contract/refusals.ts";
import { sessionLimits } from "../session/limits.ts";
import { type Session, SessionTable } from "../session/table.ts";
import type { At, Image, MachineDefinition, Restore, Shape, StateMachine, Watcher } from "../contract/state-machine.ts";
import { readTimelineStart, TIMELINE_ACTIVATION } from "./timeline.ts";
import { machineNameOf, machineVersionOf } from "../contract/versions.ts";

const EMPTY: Uint8Array = new Uint8Array(0);
const NOWHERE: BatchPlace = { slot: 0, skipped: [] };
const SKIPPED = "the command was skipped";

/** A machine made by `fromReducer`. */
interface RestartableTimer {
  /** Computes the due time again, if the timer is off. */
  restartTimer(version: number): void;
}
const utf8Encoder = new TextEncoder();

/** A machine to which its leader sends commands without a session. Each must be safe to apply twice. */
export interface LeaderCommands {
  needsNoSession?(command: Shape["command"]): boolean;
}

/** A machine with a command that lets the log skip revisions. */
export interface SkippingCommands {
  /** The command takes at least this revision. */
  revisionMinOf?(command: Shape["command"]): number;
}

type OnReply = (request: RequestId, settlement: Settlement) => void;

/**
 * Combines the machines of one log with its sessions and its log time. A replica applies the
 * batches of the log to the result.
 *
 * Each step takes the next revision. These are steps:
 *
 * - a command that a machine applied, even if the machine threw
 * - a session command
 * - the forced end of a session with too many unreleased results
 * - the upgrade of a machine to its next version
 * - a clock step, in which sessions and data expire
 * - the expiry of data that a command concerns, if the clock step has left it (`advanceFor`)
 *
 * A refused command and a repeated result take no revision.
 *
 * @param definitions - the machines that this program supports. The log decides which of them it
 * has, and at which version. Before its first batch, a log has no machines.
 * @throws QuorateError `BAD_OPTION` for a name that is reserved, empty, too long or used twice, for
 * invalid versions or limits, for two machines that keep locks, and for a machine that cannot
 * create or encode its initial state.
 */
export function compose(definitions: readonly MachineDefinition<Shape>[], options: ComposeOptions = {}): Composite {
  checkDefinitions(definitions);
  const machines = new ActiveMachines(
    definitions,
    new SessionTable(sessionLimits(options.limits ?? {})),
    options.group,
  );
  machines.checkInitialStates();
  const position: LogPosition = { revision: 0, logTimeMs: 0, digest: 0 };
  return new ComposedMachine(definitions, composeSettings(options), machines, position);
}

/** Returns the inside of what `compose` has made, for the leader of deployed rooms, and for the simulator's comparisons. */
export function machinesOf(composite: Composite): ActiveMachines {
  return (composite as ComposedMachine).activeMachines;
}

class ComposedMachine implements Composite {
  revision: number;
  logTimeMs: number;
  digest: number;
  auditedChanges = 0;
  readonly limits: Readonly<Record<string, number>>;
  readonly #definitions: readonly MachineDefinition<Shape>[];
  readonly #settings: ComposeSettings;
  readonly #table: SessionTable;
  readonly #activeMachines: ActiveMachines;
  readonly #calls: MachineCalls;
  readonly #rows: ComposedRows;
  /** Has the state until the first activations, if the first release began the log. */
  #oldLog: OldLog | null = null;
  /** The command of `RANGES_MACHINE` that runs now, or has failed. */
  #rangesStep: RangesStep | null = null;
  #stepHost: StepHost | null = null;
  /** The `At` that is passed to the machines. One object is reused, to save allocations. */
  readonly #at = { revision: 0, logTimeMs: 0, session: 0, version: 0 };

  constructor(
    definitions: readonly MachineDefinition<Shape>[],
    settings: ComposeSettings,
    machines: ActiveMachines,
    position: LogPosition,
  ) {
    this.#definitions = definitions;
    this.#settings = settings;
    this.#calls = new MachineCalls(settings.group, settings.tracer);
    this.#table = machines.table;
    this.limits = namedLimits([{ name: SESSION_MACHINE, limits: machines.table.limits }, ...definitions]);
    this.#activeMachines = machines;
    const imageWithoutRows = (): Image => compositeImage(this, machines, this.#noteImageFault);
    this.#rows = new ComposedRows(machines, this.#calls, imageWithoutRows, this.#noteImageFault);
    this.revision = position.revision;
    this.logTimeMs = position.logTimeMs;
    this.digest = position.digest;
    machines.position = this;
    machines.restoredRevision = position.revision;
    machines.ranges?.noteRestored(position.revision);
    if (machines.ranges !== null) this.#noteUnfinished(machines.ranges);
    if (machines.all.some(({ definition }) => settings.auditedOften.has(definition.name))) this.auditedChanges = 1;
  }

  get activeMachines(): ActiveMachines {
    return this.#activeMachines;
  }

  get versions(): ReadonlyMap<string, number> {
    return this.#activeMachines.versions;
  }

  get machines(): readonly SupportedMachine[] {
    return this.#activeMachines.supported;
  }

  get timeline(): number {
    return this.#activeMachines.timeline;
  }

  get onlyIfPresent(): readonly string[] {
    return this.#settings.onlyIfPresent;
  }

  get rows(): LogRows | null {
    return this.#activeMachines.rowTables.length === 0 ? null : this.#rows;
  }

  step(batch: Uint8Array, reply: OnReply, place: BatchPlace = NOWHERE): void {
    const { logTimeMs, commands, activations } = decodeBatch(batch);
    this.logTimeMs = nextLogTimeMs(this.logTimeMs, logTimeMs);
    if (activations.length === 0 && this.versions.size === 0) {
      this.#oldLog ??= this.#createOldLog(this.#table);
      return this.#oldLog.step(this, commands, reply);
    }
    const remaining = this.#oldLog?.handOver(this, this.#activeMachines, activations) ?? activations;
    this.#oldLog = null;
    this.#calls.beginBatch(place);
    const { replay } = this.#activeMachines;
    replay.isInherited = place.isInherited === true;
    try {
      for (const activation of remaining) this.#activate(activation);
      if (this.#activeMachines.hasLostAll) this.#notifyOfLoss(0, true);
      this.#clockStep();
      this.#calls.requireRows();
      const failure = this.#calls.takePostponed();
      if (failure !== null) throw this.#resumable(failure, () => this.#applyCommands(commands, reply));
      this.#applyCommands(commands, reply);
      for (const { machine } of this.#activeMachines.all) machine.forgetUndo?.();
    } catch (thrown) {
      this.#calls.requireRows();
      throw this.#calls.takePostponed() ?? thrown;
    } finally {
      replay.isInherited = false;
      this.#calls.end();
    }
    if (replay.refusal !== null) throw replay.refusal;
  }

  query(machine: string, query: Uint8Array, waitsUpTo: number = 0): Uint8Array {
    if (machine === SESSION_MACHINE) return decodeRequest(machine, () => listSessions(this.#table, query));
    const active = this.#activeMachines.get(machine);
    const { ranges } = this.#activeMachines;
    if (ranges !== null) ranges.readWaitsUpTo = waitsUpTo;
    try {
      return answerQuery(this.#activeMachines, active, query, this.#currentAt(0, active), this.#noteFault, this.#calls);
    } finally {
      this.#calls.end();
    }
  }

  watch(machine: string, request: Uint8Array, wake: () => void): Watcher<Uint8Array> {
    return openWatch(this.#activeMachines, this.#activeMachines.get(machine), request, wake, this.#noteFault);
  }

  describeFormats(): string {
    const oldest = this.#activeMachines.all.map(({ machine, version }) => machine.oldestVersion?.() ?? version);
    return JSON.stringify([[...this.versions], oldest]);
  }

  needsMemory(request: RequestId, machine: string, command: Uint8Array): boolean {
    const active = this.#activeMachines.find(machineNameOf(machine));
    if (active === undefined || active.definition.ignoresFullMemory === true) return false;
    try {
      const decoded = decodeCommand(active, command, this.#activeMachines.logVersion);
      if ("reason" in decoded) return false;
      const at = { ...this.#currentAt(request.session, active), revision: this.revision + 1 };
      return active.machine.needsMemory?.(decoded.command, at) ?? true;
    } catch (error) {
      // A command that throws changes nothing, and its caller gets the error from the log.
      return isResourceFailure(error);
    }
  }

  freesSpace(request: RequestId, machine: string, command: Uint8Array): boolean {
    const active = this.#activeMachines.find(machineNameOf(machine));
    try {
      // Idle clients would use up the rest of the log with their renewals.
      if (active === undefined) return machine === SESSION_MACHINE && sessionCommands.decode(command).kind !== "renew";
      const decoded = decodeCommand(active, command, this.#activeMachines.logVersion);
      const at = { ...this.#currentAt(request.session, active), revision: this.revision + 1 };
      return !("reason" in decoded) && active.machine.freesSpace?.(decoded.command, at) === true;
    } catch {
      // A command that throws changes nothing.
      return false;
    }
  }

  listHistories(): readonly MachineHistory[] {
    return this.#activeMachines.all.flatMap(({ definition: { name, codecs }, machine }) => {
      try {
        const history = ignoreRejection(machine.history?.());
        if (history === undefined) return [];
        return {
          machine: name,
          bytes: history.bytes,
          planShortening: (bytesMax) => codecs.command.encode(history.planShortening(bytesMax)),
        };
      } catch (error) {
        this.#noteFault(name, "history", error);
        return [];
      }
    });
  }

  dueMs(): number {
    let dueMs = this.#table.dueMs();
    for (const { definition, machine } of this.#activeMachines.all) {
      try {
        dueMs = Math.min(dueMs, ignoreRejection(machine.dueMs?.() ?? Infinity));
      } catch (error) {
        // Outside of a step, even a lack of stack changes nothing. The host reports a damaged block.
        if (error !== ROWS_MISSING) this.#noteFault(definition.name, "dueMs", error);
      }
    }
    return dueMs;
  }

  activation(machine: string, version: number, logVersion?: number): Activation {
    const image = this.versions.has(machine)
      ? (this.#activeMachines.find(machine)?.machine.upgradeInput?.(version) ?? EMPTY)
      : this.#activeMachines.initialImage(machine, logVersion);
    return { machine, version, image };
  }

  image(): Image {
    return compositeImage(this, this.#oldLog ?? this.#activeMachines, this.#noteImageFault, this.#rows.tables);
  }

  freezeMachines(all: boolean): readonly FrozenMachine[] {
    if (this.#oldLog !== null) return [];
    const machines = this.#activeMachines.all
      .filter(({ definition }) => all || this.#settings.auditedOften.has(definition.name))
      .map((active) => ({
        name: active.definition.name,
        image: createFaultReportingImage(active, this.#noteImageFault),
        parts: this.#rows.isWhole ? (active.machine.parts?.() ?? null) : null,
        sums: this.#rows.freezeSums(active),
      }));
    if (!all) return machines;
    const { versions, timeline, locksFromMs } = this.#activeMachines;
    const sessions = { table: this.#table, versions, all: [], timeline, locksFromMs };
    const image = compositeImage(this, sessions, this.#noteImageFault);
    return [...machines, { name: SESSION_MACHINE, image, parts: null }];
  }

  findTargets(batch: Uint8Array): ReturnType<Required<Composite>["findTargets"]> {
    return decodeBatch(batch).commands.map(({ machine: address, command }) => {
      const machine = machineNameOf(address);
      const active = this.#activeMachines.find(machine);
      return { machine, key: active === undefined ? "" : keyOfEncoded(active, command) };
    });
  }

  restore(): Restore<Composite> {
    return this.restoreOver(null);
  }

  restoreOver(files: RowFiles | null): Restore<Composite> {
    const definitions = this.#definitions;
    const settings = this.#settings;
    const machines = new ActiveMachines(definitions, new SessionTable(this.#table.limits), settings.group);
    const oldLog = this.#createOldLog(machines.table);
    return compositeRestore(machines, oldLog, (position, tableCount) => {
      const restored = new ComposedMachine(definitions, settings, machines, position);
      if (oldLog.all.length > 0) restored.#oldLog = oldLog;
      restored.#rows.endRestore(files, tableCount);
      return restored;
    });
  }

  #createOldLog(table: SessionTable): OldLog {
    const { onlyIfPresent, onFault } = this.#settings;
    const definitions = this.#definitions.filter(
      ({ name }) => !name.startsWith("quorate.") && !onlyIfPresent.includes(name),
    );
    return new OldLog(table, { definitions, onFault });
  }

  #applyCommands(commands: readonly BatchCommand[], reply: OnReply): void {
    for (let index = 0; index < commands.length; index++) {
      const command = commands[index]!;
      let settlement: Settlement;
      try {
        settlement = command.request.session === 0 ? this.#openSession(command) : this.#applyOnce(command);
      } catch (thrown) {
        if (thrown instanceof CallFailure && this.#hasChangedNothing(thrown.call))
          thrown.resume = (skipped) =>
            this.#resume(skipped, () =>
              this.#reply(this.#skipCommand(thrown.call, command.request), commands.slice(index), reply),
            );
        throw thrown;
      }
      this.#calls.requireRows();
      const failure = this.#calls.takePostponed();
      if (failure !== null) throw this.#resumable(failure, () => this.#reply(settlement, commands.slice(index), reply));
      this.digest = digestReply(this.digest, command.request, settlement);
      reply(command.request, settlement);
    }
  }

  /** A reducer cannot change its state in place. Other machines may stop halfway through a change. */
  #hasChangedNothing({ machine, during }: MachineCall): boolean {
    return (
      during === "checkCommand" || (during === "apply" && "reducer" in this.#activeMachines.get(machine).definition)
    );
  }

  #skipCommand(call: MachineCall, request: RequestId): Settlement {
    const settlement = this.#rangesStep?.settleSkipped(call) ?? this.#settleSkipped(call, request);
    this.#rangesStep = null;
    if (request.session !== 0)
      this.#table.storeSettlement(this.#table.getForUpdate(request.session)!, request.number, settlement);
    return settlement;
  }

  /** Replies to the first of `commands`, and applies the others. */
  #reply(settlement: Settlement, commands: readonly BatchCommand[], reply: OnReply): void {
    const { request } = commands[0]!;
    this.digest = digestReply(this.digest, request, settlement);
    reply(request, settlement);
    this.#applyCommands(commands.slice(1), reply);
  }

  /** A postponed failure leaves the state as a skip would, so only `applyRest` remains to be done. */
  #resumable(failure: CallFailure, applyRest: () => void): CallFailure {
    failure.resume = (skipped) => {
      const { machine, during } = failure.call;
      this.#noteFault(machine, during, skippedCall());
      this.#resume(skipped, applyRest);
    };
    return failure;
  }

  #resume(skipped: readonly number[], applyRest: () => void): void {
    this.#calls.skipped = skipped;
    try {
      applyRest();
    } catch (thrown) {
      this.#calls.requireRows();
      throw this.#calls.takePostponed() ?? thrown;
    } finally {
      this.#calls.end();
    }
  }

  /**
   * Brings a version of a machine into force. Ignores a version that is not newer, since two
   * leaders may activate the same version.
   */
  #activate({ machine, version, image }: Activation): void {
    if (machine === TIMELINE_ACTIVATION) return this.#beginTimeline({ machine, version, image });
    const versionInForce = this.versions.get(machine);
    if (versionInForce === undefined) {
      const restore = this.#activeMachines.restore(machine, version);
      // Copy the image, which is a part of the batch. A machine that keeps these bytes would
      // otherwise retain the whole batch in memory.
      restore?.push(image.slice());
      return restore?.end();
    }
    const hasInput = image.length > 0 && this.#activeMachines.rules.upgradesGetInput;
    for (let next = versionInForce + 1; next <= version; next++) {
      // If the upgrade is skipped, the older version stays in force.
      if (!this.#begin(machine, "upgrade")) return this.#noteFault(machine, "upgrade", skippedCall());
      this.#upgrade(machine, next, hasInput && next === version ? image.slice() : undefined);
    }
    if (machine === SESSION_MACHINE && rulesOf(versionInForce).refusesChangedJobs && version > versionInForce)
      this.#restartTimers();
  }

  /** The strict rule for jobs may have stopped timers. Those of keyed machines are too many for one step, and are left to the leader. */
  #restartTimers(): void {
    this.#activeMachines.hasLeftStrictJobs = true;
    for (const active of this.#activeMachines.all) {
      const machine: StateMachine<Shape> & Partial<RestartableTimer> = active.machine;
      if (machine.restartTimer === undefined) continue;
      this.#runCatching(active, "advance", () => machine.restartTimer!(active.version));
    }
  }

  /** The first step after a failover (standby rule 10). */
  #beginTimeline(activation: Activation): void {
    const machines = this.#activeMachines;
    if (activation.version <= machines.timeline) return;
    const survivingRevision = this.revision;
    const { revision, isLossy, lockPauseMs, lacksStandby } = readTimelineStart(activation, survivingRevision);
    machines.timeline = activation.version;
    this.revision = revision;
    this.digest = digestStep(this.digest, revision);
    if (!isLossy) return;
    // Without its latest results, a session would let a repeated request be applied twice.
    const sessions = [...this.#table.living()];
    const pauseMs = lockPauseMs ?? sessions.reduce((longest, { ttlMs }) => Math.max(longest, ttlMs), 0);
    if (pauseMs > 0) machines.locksFromMs = Math.max(machines.locksFromMs, this.logTimeMs + pauseMs);
    for (const { id } of sessions) this.#table.end(id);
    this.#notifyOfEndedSessions(sessions.map(({ id }) => id));
    this.#notifyOfLoss(survivingRevision, lacksStandby === true);
  }

  /** A log without machines tells those that it starts with. They would take their first state for the newest. */
  #notifyOfLoss(survivingRevision: number, lacksStandby: boolean): void {
    const machines = this.#activeMachines;
    machines.hasLostAll = machines.all.length === 0;
    for (const active of machines.all) {
      if (active.machine.entriesLost === undefined) continue;
      this.#runCatching(active, "advance", () =>
        active.machine.entriesLost!(this.#currentAt(0, active), survivingRevision),
      );
    }
    if (lacksStandby) machines.ranges?.noteMissingReceipts();
  }

  #upgrade(name: string, version: number, input: Uint8Array | undefined): void {
    const active = this.#activeMachines.upgradeTo(name, version);
    this.revision++;
    try {
      ignoreRejection(active?.machine.upgrade?.(this.#currentAt(0, active), input));
    } catch (cause) {
      throw new CallFailure(this.#calls.current, cause, ` at version ${version}`);
    }
    this.digest = digestStep(this.digest, this.revision);
  }

  /**
   * If anything is due, runs a clock step, in which sessions and data expire. Sessions expire
   * first. Otherwise, a machine could, for instance, grant a lock to a session that ends in the
   * same step.
   */
  #clockStep(): void {
    if (this.#table.dueMs() > this.logTimeMs && !this.#activeMachines.all.some(this.#isDue)) return;
    this.revision++;
    this.#notifyOfEndedSessions(this.#table.expire(this.logTimeMs));
    for (const active of this.#activeMachines.all) {
      if (!this.#isDue(active)) continue;
      this.#runCatching(active, "advance", () =>
        active.machine.advance?.(this.#currentAt(0, active), this.#calls.enterKey, this.#calls.postponeFailure),
      );
    }
    if (this.#activeMachines.locksFromMs <= this.logTimeMs) this.#activeMachines.locksFromMs = 0;
    this.digest = digestStep(this.digest, this.revision);
  }

  /**
   * If something that concerns `command` is still due after the clock step of the batch, lets it
   * expire in a step of its own.
   */
  #advanceFor(active: ActiveMachine, command: unknown): void {
    if (active.machine.advanceFor === undefined || !this.#isDue(active)) return;
    if (!this.#activeMachines.rules.advancesForCommands) return;
    if (!this.#readsAsDue(active, () => active.machine.dueMsFor?.(command) ?? Infinity)) return;
    this.revision++;
    this.#runCatching(active, "advance", () =>
      active.machine.advanceFor?.(command, this.#currentAt(0, active), this.#calls.enterKey),
    );
    this.digest = digestStep(this.digest, this.revision);
  }

  readonly #isDue = (active: ActiveMachine): boolean =>
    active.machine.dueMs !== undefined && this.#readsAsDue(active, () => active.machine.dueMs!());

  /** Whether the log time that `readDueMs` returns has come. False if it throws. */
  #readsAsDue({ definition }: ActiveMachine, readDueMs: () => number): boolean {
    try {
      if (!this.#calls.begin(definition.name, "dueMs", "", null)) throw skippedCall();
      return ignoreRejection(readDueMs()) <= this.logTimeMs;
    } catch (error) {
      this.#calls.refuseResourceFailure(error);
      this.#noteFault(definition.name, "dueMs", error);
      return false;
    }
  }

  /**
   * Opens a session. If an earlier copy of the request opened a session that is still alive,
   * returns the same result again and opens no second session.
   */
  #openSession({ request, machine, command }: BatchCommand): Settlement {
    if (machine === DATE_MACHINE && this.#activeMachines.date !== null) return this.#setDate(request, command);
    const active = this.#activeMachines.find(machine);
    if (active !== undefined && "needsNoSession" in active.definition && this.#activeMachines.rules.leaderRunsCode)
      return this.#checkAndApply(active, request, command);
    if (!this.versions.has(SESSION_MACHINE)) return this.#refusedSettlement("UNKNOWN_MACHINE", "the log has not begun");
    const requestedTtlMs = machine === SESSION_MACHINE ? openingTtlMs(command) : -1;
    if (requestedTtlMs < 0 || request.number < 1) return this.#refusedSettlement("BAD_COMMAND");
    const table = this.#table;
    let session = table.findByNonce(request.number);
    if (session === undefined) {
      if (table.count >= table.limits.sessionsMax)
        return this.#refusedSettlement("OVERLOADED", "the log has as many sessions as it may");
      const ttlMs = Math.min(table.limits.ttlMsMax, Math.max(table.limits.ttlMsMin, requestedTtlMs));
      this.revision++;
      session = table.open(this.revision, request.number, ttlMs, this.logTimeMs);
    }
    return {
      error: "",
      bytes: sessionResults.encodeOpened({ session: session.id, ttlMs: session.ttlMs }),
      revision: session.id,
      logTimeMs: session.openedMs,
    };
  }

  /** The leader sends this command without a session. The commands after it must find overdue timers fired. */
  #setDate(request: RequestId, command: Uint8Array): Settlement {
    const settlement = this.#checkAndApply(this.#activeMachines.get(DATE_MACHINE), request, command);
    this.#clockStep();
    return settlement;
  }

  /**
   * Applies a request of a session once. A repeated request gets the first result, until the client
   * releases that result (rule 23 in docs/internals/protocol-paxos.md).
   */
  #applyOnce(command: BatchCommand): Settlement {
    const { request, releasedTo, machine } = command;
    const table = this.#table;
    const session = table.getForUpdate(request.session);
    if (session === undefined) return this.#refusedSettlement("SESSION_ENDED");
    table.release(session, releasedTo);
    const firstSettlement = session.requests.find(request.number);
    if (firstSettlement !== undefined) return firstSettlement;
    if (request.number <= session.requests.releasedTo) return this.#refusedSettlement("RELEASED");
    if (session.requests.count >= table.limits.settlementsMax) {
      this.revision++;
      this.#endSession(session);
      return this.#refusedSettlement("SESSION_ENDED", "the session ended because it left too many results unreleased");
    }
    const settlement =
      machine === SESSION_MACHINE ? this.#applyToSession(session, command) : this.#applyToMachine(session, command);
    // The command may have ended its session, and an ended session keeps no results.
    if (table.isAlive(session.id) && settlement.error !== "TOO_STALE")
      table.storeSettlement(session, request.number, settlement);
    return settlement;
  }

  #applyToMachine(session: Session, { request, machine, command }: BatchCommand): Settlement {
    // Most commands need only version 1. For these, `machine` is only the name, so first look it up
    // unchanged.
    const active = this.#activeMachines.find(machine) ?? this.#activeMachines.find(machineNameOf(machine));
    if (active === undefined) return this.#refusedSettlement("UNKNOWN_MACHINE");
    if (machineVersionOf(machine) > active.version) return this.#refuseVersion(active, machine);
    if (this.#table.isOverloaded(session, this.#activeMachines.rules.admitsOldestRequest ? request.number : 0)) {
      const endedSessions = this.#table.endLargest();
      if (endedSessions.length > 0) this.revision++;
      this.#notifyOfEndedSessions(endedSessions);
      return this.#refusedSettlement("OVERLOADED", "the session has too many unreleased results");
    }
    return this.#checkAndApply(active, request, command);
  }

  #refuseVersion({ definition, version }: ActiveMachine, address: string): Settlement {
    const words = `the command needs version ${machineVersionOf(address)} of machine "${definition.name}", and version ${version} is in force`;
    return this.#refusedSettlement("NOT_ACTIVE", words);
  }

  #checkAndApply(
    active: ActiveMachine,
    request: RequestId,
    command: Uint8Array,
    session: number = request.session,
  ): Settlement {
    const { name } = active.definition;
    const calls = this.#calls;
    if (!calls.begin(name, "checkCommand", "", request))
      return this.#settleSkipped({ ...calls.current, key: keyOfEncoded(active, command) }, request);
    let decoded: ReturnType<typeof decodeCommand>;
    try {
      decoded = decodeCommand(active, command, this.#activeMachines.logVersion);
    } catch (cause) {
      throw new CallFailure({ ...calls.current, key: keyOfEncoded(active, command) }, cause);
    }
    if ("reason" in decoded)
      return { ...this.#refusedSettlement("BAD_COMMAND", "the machine does not understand the command"), ...decoded };
    if (request.session === 0 && (active.definition as LeaderCommands).needsNoSession?.(decoded.command) === false)
      return this.#refusedSettlement("BAD_COMMAND");
    const { ranges, outbox } = this.#activeMachines;
    if (outbox !== null && name === EFFECTS_MACHINE) {
      const delivery = decoded.command as EffectsCommand;
      if (outbox.isDue(delivery, this.logTimeMs))
        return outbox.deliver(delivery, (...effect) => this.#applyEffect(request, ...effect));
    }
    if (ranges !== null && name === RANGES_MACHINE)
      return this.#applyToRanges(ranges, request, decoded.command as RangesCommand);
    const refusal = this.#findKeyRefusal(active, decoded, request);
    if (refusal !== null) return refusal;
    this.#advanceFor(active, decoded.command);
    this.revision++;
    const revisionMin = (active.definition as SkippingCommands).revisionMinOf?.(decoded.command) ?? 0;
    if (revisionMin > this.revision) this.revision = revisionMin;
    if (!this.#begin(name, "apply", keyOf(active, decoded.command), request))
      return this.#settleSkipped(calls.current, request);
    if (this.#settings.isSkipped(request)) {
      outbox?.noteSkipped(this.logTimeMs);
      return this.#settleFault(calls.current, request, null, SKIPPED);
    }
    let result: unknown;
    try {
      result = ignoreRejection(active.machine.apply(decoded.command, this.#currentAt(session, active)));
    } catch (error) {
      if (error === STALE) return this.#refusedSettlement("TOO_STALE");
      if (error === KEY_RESERVED) return this.#refusedSettlement("OVERLOADED", RESERVED_WORDS);
      if (this.#activeMachines.rules.machinesMayRefuse) {
        const [reason, lack] = [findRefusal(error), findUnreadiness(error)];
        if (reason !== null) return this.#refusedSettlement("REFUSED", reason);
        if (lack !== null) return this.#refusedSettlement("NOT_ACTIVE", lack);
      }
      return this.#settleFault(calls.current, request, error, "the machine failed at the command");
    }
    return this.#settleResult(active, request, result);
  }

  #applyEffect(request: RequestId, address: string, command: Uint8Array, isKeyed: boolean): Settlement {
    const active = this.#activeMachines.find(machineNameOf(address));
    if (active === undefined || (isKeyed && active.definition.positions === undefined))
      return this.#refusedSettlement("UNKNOWN_MACHINE", `there is no keyed machine "${machineNameOf(address)}"`);
    if (machineVersionOf(address) > active.version) return this.#refuseVersion(active, address);
    return this.#checkAndApply(active, request, command, 0);
  }

  /** Refuses a command for keys that another group owns, or that are reserved. */
  #findKeyRefusal(
    { definition }: ActiveMachine,
    { command, position }: DecodedCommand,
    request: RequestId,
  ): Settlement | null {
    const { ranges } = this.#activeMachines;
    const { name, sharding } = definition;
    if (ranges === null || sharding === undefined || (position !== null && ranges.isPlain))
      return this.#activeMachines.owns(position) ? null : this.#refusedSettlement("WRONG_GROUP");
    const verdict = ranges.admit(name, sharding.spansOfCommand(command), request.session, this.logTimeMs);
    if (verdict === "admitted") return null;
    return verdict === "moved"
      ? this.#refusedSettlement("WRONG_GROUP")
      : this.#refusedSettlement("OVERLOADED", RESERVED_WORDS);
  }

  #applyToRanges(ranges: RangesState, request: RequestId, command: RangesCommand): Settlement {
    if (this.#settings.isSkipped(request)) return this.#settleSkipped(this.#calls.current, request);
    this.#rangesStep = new RangesStep((this.#stepHost ??= this.#createStepHost()), ranges, request);
    const settlement = this.#rangesStep.apply(command);
    this.#rangesStep = null;
    this.#noteUnfinished(ranges);
    return settlement;
  }

  #noteUnfinished({ hasUnfinished }: RangesState): void {
    if (hasUnfinished) this.#settings.onUnfinished();
  }

  #createStepHost(): StepHost {
    return {
      position: this,
      machines: this.#activeMachines,
      calls: this.#calls,
      at: (active) => this.#currentAt(0, active),
      begin: (machine, during, key, request) => this.#begin(machine, during, key, request),
      noteChange: (machine) => void (this.#settings.auditedOften.has(machine) && this.auditedChanges++),
      advanceFor: (active, command) => this.#advanceFor(active, command),
      reportFault: (call, request, error) => void this.#settleFault(call, request, error, ""),
    };
  }

  /**
   * Encodes the result of the command that `active` has just applied. If the result is too large or
   * cannot be encoded, the command is reverted, provided that the machine supports `undo`.
   */
  #settleResult(active: ActiveMachine, request: RequestId, result: unknown): Settlement {
    const { resultBytesMax } = this.#table.limits;
    const { codecs } = active.definition;
    let bytes: Uint8Array | null;
    try {
      bytes = encodeWithin(codecs.result, result, resultBytesMax);
    } catch (error) {
      const call = { ...this.#calls.current };
      // A skipped command takes no call for `undo`, so this one must not count either.
      if (isResourceFailure(error) && this.#hasChangedNothing(call)) active.machine.undo!();
      this.#calls.refuseResourceFailure(error);
      this.#undo(active);
      return this.#settleFault(call, request, error, "the result of the machine cannot be encoded");
    }
    if (bytes !== null) return this.#appliedSettlement(bytes);
    if (this.#undo(active))
      return this.#refusedSettlement("TOO_LARGE", `its result would have more than ${resultBytesMax} bytes`);
    const words = `it was applied, but its result has more than ${resultBytesMax} bytes and was dropped`;
    return { ...this.#appliedSettlement(utf8Encoder.encode(words)), error: "TOO_LARGE" };
  }

  /**
   * Reverts the last command of `active`. Returns false if the machine has no `undo`, or if `undo`
   * threw.
   */
  #undo(active: ActiveMachine): boolean {
    if (active.machine.undo === undefined) return false;
    return this.#runCatching(active, "undo", () => active.machine.undo?.());
  }

  #applyToSession(session: Session, { request, command }: BatchCommand): Settlement {
    const table = this.#table;
    this.revision++;
    try {
      const bytes = applySessionCommand(table, session, request.number, command, this.logTimeMs);
      if (!table.isAlive(session.id)) this.#notifyOfEndedSessions([session.id]);
      return this.#appliedSettlement(bytes);
    } catch (error) {
      if (error instanceof CallFailure) throw error;
      return this.#settleFault({ machine: SESSION_MACHINE, key: "" }, request, error, "not a command of sessions");
    }
  }

  #endSession(session: Session): void {
    this.#table.end(session.id);
    this.#notifyOfEndedSessions([session.id]);
  }

  /**
   * Notifies the machines that the sessions `ids` have ended. The table must have removed them
   * already.
   */
  #notifyOfEndedSessions(ids: readonly number[]): void {
    for (const id of ids) {
      for (const active of this.#activeMachines.all) {
        if (active.machine.sessionEnded === undefined) continue;
        this.#runCatching(active, "sessionEnded", () =>
          active.machine.sessionEnded!(
            id,
            this.#currentAt(0, active),
            this.#calls.enterKey,
            this.#calls.postponeFailure,
          ),
        );
      }
    }
  }

  #currentAt(session: number, active: ActiveMachine): At {
    const at = this.#at;
    at.revision = this.revision;
    at.logTimeMs = this.logTimeMs;
    at.session = session;
    at.version = active.version;
    return at;
  }

  #appliedSettlement(bytes: Uint8Array): Settlement {
    return { error: "", bytes, revision: this.revision, logTimeMs: this.logTimeMs };
  }

  /**
   * Returns the settlement of a command that was not applied. Once a session has stored this
   * settlement, no copy of the request can be applied.
   */
  #refusedSettlement(error: Code, words: string = ""): Settlement {
    return { error, bytes: words === "" ? EMPTY : utf8Encoder.encode(words), revision: 0, logTimeMs: this.logTimeMs };
  }

  /**
   * Reports a fault, and returns the settlement of the command that caused it. Only its `reason`
   * has the message of `error`, because the other fields must be the same on every replica.
   */
  #settleFault(
    { machine, key }: Pick<MachineCall, "machine" | "key">,
    ownRequest: RequestId,
    error: unknown,
    words: string,
  ): Settlement {
    const request = this.#settings.identify(ownRequest);
    this.#calls.refuseResourceFailure(error);
    this.#settings.onFault({ machine, during: "apply", revision: this.revision, request, error, ...withKey(key) });
    return {
      error: "MACHINE_FAULT",
      bytes: utf8Encoder.encode(words),
      ...(error === null ? {} : { reason: reasonOf(error) }),
      revision: this.revision,
      logTimeMs: this.logTimeMs,
    };
  }

  #settleSkipped(call: MachineCall, request: RequestId): Settlement {
    if (call.during === "checkCommand") this.revision++;
    this.#activeMachines.outbox?.noteSkipped(this.logTimeMs);
    return this.#settleFault(call, request, skippedCall(), SKIPPED);
  }

  /** Begins a call that may change the state of `machine`. Returns false if it must be skipped. */
  #begin(machine: string, during: MachineCall["during"], key: string = "", request: RequestId | null = null): boolean {
    if (this.#settings.auditedOften.has(machine)) this.auditedChanges++;
    return this.#calls.begin(machine, during, key, request);
  }

  /**
   * Calls `run` and returns whether it succeeded. If one machine throws at a clock step or at the
   * end of a session, the step continues with the other machines, in the same way on every replica.
   */
  #runCatching(active: ActiveMachine, during: MachineCall["during"], run: () => unknown): boolean {
    try {
      if (!this.#begin(active.definition.name, during)) throw skippedCall();
      ignoreRejection(run());
      return true;
    } catch (error) {
      this.#calls.refuseResourceFailure(error);
      this.#noteFault(active.definition.name, during, error);
      return false;
    }
  }

  readonly #noteFault: OnMachineFault = (machine, during, error) => {
    const key = during === "query" ? this.#calls.current.key : "";
    this.#settings.onFault({ machine, during, revision: this.revision, request: null, error, ...withKey(key) });
  };

  readonly #noteImageFault = (machine: string, error: unknown): void => this.#noteFault(machine, "image", error);
}

function withKey(key: string): { readonly key?: string } {
  return key === "" ? {} : { key };
}
