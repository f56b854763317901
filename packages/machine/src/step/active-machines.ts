import { prepareForMachines, refuseAsync } from "@quorate/base";
import { MAIN_GROUP } from "@quorate/ranges";
import type { SupportedMachine } from "../contract/composite.ts";
import {
  type EffectOutbox,
  type ExtendedDefinition,
  hasImmutableStates,
  type LogDate,
  type LogRanges,
  type LogServices,
  type Replay,
} from "../contract/extensions.ts";
import type { CheckedPosition } from "../invariants.ts";
import { type LogRules, rulesOf } from "../contract/log-rules.ts";
import type { CallTracer } from "../contract/machine-calls.ts";
import { traceWork } from "../contract/traced-work.ts";
import type { RowTable } from "../rows/row-table.ts";
import type { Shardable } from "../contract/shardable.ts";
import { readWholeImage } from "../contract/record-image.ts";
import { noMachine, unusableMachine } from "../contract/refusals.ts";
import { SESSION_MACHINE, SESSION_SUPPORT } from "../session/command.ts";
import type { SessionTable } from "../session/table.ts";
import type {
  LockKeeper,
  MachineContext,
  MachineDefinition,
  PositionOwner,
  Restore,
  Shape,
  StateMachine,
} from "../contract/state-machine.ts";
import { Timing } from "../contract/stops.ts";
import { supportedBy, versionError } from "../contract/versions.ts";
import type { FirstCalls } from "../contract/idempotent-call.ts";
import { FirstCallTable } from "../session/first-calls.ts";
import { belongsToApplication, type MachineAccount, StopTable } from "../stops/stop-table.ts";
import { EntryClock } from "./entry-clock.ts";
import { beginRestore, guardMachine } from "./hand-written.ts";

const EMPTY: Uint8Array = new Uint8Array(0);
const MACHINE_METHODS = [
  "apply",
  "undo",
  "dueMs",
  "advance",
  "dueMsFor",
  "advanceFor",
  "sessionEnded",
  "upgrade",
  "query",
  "watch",
  "image",
] as const;

/** The further methods of Quorate's own machines. */
interface ExtendedMachine extends StateMachine<Shape> {
  /** Makes it a `SystemMachine`. It is called when the machine becomes part of a log, and sets its service there. */
  joinLog?(log: ActiveMachines): void;
  /** Called when the version of the log has risen. */
  onNewLogRules?(): void;
  /** Computes the due time of a reducer again, if its timer is off. */
  restartTimer?(version: number): void;
  /** Returns the keys whose timer is known to be off although they are due. That of a reducer is empty. Not for steps. */
  listStoppedTimers?(version: number): readonly string[];
  /** Returns a machine with the same immutable state, which is cheaper than a restore. */
  copyForTrial?(): StateMachine<Shape>;
  /** See `invariants.ts`. */
  assertInvariants?(position: CheckedPosition): void;
  /** The rough size of a state that has no rows, without its history. */
  readonly weightInBytes?: number;
  /** Rooms keep these themselves, so that they move with them. */
  readonly firstCalls?: FirstCalls | null;
}

/** A state machine that is part of a log. */
export interface ActiveMachine {
  readonly definition: ExtendedDefinition;
  readonly machine: ExtendedMachine;
  readonly isSystem: boolean;
  readonly shardable: Shardable<Shape> | null;
  /** Null if its commands take no idempotency key. */
  readonly firstCalls: FirstCalls | null;
  readonly tracer?: CallTracer | null;
  /** The version in force. Only `ActiveMachines` changes it. */
  version: number;
  /** Null for Quorate's own machines, and in a log that cannot stop machines. Only `ActiveMachines` changes it. */
  account: MachineAccount | null;
}

/**
 * The state machines that are part of a log. The log decides which ones these are, not the
 * definitions in the program, so replicas that run different releases have the same machines.
 */
export class ActiveMachines implements MachineContext, LogServices {
  /**
   * The machines that this program supports. The list includes "session", the reserved name for the
   * session table.
   */
  readonly supported: readonly SupportedMachine[];
  /** Versions in force by name, in the order in which the machines joined the log. */
  readonly versions: ReadonlyMap<string, number>;
  /** That of "session", which each command needs several times. */
  logVersion: number = SESSION_SUPPORT.versionMax;
  rules: LogRules = rulesOf(this.logVersion);
  /** The machines, in the order in which they handle clock steps and ended sessions. */
  readonly all: ActiveMachine[] = [];
  /** The tables whose rows are apart from the images of their machines, in the order of `all`. */
  readonly rowTables: RowTable[] = [];
  readonly table: SessionTable;
  readonly firstCalls: FirstCallTable;
  readonly stops: StopTable = new StopTable();
  readonly group: number;
  readonly resultBytesMax: number;
  ranges: LogRanges | null = null;
  date: LogDate | null = null;
  outbox: EffectOutbox | null = null;
  readonly replay: Replay = { isInherited: false, refusal: null };
  readonly entryTime: EntryClock = new EntryClock(this);
  /** Set by the log that these machines belong to. */
  position: { readonly revision: number; readonly logTimeMs: number } = { revision: 0, logTimeMs: 0 };
  /** Must be set before the first machine is restored. */
  tracer: CallTracer | null = null;
  restoredRevision = 0;
  expiryRevision = 0;
  /** See `Composite.timeline`. */
  timeline = 0;
  locksFromMs = 0;
  /** Whether a failover or a restore has lost the whole log, and there has been no machine to tell yet. */
  hasLostAll = false;
  /** Whether this process has applied the upgrade that ends `refusesChangedJobs`. No image has this, so no step may read it. */
  hasLeftStrictJobs = false;
  readonly #definitions: ReadonlyMap<string, MachineDefinition<Shape>>;
  readonly #versions = new Map<string, number>();
  readonly #byName = new Map<string, ActiveMachine>();
  lockKeeper: LockKeeper | null = null;
  #positionOwner: PositionOwner | null = null;

  constructor(
    definitions: readonly MachineDefinition<Shape>[],
    table: SessionTable,
    group: number = 1,
    seed: number = 0,
  ) {
    this.group = group;
    this.versions = this.#versions;
    this.table = table;
    this.firstCalls = new FirstCallTable(this, seed);
    this.resultBytesMax = table.limits.resultBytesMax;
    this.#definitions = new Map(definitions.map((definition) => [definition.name, definition]));
    this.supported = [SESSION_SUPPORT, ...definitions.map(supportedBy)];
    if (definitions.some(({ name }) => belongsToApplication(name))) prepareForMachines();
  }

  #setVersion(name: string, version: number): void {
    this.#versions.set(name, version);
    if (name === SESSION_MACHINE) {
      this.logVersion = version;
      this.rules = rulesOf(version);
      this.entryTime.isUniform = this.rules.fixesSurroundings;
      for (const { machine } of this.all) machine.onNewLogRules?.();
    }
    this.#openAccounts();
  }

  #openAccounts(): void {
    if (!rulesOf(this.versions.get(SESSION_MACHINE) ?? 0).stopsMachines) return;
    for (const active of this.all) {
      const { name } = active.definition;
      if (belongsToApplication(name)) active.account ??= this.stops.open(name, findTiming(active));
    }
  }

  find(name: string): ActiveMachine | undefined {
    return this.#byName.get(name);
  }

  /** Returns the machine `name`. Throws the error of `noMachine` if the log does not have it. */
  get(name: string): ActiveMachine {
    const active = this.#byName.get(name);
    if (active === undefined) throw noMachine(name, [...this.versions.keys()]);
    return active;
  }

  /**
   * Returns the initial state of machine `name` as bytes (its image). The batch that adds the
   * machine to a log contains this image. The image of "session" is empty, because a new log has no
   * sessions. Every replica that supports `logVersion` can read the image.
   */
  initialImage(name: string, logVersion: number = this.logVersion): Uint8Array {
    const definition = this.#definitions.get(name);
    if (definition === undefined) return EMPTY;
    const machine = definition.create({
      logVersion,
      resultBytesMax: this.resultBytesMax,
      holdsLock: (lock, token) => this.holdsLock(lock, token),
      sessionLives: (session) => this.sessionLives(session),
    });
    refuseAsync(name, machine, MACHINE_METHODS);
    return readWholeImage(machine.image());
  }

  /** @throws QuorateError `BAD_OPTION` if a machine cannot create or encode its initial state. */
  checkInitialStates(): void {
    for (const name of this.#definitions.keys()) {
      try {
        this.initialImage(name);
      } catch (cause) {
        throw unusableMachine(name, cause);
      }
    }
  }

  /**
   * Starts to restore machine `name` from an image that was made at `version`. The `end` method of
   * the returned object adds the restored machine to `all`. Returns null for "session", which has
   * no image of its own.
   *
   * @throws QuorateError `LOG_NEWER`, `LOG_OLDER` or `UNKNOWN_MACHINE` if this program does not
   * support that version.
   */
  restore(name: string, version: number): Restore<void> | null {
    this.#requireSupport(name, version);
    const definition = this.#definitions.get(name);
    if (definition === undefined) {
      this.#setVersion(name, version);
      this.#setRowsApart();
      return null;
    }
    const restore = beginRestore(definition, this, () => definition.restore(this, version));
    return {
      push: (chunk) => traceWork(this.tracer, name, "restore", () => restore.push(chunk)),
      end: () => {
        const machine = traceWork(this.tracer, name, "restore", () => restore.end());
        this.#add(definition, machine, version);
      },
    };
  }

  /**
   * Brings `version` of machine `name` into force, and returns the machine. `version` must be one
   * above the version that is in force now. Returns undefined for "session", which has no
   * `ActiveMachine`. Throws the same errors as `restore`.
   */
  upgradeTo(name: string, version: number): ActiveMachine | undefined {
    this.#requireSupport(name, version);
    this.#setVersion(name, version);
    const active = this.#byName.get(name);
    if (active !== undefined) active.version = version;
    this.#setRowsApart();
    return active;
  }

  #requireSupport(name: string, version: number): void {
    const error = versionError(
      name,
      version,
      this.supported.find((machine) => machine.name === name),
    );
    if (error !== null) throw error;
  }

  holdsLock(lock: string, token: number): boolean {
    return this.lockKeeper !== null && this.lockKeeper.holdsLock(lock, token);
  }

  sessionLives(session: number): boolean {
    return this.table.isAlive(session);
  }

  /** Returns whether this log owns the keys at `position`; always true for null, which is no key. */
  owns(position: number | null): boolean {
    return position === null || this.#positionOwner === null || this.#positionOwner.ownsPosition(position);
  }

  #add(definition: MachineDefinition<Shape>, machine: ExtendedMachine, version: number): void {
    const isSystem = definition.name.startsWith("quorate.") && machine.joinLog !== undefined;
    const active = {
      definition,
      machine: guardMachine(definition, machine, this),
      isSystem,
      tracer: this.tracer,
      version,
      account: null,
      shardable: definition.sharding?.shardable(machine) ?? null,
      firstCalls: isSystem ? null : this.#firstCallsOf(definition, machine),
    };
    this.all.push(active);
    this.#byName.set(definition.name, active);
    this.#setVersion(definition.name, version);
    if (definition.lockKeeper !== undefined) this.lockKeeper = definition.lockKeeper(machine);
    if (definition.positionOwner !== undefined) this.#positionOwner = definition.positionOwner(machine);
    if (isSystem) machine.joinLog?.(this);
    this.#setRowsApart();
  }

  #firstCallsOf(definition: MachineDefinition<Shape>, machine: ExtendedMachine): FirstCalls | null {
    if (definition.positions === undefined && definition.sharding === undefined)
      return this.firstCalls.of(definition.name);
    return hasImmutableStates(definition) ? (machine.firstCalls ?? null) : null;
  }

  #setRowsApart(): void {
    if (this.group === MAIN_GROUP || !rulesOf(this.versions.get(SESSION_MACHINE) ?? 0).keepsRowsApart) return;
    for (const { definition, shardable } of this.all) {
      for (const [name, table] of Object.entries(shardable?.rows?.tables ?? {})) {
        if (table.isApart) continue;
        table.name = `${definition.name}@${name}`;
        this.rowTables.push(table);
      }
    }
  }
}

/** Every reducer has `dueMs`, but most are never due. */
function findTiming({ definition: { reducer, positions }, machine }: ActiveMachine): number {
  // A room that is reserved when a session ends learns of that in a later clock step.
  const endsSessionsLate = positions !== undefined && reducer?.sessionEnded !== undefined;
  const mayBeDue =
    reducer === undefined ? machine.dueMs !== undefined : reducer.timer !== undefined || endsSessionsLate;
  if (mayBeDue) return machine.advanceFor === undefined ? Timing.batches : Timing.commands;
  // An effect that has failed waits in the outbox for a clock step.
  return reducer?.effects === true ? Timing.batches : Timing.none;
}
