/**
 * The replicated state of one log: its machines, its sessions and its log time. A replica gives it the chosen batches,
 * and asks it for answers and snapshots.
 *
 * A batch is applied in this order:
 * 1. Log time advances to the stamp of the batch.
 * 2. Activations add machines, upgrade, stop or resume them, or record a failover (`activations.ts`).
 * 3. Whatever is due expires (`step/clock-step.ts`).
 * 4. Each command passes its session (`step/requests.ts`), and then reaches its machine (`step/apply-command.ts`).
 *
 * Invariants:
 * - The state, the replies and the digest depend only on the batches and on the failed calls that the replicas have
 *   agreed to skip. They never depend on this release, on caches, or on when the replica was restored.
 * - Once the log has machines, its revision and log time never go back.
 * - Only batches change the replicated state. If `step` throws, no further batch may be applied until this one is
 *   resumed (`step/apply-batch.ts`).
 */
import { argument, ignoreRejection, namedLimits, type RequestId, shareReplacements } from "@quorate/base";
import { type ActiveMachine, ActiveMachines } from "../step/active-machines.ts";
import { answerQuery, openWatch } from "../step/answers.ts";
import { type Activation, decodeBatch, hasActivations } from "../contract/batch.ts";
import { applyBatch, type OnReply } from "../step/apply-batch.ts";
import { decodeCommand, keyOfEncoded } from "../step/command-decoding.ts";
import {
  checkComposeOptions,
  type ComposeOptions,
  composeSettings,
  type ComposeSettings,
} from "../step/compose-options.ts";
import { isHandWritten } from "../step/hand-written.ts";
import { BatchReviewer } from "../step/review.ts";
import { belongsToApplication } from "../stops/stop-table.ts";
import { Step } from "../step/step.ts";
import { activate, notifyOfLoss } from "./activations.ts";
import { compositeImage, compositeRestore, createFaultReportingImage, type LogPosition } from "./composite-image.ts";
import { rulesOf } from "../contract/log-rules.ts";
import type { Composite, FrozenMachine, MachineHistory, SupportedMachine } from "../contract/composite.ts";
import { checkDefinitions } from "./definitions.ts";
import { OldLog } from "./old-logs/log.ts";
import { ComposedRows } from "./log-rows.ts";
import { QueryWatches } from "./query-watches.ts";
import { tryUpgrade } from "./upgrade-trial.ts";
import type { LogRows } from "../rows/row-machine.ts";
import { type RowFiles, ROWS_MISSING } from "../rows/stored-rows.ts";
import { nextLogTimeMs } from "../contract/log-time.ts";
import type { BatchPlace } from "../contract/machine-calls.ts";
import { isReplicaFailure } from "../contract/replica-failure.ts";
import { listSessions } from "../session/query.ts";
import { SESSION_MACHINE, sessionCommands } from "../session/command.ts";
import { decodeRequest } from "../contract/refusals.ts";
import { sessionLimits } from "../session/limits.ts";
import { SessionTable } from "../session/table.ts";
import type { Image, MachineDefinition, Restore, Shape, StateMachine, Watcher } from "../contract/state-machine.ts";
import { machineOfStoppedAddress } from "../contract/stopped-address.ts";
import { type MachineStops, VERDICTS } from "../contract/stops.ts";
import type { ImportTarget } from "../contract/import-target.ts";
import { mayHaveEmptyKey } from "../contract/import-target.ts";
import { traceItems, traceWork } from "../contract/traced-work.ts";
import { machineNameOf } from "../contract/versions.ts";
import { isIdempotentAddress, plainCommandOf } from "../contract/idempotent-call.ts";
import { isKnownCall } from "../step/idempotency.ts";

const EMPTY: Uint8Array = new Uint8Array(0);
const NO_IMAGE: Image = { next: () => null, release: () => undefined };
const NOWHERE: BatchPlace = { slot: 0, skipped: [] };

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
 * A refused command and a repeated result take no revision. But no machine of the application may decide about revisions:
 * in a log that has one, revisions may be skipped (`step/fixed-revisions.ts`).
 *
 * @param definitions - the machines that this program supports. The log decides which of them it
 * has, and at which version. Before its first batch, a log has no machines.
 * @throws QuorateError `BAD_OPTION` for a name that is reserved, empty, too long or used twice, for
 * invalid versions or limits, for two machines that keep locks, and for a machine that cannot
 * create or encode its initial state.
 */
export function compose(definitions: readonly MachineDefinition<Shape>[], options: ComposeOptions = {}): Composite {
  const signature = { definitions: argument.listOf(argument.fields({})), options: checkComposeOptions };
  argument.checkArguments("compose", signature, arguments);
  checkDefinitions(definitions);
  const machines = new ActiveMachines(
    definitions,
    new SessionTable(sessionLimits(options.limits ?? {})),
    options.group,
    options.seed,
  );
  machines.tracer = options.tracer ?? null;
  machines.checkInitialStates();
  const position: LogPosition = { revision: 0, logTimeMs: 0, digest: 0 };
  return new ComposedMachine(definitions, composeSettings(options), machines, position);
}

/** Returns the inside of what `compose` has made, for the leader of deployed rooms, and for the simulator's comparisons. */
export function machinesOf({
  activeMachines,
}: Composite & { readonly activeMachines?: ActiveMachines }): ActiveMachines {
  if (activeMachines === undefined) throw new TypeError("this composite was not made by compose()");
  return activeMachines;
}

/** A reducer runs a command on trial to weigh its effect. */
function traceTrial<T>({ tracer, definition }: ActiveMachine, run: () => T): T {
  return traceWork(tracer, definition.name, "commands", run);
}

class ComposedMachine implements Composite {
  revision: number;
  logTimeMs: number;
  digest: number;
  auditedChanges = 0;
  commandRevision = 0;
  readonly limits: Readonly<Record<string, number>>;
  readonly reviewer: BatchReviewer | null;
  readonly #definitions: readonly MachineDefinition<Shape>[];
  /** Whether the application has machines. Those of Quorate read no clock. */
  readonly #hasUsersCode: boolean;
  readonly #settings: ComposeSettings;
  readonly #table: SessionTable;
  readonly #activeMachines: ActiveMachines;
  readonly #step: Step;
  readonly #rows: ComposedRows;
  readonly #queryWatches: QueryWatches;
  /** Has the state until the first activations, if the first release began the log. */
  #oldLog: OldLog | null = null;

  constructor(
    definitions: readonly MachineDefinition<Shape>[],
    settings: ComposeSettings,
    machines: ActiveMachines,
    position: LogPosition,
  ) {
    this.#definitions = definitions;
    this.#hasUsersCode = definitions.some(({ name }) => belongsToApplication(name));
    this.#settings = settings;
    this.#step = new Step(this, machines, settings);
    const reviewed = definitions.filter(({ name }) => belongsToApplication(name));
    this.reviewer = reviewed.length === 0 ? null : new BatchReviewer(reviewed, machines, this.#step.calls);
    this.#table = machines.table;
    this.limits = namedLimits([{ name: SESSION_MACHINE, limits: machines.table.limits }, ...definitions]);
    this.#activeMachines = machines;
    const imageWithoutRows = (): Image => compositeImage(this, machines, this.#noteImageFault);
    this.#rows = new ComposedRows(machines, this.#step.calls, imageWithoutRows, this.#noteImageFault);
    this.#queryWatches = new QueryWatches(machines, (machine, query) => this.query(machine, query));
    this.revision = position.revision;
    this.logTimeMs = position.logTimeMs;
    this.digest = position.digest;
    machines.position = this;
    machines.restoredRevision = position.revision;
    machines.ranges?.noteRestored(position.revision);
    machines.lockKeeper?.noteRestored?.(position.revision, position.logTimeMs);
    if (machines.ranges?.hasUnfinished === true) settings.onUnfinished();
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

  get stops(): MachineStops {
    return this.#activeMachines.stops;
  }

  get needsDates(): boolean {
    if (!this.#activeMachines.entryTime.needsStamps) return false;
    return this.#hasUsersCode && rulesOf(this.versions.get(SESSION_MACHINE) ?? 0).guardsReducers;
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
    const { logTimeMs, dateMs, commands, activations, review } = decodeBatch(batch);
    this.logTimeMs = nextLogTimeMs(this.logTimeMs, logTimeMs);
    if (activations.length === 0 && this.versions.size === 0) {
      this.#oldLog ??= this.#createOldLog(this.#table);
      return this.#oldLog.step(this, commands, reply);
    }
    const remaining = this.#oldLog?.handOver(this, this.#activeMachines, activations) ?? activations;
    this.#oldLog = null;
    const revisionBefore = this.revision;
    this.#step.calls.beginBatch(place);
    this.#step.review = this.reviewer?.findOutcome(batch, logTimeMs, commands, review) ?? null;
    const { replay, entryTime } = this.#activeMachines;
    entryTime.beginBatch(this.logTimeMs, dateMs);
    replay.isInherited = place.isInherited === true;
    try {
      for (const activation of remaining) activate(this.#step, activation);
      if (this.#activeMachines.hasLostAll) notifyOfLoss(this.#step, 0, true);
      if (this.#hasUsersCode) shareReplacements(() => applyBatch(this.#step, commands, reply));
      else applyBatch(this.#step, commands, reply);
    } catch (thrown) {
      this.#step.calls.requireRows();
      throw this.#step.calls.takePostponed() ?? thrown;
    } finally {
      replay.isInherited = false;
      this.#step.calls.end();
    }
    if (!(this.revision >= revisionBefore))
      throw new Error(`the revision went from ${revisionBefore} to ${this.revision}`);
    if (replay.refusal !== null) throw replay.refusal;
  }

  /** A hand-written codec that keeps a view breaks its contract, but must not lose data for it. A restore may keep its image. */
  keepsNoViewOf(batch: Uint8Array): boolean {
    return !hasActivations(batch) && !this.#definitions.some(isHandWritten);
  }

  query(machine: string, query: Uint8Array, waitsUpTo: number = 0): Uint8Array {
    if (machine === SESSION_MACHINE) return decodeRequest(machine, () => listSessions(this.#table, query));
    const active = this.#activeMachines.get(machineOfStoppedAddress(machine) ?? machine);
    // A stop does not concern an operator's address. The node decides whether this replica's state counts.
    if (active.account !== null) this.#activeMachines.stops.requireReadable(machine);
    const { ranges } = this.#activeMachines;
    if (ranges !== null) ranges.readWaitsUpTo = waitsUpTo;
    try {
      return answerQuery(
        this.#activeMachines,
        active,
        query,
        this.#step.at(active),
        this.#step.noteFault,
        this.#step.calls,
      );
    } finally {
      this.#step.calls.end();
    }
  }

  watch(machine: string, request: Uint8Array, wake: () => void, waitsUpTo: number = 0): Watcher<Uint8Array> {
    const active = this.#activeMachines.get(machine);
    if (active.account !== null) this.#activeMachines.stops.requireReadable(machine);
    return (
      this.#queryWatches.open(active, request, wake, waitsUpTo) ??
      openWatch(this.#activeMachines, active, request, wake, waitsUpTo, this.#step.noteFault)
    );
  }

  describeFormats(): string {
    const oldest = this.#activeMachines.all.map((active) => this.#findOldestVersion(active));
    return JSON.stringify([[...this.versions], oldest]);
  }

  #findOldestVersion({ definition, machine, version }: ActiveMachine): number {
    try {
      return machine.oldestVersion?.() ?? version;
    } catch (error) {
      this.#noteImageFault(definition.name, error);
      return version;
    }
  }

  needsMemory(request: RequestId, machine: string, command: Uint8Array): boolean {
    const active = this.#activeMachines.find(machineNameOf(machine));
    if (active !== undefined && isIdempotentAddress(machine))
      return !isKnownCall(active, command, this.logTimeMs) && !this.freesSpace(request, machine, command);
    if (active === undefined || active.definition.ignoresFullMemory === true) return false;
    // A stopped machine does not run on trial either, and it may resume before the command is applied.
    if (active.account?.stop) return true;
    try {
      const decoded = decodeCommand(active, command, this.#activeMachines);
      if ("reason" in decoded) return false;
      const at = { ...this.#step.at(active, request.session), revision: this.revision + 1 };
      return traceTrial(active, () => active.machine.needsMemory?.(decoded.command, at)) ?? true;
    } catch (error) {
      // A command that throws changes nothing, and its caller gets the error from the log.
      return isReplicaFailure(error);
    }
  }

  freesSpace(request: RequestId, machine: string, command: Uint8Array): boolean {
    if (machine !== SESSION_MACHINE) return this.#ask("freesSpace", request, machine, command);
    try {
      // Idle clients would use up the rest of the log with their renewals.
      return sessionCommands.decode(command).kind !== "renew";
    } catch {
      return false;
    }
  }

  coordinates(request: RequestId, machine: string, command: Uint8Array): boolean {
    const isSmall = this.#activeMachines.find(machineNameOf(machine))?.definition.ignoresFullMemory === true;
    return isSmall || this.#ask("coordinates", request, machine, command);
  }

  #ask(question: "freesSpace" | "coordinates", request: RequestId, machine: string, command: Uint8Array): boolean {
    const active = this.#activeMachines.find(machineNameOf(machine));
    if (active?.machine[question] === undefined || active.account?.stop) return false;
    try {
      const decoded = decodeCommand(active, plainCommandOf(machine, command), this.#activeMachines);
      const at = { ...this.#step.at(active, request.session), revision: this.revision + 1 };
      return (
        !("reason" in decoded) && traceTrial(active, () => active.machine[question]?.(decoded.command, at)) === true
      );
    } catch {
      // A command that throws changes nothing.
      return false;
    }
  }

  countImportedValues({ session }: RequestId, machine: string, command: Uint8Array): number {
    const active = mayHaveEmptyKey(command) ? this.#activeMachines.find(machineNameOf(machine)) : undefined;
    const target: (StateMachine<Shape> & Partial<ImportTarget>) | undefined = active?.machine;
    if (target?.countImportedValues === undefined) return 0;
    let decoded: unknown;
    try {
      decoded = active!.definition.codecs.command.decode(command);
    } catch {
      // The log decodes it in the same way, and tells the sender what is wrong.
      return 0;
    }
    return target.countImportedValues(decoded, session);
  }

  weighReducers(): number {
    const { all, firstCalls } = this.#activeMachines;
    return all.reduce((sum, { machine }) => sum + (machine.weightInBytes ?? 0), firstCalls.bytes);
  }

  weighKeyPages(): number {
    return this.#activeMachines.firstCalls.bufferBytes;
  }

  listHistories(): readonly MachineHistory[] {
    return this.#activeMachines.all.flatMap(({ definition: { name, codecs }, machine, account }) => {
      if (account?.stop) return [];
      try {
        const history = ignoreRejection(machine.history?.());
        if (history === undefined) return [];
        return {
          machine: name,
          bytes: history.bytes,
          planShortening: (bytesMax) => codecs.command.encode(history.planShortening(bytesMax)),
        };
      } catch (error) {
        this.#step.noteFault(name, "history", error);
        return [];
      }
    });
  }

  dueMs(): number {
    let dueMs = Math.min(this.#table.dueMs(), this.#activeMachines.firstCalls.dueMs());
    for (const { definition, machine, account } of this.#activeMachines.all) {
      if (account?.stop) continue;
      try {
        dueMs = Math.min(dueMs, ignoreRejection(machine.dueMs?.() ?? Infinity));
      } catch (error) {
        // Outside of a step, even a lack of stack changes nothing. The host reports a damaged block.
        if (error !== ROWS_MISSING) this.#step.noteFault(definition.name, "dueMs", error);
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

  tryUpgrade(activation: Activation): void {
    tryUpgrade(this.#activeMachines, activation);
  }

  image(): Image {
    return compositeImage(this, this.#oldLog ?? this.#activeMachines, this.#noteImageFault, this.#rows.tables);
  }

  freezeMachines(all: boolean, only?: string): readonly FrozenMachine[] {
    if (this.#oldLog !== null) return [];
    const isDisputed = (account: ActiveMachine["account"]): boolean => account !== null && this.stops.keeper !== null;
    const machines: FrozenMachine[] = this.#activeMachines.all
      .filter(({ definition: { name }, account }) =>
        only === undefined ? all || isDisputed(account) || this.#settings.auditedOften.has(name) : name === only,
      )
      .map((active) => ({
        name: active.definition.name,
        image: createFaultReportingImage(active, this.#noteImageFault),
        parts: this.#rows.isWhole && only === undefined ? this.#freezeParts(active) : null,
        sums: this.#rows.freezeSums(active),
        tally: active.account?.tally,
      }));
    if (this.#activeMachines.stops.isInForce && this.#activeMachines.ranges !== null)
      machines.push({ name: VERDICTS, image: NO_IMAGE, parts: null, tally: this.#activeMachines.stops.verdicts.tally });
    if (!all) return machines;
    const { versions, timeline, locksFromMs, firstCalls, stops } = this.#activeMachines;
    const sessions = { table: this.#table, versions, all: [], timeline, locksFromMs, firstCalls, stops };
    const image = compositeImage(this, sessions, this.#noteImageFault);
    return [...machines, { name: SESSION_MACHINE, image, parts: null }];
  }

  /** Without parts, an audit still finds a difference, but names no key. */
  #freezeParts({ tracer = null, definition: { name }, machine }: ActiveMachine): FrozenMachine["parts"] {
    try {
      const parts = traceWork(tracer, name, "snapshot", () => machine.parts?.()) ?? null;
      return parts === null ? null : traceItems(tracer, name, parts);
    } catch (error) {
      this.#noteImageFault(name, error);
      return null;
    }
  }

  findTargets(batch: Uint8Array): ReturnType<Required<Composite>["findTargets"]> {
    return decodeBatch(batch).commands.map(({ machine: address, command }) => {
      const machine = machineNameOf(address);
      const active = this.#activeMachines.find(machine);
      return { machine, key: active === undefined ? "" : keyOfEncoded(active, plainCommandOf(address, command)) };
    });
  }

  restore(): Restore<Composite> {
    return this.restoreOver(null);
  }

  restoreOver(files: RowFiles | null): Restore<Composite> {
    const definitions = this.#definitions;
    const settings = this.#settings;
    const { group, seed } = settings;
    const machines = new ActiveMachines(definitions, new SessionTable(this.#table.limits), group, seed);
    const oldLog = this.#createOldLog(machines.table);
    machines.tracer = settings.tracer;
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

  readonly #noteImageFault = (machine: string, error: unknown): void => this.#step.noteFault(machine, "image", error);
}
