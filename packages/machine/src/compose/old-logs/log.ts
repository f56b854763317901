import { type Code, QuorateError, type RequestId } from "@quorate/base";
import { isReplicaFailure } from "../../contract/replica-failure.ts";
import { rulesOf } from "../../contract/log-rules.ts";
import type { ActiveMachine, ActiveMachines } from "../../step/active-machines.ts";
import type { Activation, BatchCommand } from "../../contract/batch.ts";
import { openingTtlMs } from "../../step/command-decoding.ts";
import type { MachineFault } from "../../step/compose-options.ts";
import type { Settlement } from "../../contract/composite.ts";
import { digestReply } from "../../contract/digest.ts";
import { applySessionCommand } from "../../session/apply-command.ts";
import { SESSION_MACHINE, sessionResults } from "../../session/command.ts";
import type { Session, SessionTable } from "../../session/table.ts";
import type {
  At,
  MachineContext,
  MachineDefinition,
  Restore,
  Shape,
  StateMachine,
} from "../../contract/state-machine.ts";
import { versionError } from "../../contract/versions.ts";
import { type OldMachine, oldMachine } from "./machines.ts";

const EMPTY: Uint8Array = new Uint8Array(0);
const CHUNK_BYTES = 64 << 10;
const NOT_BEGUN = new TextEncoder().encode("the log has not begun");

interface Position {
  revision: number;
  readonly logTimeMs: number;
  digest: number;
}

interface Part extends ActiveMachine {
  readonly old: OldMachine;
  /** Whether a snapshot or a command proves that the machine was part of the log. */
  isProven: boolean;
}

export interface OldLogOptions {
  /** The machines of the program that the first release can have run, in their order. */
  readonly definitions: readonly MachineDefinition<Shape>[];
  readonly onFault: (fault: MachineFault) => void;
}

/**
 * The beginning of a log that the first release wrote. Such a log never activates a machine: it has
 * those of the program. This class applies it by the rules of that release, which must never change.
 *
 * To the rest of the replica, the log has not begun yet. So a leader proposes the first activations
 * as for a new log, and at this slot every replica calls `handOver`. Until then the digest is 0,
 * because results are encoded differently today, and each replica has replayed another part of them.
 */
export class OldLog implements MachineContext {
  readonly resultBytesMax: number = Infinity;
  readonly logVersion: number = 1;
  readonly table: SessionTable;
  readonly all: Part[] = [];
  readonly #options: OldLogOptions;
  /** The digest of a program that refuses all commands before the first activation. */
  #refusalsDigest = 0;

  constructor(table: SessionTable, options: OldLogOptions) {
    this.table = table;
    this.#options = options;
  }

  get versions(): Map<string, number> {
    return new Map(this.all.map(({ definition, version }) => [definition.name, version]));
  }

  holdsLock(lock: string, token: number): boolean {
    return this.all.some(({ definition, machine }) => definition.lockKeeper?.(machine).holdsLock(lock, token));
  }

  sessionLives(session: number): boolean {
    return this.table.isAlive(session);
  }

  /** @param isOldFormat - false if this class wrote the image, in a checkpoint before the hand-over. */
  restore(name: string, version: number, isOldFormat: boolean): Restore<void> {
    const definition = this.#options.definitions.find((each) => each.name === name);
    const error = versionError(name, version, definition && { name, versionMin: 1, versionMax: definition.version });
    if (error !== null) throw error;
    const old = oldMachine(definition!, this);
    const restore = isOldFormat ? old.restoreOld(version) : old.restore(version);
    return {
      push: (chunk) => restore.push(chunk),
      end: () => this.#add(definition!, old, restore.end(), version),
    };
  }

  step(position: Position, commands: readonly BatchCommand[], reply: (id: RequestId, as: Settlement) => void): void {
    for (const definition of this.#options.definitions) {
      if (this.#find(definition.name) !== undefined) continue;
      const old = oldMachine(definition, this);
      this.#add(definition, old, old.create(), 0);
    }
    this.#clockStep(position);
    for (const command of commands) {
      const { request } = command;
      reply(request, request.session === 0 ? this.#open(position, command) : this.#applyOnce(position, command));
      const refusal =
        request.session === 0
          ? ({ error: "UNKNOWN_MACHINE", bytes: NOT_BEGUN } as const)
          : ({ error: "SESSION_ENDED", bytes: EMPTY } as const);
      this.#refusalsDigest = digestReply(this.#refusalsDigest, request, { ...refusal, revision: 0, logTimeMs: 0 });
    }
  }

  /**
   * Moves the machines into `machines`, at the first activations of the log. Returns the activations
   * that remain to be applied.
   */
  handOver(position: Position, machines: ActiveMachines, activations: readonly Activation[]): readonly Activation[] {
    const activated = new Map(activations.map(({ machine, version }) => [machine, version]));
    if (!rulesOf(activated.get(SESSION_MACHINE) ?? 0).readsFirstRelease) {
      // Release 0.1 has taken this log for an empty one, and the following entries build on that.
      for (const { id } of [...this.table.living()]) this.table.end(id);
      Object.assign(position, { revision: 0, digest: this.#refusalsDigest });
      return activations;
    }
    // The sessions live until they expire, because their clients may rely on locks until then. But
    // they accept no more requests, whose values would be in the old encoding.
    for (const { id } of [...this.table.living()])
      this.table.release(this.table.getForUpdate(id)!, Number.MAX_SAFE_INTEGER);
    machines.restore(SESSION_MACHINE, 1);
    for (const { definition, machine, version, isProven } of this.all.splice(0)) {
      // A later program may have more machines than the one that proposed these activations.
      if (!isProven && !activated.has(definition.name)) continue;
      const image = machine.image();
      const restore = machines.restore(definition.name, version)!;
      for (let chunk = image.next(CHUNK_BYTES); chunk !== null; chunk = image.next(CHUNK_BYTES)) restore.push(chunk);
      image.release();
      restore.end();
    }
    return activations.map((each) => (machines.versions.has(each.machine) ? { ...each, image: EMPTY } : each));
  }

  #add(
    definition: MachineDefinition<Shape>,
    old: OldMachine,
    machine: StateMachine<Shape>,
    imageVersion: number,
  ): void {
    const version = Math.max(imageVersion, definition.versionMin ?? definition.version);
    this.all.push({
      definition,
      shardable: null,
      firstCalls: null,
      isSystem: false,
      account: null,
      old,
      machine,
      version,
      isProven: imageVersion > 0,
    });
  }

  #find(name: string): Part | undefined {
    return this.all.find(({ definition }) => definition.name === name);
  }

  #clockStep(position: Position): void {
    const { logTimeMs } = position;
    const isDue = ({ machine }: Part): boolean => (machine.dueMs?.() ?? Infinity) <= logTimeMs;
    if (this.table.dueMs() > logTimeMs && !this.all.some(isDue)) return;
    position.revision++;
    this.#notify(position, this.table.expire(logTimeMs));
    for (const part of this.all) {
      if (isDue(part)) this.#guard(position, part, "advance", (at) => part.machine.advance?.(at));
    }
  }

  #open(position: Position, { request, machine, command }: BatchCommand): Settlement {
    const { table } = this;
    const { sessionsMax, ttlMsMin, ttlMsMax } = table.limits;
    const ttlMs = machine === SESSION_MACHINE ? openingTtlMs(command) : -1;
    if (ttlMs < 0 || request.number < 1) return refusal(position, "BAD_COMMAND");
    let session = table.findByNonce(request.number);
    if (session === undefined && table.count >= sessionsMax) return refusal(position, "OVERLOADED");
    const lifetimeMs = Math.min(ttlMsMax, Math.max(ttlMsMin, ttlMs));
    session ??= table.open(++position.revision, request.number, lifetimeMs, position.logTimeMs);
    const bytes = sessionResults.encodeOpened({ session: session.id, ttlMs: session.ttlMs });
    return { error: "", bytes, revision: session.id, logTimeMs: session.openedMs };
  }

  #applyOnce(position: Position, command: BatchCommand): Settlement {
    const { table } = this;
    const { number } = command.request;
    const session = table.getForUpdate(command.request.session);
    if (session === undefined) return refusal(position, "SESSION_ENDED");
    table.release(session, command.releasedTo);
    const first = session.requests.find(number);
    if (first !== undefined) return first;
    if (number <= session.requests.releasedTo) return refusal(position, "RELEASED");
    let settlement: Settlement;
    if (session.requests.count >= table.limits.settlementsMax) {
      position.revision++;
      table.end(session.id);
      settlement = refusal(position, "SESSION_ENDED");
    } else settlement = this.#apply(position, session, command);
    if (table.isAlive(session.id)) table.storeSettlement(session, number, settlement);
    else this.#notify(position, [session.id]);
    return settlement;
  }

  /** Unlike today, a command that cannot be decoded takes a revision, and no result is too large. */
  #apply(position: Position, session: Session, { request, machine, command }: BatchCommand): Settlement {
    const part = this.#find(machine);
    if (machine !== SESSION_MACHINE) {
      if (part === undefined) throw missingMachine(machine);
      part.isProven = true;
      if (this.#isOverloaded(session)) return refusal(position, "OVERLOADED");
    }
    const revision = ++position.revision;
    const { logTimeMs } = position;
    try {
      if (part === undefined) {
        const bytes = applySessionCommand(this.table, session, request.number, command, logTimeMs);
        return { error: "", bytes, revision, logTimeMs };
      }
      const at = { revision, logTimeMs, session: session.id, version: part.version };
      const result = part.machine.apply(part.old.commands.decode(command), at);
      return { error: "", bytes: part.definition.codecs.result.encode(result), revision, logTimeMs };
    } catch (error) {
      if (isReplicaFailure(error, 0)) throw error;
      this.#options.onFault({ machine, during: "apply", revision, request, error });
      return { error: "MACHINE_FAULT", bytes: EMPTY, revision, logTimeMs };
    }
  }

  #isOverloaded({ requests }: Session): boolean {
    const { limits, resultBytesTotal, count } = this.table;
    if (requests.count >= limits.resultsMax || requests.bytesKept >= limits.unreleasedBytesMax) return true;
    const totalMax = limits.unreleasedBytesTotalMax;
    return resultBytesTotal >= totalMax && requests.bytesKept * count > totalMax;
  }

  #notify(position: Position, endedSessions: readonly number[]): void {
    for (const id of endedSessions) {
      for (const part of this.all)
        this.#guard(position, part, "sessionEnded", (at) => part.machine.sessionEnded?.(id, at));
    }
  }

  #guard({ revision, logTimeMs }: Position, part: Part, during: MachineFault["during"], run: (at: At) => void): void {
    try {
      run({ revision, logTimeMs, session: 0, version: part.version });
    } catch (error) {
      if (isReplicaFailure(error, 0)) throw error;
      this.#options.onFault({ machine: part.definition.name, during, revision, request: null, error });
    }
  }
}

function refusal({ logTimeMs }: Position, error: Code): Settlement {
  return { error, bytes: EMPTY, revision: 0, logTimeMs };
}

/** To skip the command would shift all later revisions, which are also the ids of sessions. */
function missingMachine(machine: string): QuorateError {
  const words =
    `The log, which the first release wrote, has commands for machine ${JSON.stringify(machine)}, and this program has no machine of that name. ` +
    `Start it with the machines of the old program. If that had no such machine either, save a snapshot with the old release, and restore it.`;
  return new QuorateError("UNKNOWN_MACHINE", words, { outcome: "not-applied", detail: { machine } });
}
