import { ActiveMachines, commandDueMs, machineDueMs, type ActiveMachine } from "./active-machines.ts";
import { answerQuery, openWatch } from "./answers.ts";
import { encodeWithin } from "./bounded-encoding.ts";
import { type Activation, type BatchCommand, decodeBatch } from "./batch.ts";
import { decodeCommand, openingTtlMs } from "./command-decoding.ts";
import {
  type ComposeOptions,
  type ComposeSettings,
  composeSettings,
  type MachineFault,
  type OnMachineFault,
} from "./compose-options.ts";
import { compositeImage, compositeRestore, type LogPosition } from "./composite-image.ts";
import type { Composite, Settlement, SupportedMachine } from "./composite.ts";
import { checkDefinitions } from "./definitions.ts";
import { reasonOf } from "./describe-thrown.ts";
import { digestReply, digestStep } from "./digest.ts";
import type { Code, RequestId } from "./errors.ts";
import { nextLogTimeMs } from "./log-time.ts";
import { namedLimits } from "./named-limits.ts";
import { listSessions } from "./session/query.ts";
import { applySessionCommand } from "./session/apply-command.ts";
import { ADVANCES_FOR_COMMANDS_SINCE, SESSION_MACHINE, sessionResults } from "./session/command.ts";
import { decodeRequest, upgradeFailed } from "./refusals.ts";
import { isResourceFailure, outOfResources } from "./resource-failure.ts";
import { sessionLimits } from "./session/limits.ts";
import { type Session, SessionTable } from "./session/table.ts";
import type { At, Image, MachineDefinition, Restore, Shape, Watcher } from "./state-machine.ts";
import { ignoreRejection } from "./synchronous.ts";
import { machineNameOf, machineVersionOf } from "./versions.ts";

const EMPTY: Uint8Array = new Uint8Array(0);
const utf8Encoder = new TextEncoder();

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
  const machines = new ActiveMachines(definitions, new SessionTable(sessionLimits(options.limits ?? {})));
  machines.checkInitialStates();
  const position: LogPosition = { revision: 0, logTimeMs: 0, digest: 0 };
  return new ComposedMachine(definitions, composeSettings(options), machines, position);
}

class ComposedMachine implements Composite {
  revision: number;
  logTimeMs: number;
  digest: number;
  readonly limits: Readonly<Record<string, number>>;
  readonly #definitions: readonly MachineDefinition<Shape>[];
  readonly #settings: ComposeSettings;
  readonly #table: SessionTable;
  readonly #activeMachines: ActiveMachines;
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
    this.#table = machines.table;
    this.limits = namedLimits([{ name: SESSION_MACHINE, limits: machines.table.limits }, ...definitions]);
    this.#activeMachines = machines;
    this.revision = position.revision;
    this.logTimeMs = position.logTimeMs;
    this.digest = position.digest;
  }

  get versions(): ReadonlyMap<string, number> {
    return this.#activeMachines.versions;
  }

  get machines(): readonly SupportedMachine[] {
    return this.#activeMachines.supported;
  }

  get onlyIfPresent(): readonly string[] {
    return this.#settings.onlyIfPresent;
  }

  step(batch: Uint8Array, reply: (request: RequestId, settlement: Settlement) => void): void {
    const { logTimeMs, commands, activations } = decodeBatch(batch);
    this.logTimeMs = nextLogTimeMs(this.logTimeMs, logTimeMs);
    for (const activation of activations) this.#activate(activation);
    this.#clockStep();
    for (const command of commands) {
      const settlement = command.request.session === 0 ? this.#openSession(command) : this.#applyOnce(command);
      this.digest = digestReply(this.digest, command.request, settlement);
      reply(command.request, settlement);
    }
  }

  query(machine: string, query: Uint8Array): Uint8Array {
    if (machine === SESSION_MACHINE) return decodeRequest(machine, () => listSessions(this.#table, query));
    const active = this.#activeMachines.get(machine);
    return answerQuery(this.#activeMachines, active, query, this.#currentAt(0, active), this.#noteFault);
  }

  watch(machine: string, request: Uint8Array, wake: () => void): Watcher<Uint8Array> {
    return openWatch(this.#activeMachines, this.#activeMachines.get(machine), request, wake, this.#noteFault);
  }

  dueMs(): number {
    let dueMs = this.#table.dueMs();
    for (const active of this.#activeMachines.all) dueMs = Math.min(dueMs, machineDueMs(active, this.#noteFault));
    return dueMs;
  }

  activation(machine: string, version: number, logVersion?: number): Activation {
    const image = this.versions.has(machine) ? EMPTY : this.#activeMachines.initialImage(machine, logVersion);
    return { machine, version, image };
  }

  image(): Image {
    return compositeImage(this, this.#activeMachines, (machine, error) => this.#noteFault(machine, "image", error));
  }

  restore(): Restore<Composite> {
    const definitions = this.#definitions;
    const settings = this.#settings;
    const machines = new ActiveMachines(definitions, new SessionTable(this.#table.limits));
    return compositeRestore(machines, (position) => new ComposedMachine(definitions, settings, machines, position));
  }

  /**
   * Brings a version of a machine into force. Ignores a version that is not newer, since two
   * leaders may activate the same version.
   */
  #activate({ machine, version, image }: Activation): void {
    const versionInForce = this.versions.get(machine);
    if (versionInForce === undefined) {
      const restore = this.#activeMachines.restore(machine, version);
      // Copy the image, which is a part of the batch. A machine that keeps these bytes would
      // otherwise retain the whole batch in memory.
      restore?.push(image.slice());
      return restore?.end();
    }
    for (let next = versionInForce + 1; next <= version; next++) this.#upgrade(machine, next);
  }

  #upgrade(name: string, version: number): void {
    const active = this.#activeMachines.upgradeTo(name, version);
    this.revision++;
    try {
      ignoreRejection(active?.machine.upgrade?.(this.#currentAt(0, active)));
    } catch (cause) {
      throw upgradeFailed(name, version, cause);
    }
    this.digest = digestStep(this.digest, this.revision);
  }

  /**
   * If anything is due, runs a clock step, in which sessions and data expire. Sessions expire
   * first. Otherwise, a machine could, for instance, grant a lock to a session that ends in the
   * same step.
   */
  #clockStep(): void {
    if (this.dueMs() > this.logTimeMs) return;
    this.revision++;
    this.#notifyOfEndedSessions(this.#table.expire(this.logTimeMs));
    for (const active of this.#activeMachines.all) {
      if (machineDueMs(active, this.#noteFault) <= this.logTimeMs) {
        this.#runCatching(active, "advance", () => active.machine.advance?.(this.#currentAt(0, active)));
      }
    }
    this.digest = digestStep(this.digest, this.revision);
  }

  /**
   * If something that concerns `command` is still due after the clock step of the batch, lets it
   * expire in a step of its own.
   */
  #advanceFor(active: ActiveMachine, command: unknown): void {
    if (active.machine.advanceFor === undefined || machineDueMs(active, this.#noteFault) > this.logTimeMs) return;
    if (this.versions.get(SESSION_MACHINE)! < ADVANCES_FOR_COMMANDS_SINCE) return;
    if (commandDueMs(active, command, this.#noteFault) > this.logTimeMs) return;
    this.revision++;
    this.#runCatching(active, "advance", () => active.machine.advanceFor?.(command, this.#currentAt(0, active)));
    this.digest = digestStep(this.digest, this.revision);
  }

  /**
   * Opens a session. If an earlier copy of the request opened a session that is still alive,
   * returns the same result again and opens no second session.
   */
  #openSession({ request, machine, command }: BatchCommand): Settlement {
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

  /**
   * Applies a request of a session once. A repeated request gets the first result, until the client
   * releases that result (rule 23 in docs/protocol-paxos.md).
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
    if (table.isAlive(session.id)) table.storeSettlement(session, request.number, settlement);
    return settlement;
  }

  #applyToMachine(session: Session, { request, machine, command }: BatchCommand): Settlement {
    // Most commands need only version 1. For these, `machine` is only the name, so first look it up
    // unchanged.
    const active = this.#activeMachines.find(machine) ?? this.#activeMachines.find(machineNameOf(machine));
    if (active === undefined) return this.#refusedSettlement("UNKNOWN_MACHINE");
    const neededVersion = machineVersionOf(machine);
    if (neededVersion > active.version) {
      const words = `the command needs version ${neededVersion} of machine "${active.definition.name}", and version ${active.version} is in force`;
      return this.#refusedSettlement("NOT_ACTIVE", words);
    }
    if (this.#table.isOverloaded(session)) {
      const endedSessions = this.#table.endLargest();
      if (endedSessions.length > 0) this.revision++;
      this.#notifyOfEndedSessions(endedSessions);
      return this.#refusedSettlement("OVERLOADED", "the session has too many unreleased results");
    }
    const decoded = decodeCommand(active, command);
    if ("reason" in decoded)
      return { ...this.#refusedSettlement("BAD_COMMAND", "the machine does not understand the command"), ...decoded };
    if (!this.#activeMachines.owns(decoded.position)) return this.#refusedSettlement("WRONG_GROUP");
    this.#advanceFor(active, decoded.command);
    this.revision++;
    if (this.#settings.isSkipped(request)) return this.#settleFault(machine, request, null, "the command was skipped");
    let result: unknown;
    try {
      result = ignoreRejection(active.machine.apply(decoded.command, this.#currentAt(session.id, active)));
    } catch (error) {
      return this.#settleFault(machine, request, error, "the machine failed at the command");
    }
    return this.#settleResult(active, request, result);
  }

  /**
   * Encodes the result of the command that `active` has just applied. If the result is too large or
   * cannot be encoded, the command is reverted, provided that the machine supports `undo`.
   */
  #settleResult(active: ActiveMachine, request: RequestId, result: unknown): Settlement {
    const { resultBytesMax } = this.#table.limits;
    const { name, codecs } = active.definition;
    let bytes: Uint8Array | null;
    try {
      bytes = encodeWithin(codecs.result, result, resultBytesMax);
    } catch (error) {
      this.#undo(active);
      return this.#settleFault(name, request, error, "the result of the machine cannot be encoded");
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
      return this.#settleFault(SESSION_MACHINE, request, error, "not a command of sessions");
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
        this.#runCatching(active, "sessionEnded", () => active.machine.sessionEnded?.(id, this.#currentAt(0, active)));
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
  #settleFault(machine: string, ownRequest: RequestId, error: unknown, words: string): Settlement {
    const request = this.#settings.identify(ownRequest);
    if (isResourceFailure(error)) throw outOfResources(machine, request, error);
    this.#settings.onFault({ machine, during: "apply", revision: this.revision, request, error });
    return {
      error: "MACHINE_FAULT",
      bytes: utf8Encoder.encode(words),
      ...(error === null ? {} : { reason: reasonOf(error) }),
      revision: this.revision,
      logTimeMs: this.logTimeMs,
    };
  }

  /**
   * Calls `run` and returns whether it succeeded. If one machine throws at a clock step or at the
   * end of a session, the step continues with the other machines, in the same way on every replica.
   */
  #runCatching(active: ActiveMachine, during: MachineFault["during"], run: () => unknown): boolean {
    try {
      ignoreRejection(run());
      return true;
    } catch (error) {
      if (isResourceFailure(error)) throw outOfResources(active.definition.name, null, error);
      this.#noteFault(active.definition.name, during, error);
      return false;
    }
  }

  readonly #noteFault: OnMachineFault = (machine, during, error) => {
    this.#settings.onFault({ machine, during, revision: this.revision, request: null, error });
  };
}
