import { showData } from "@quorate/base";
import {
  type At,
  type BatchCommand,
  type Composite,
  type MachineDefinition,
  type Reply,
  type Shape,
} from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { type PositionRange, positionOf } from "@quorate/ranges";
import { type AnyKeyedMachine, type AnyKeyedShape, PlainKeys } from "../ghost/plain-keys.ts";
import { BEFORE_COMMANDS, type GhostSessions } from "../ghost/sessions.ts";
import type { SettledRequest } from "../ghost/step-outcomes.ts";
import { commandsOf } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/** A batch that is being checked. */
interface CheckedBatch {
  /** Where the batch was applied, for reports. */
  readonly where: string;
  readonly logTimeMs: number;
  /** The revision of the last change so far. */
  revision: number;
}

/**
 * Checks the keyed machines of one group. Their results (D6) and what clients read from them (J6)
 * must match {@link PlainKeys}, a simple map that executes the same commands. The group must refuse
 * commands for keys that belong to other groups (D7).
 */
export class KeyedChecker extends Checker {
  readonly #sessions: GhostSessions;
  /** The keyed machines of all releases. */
  readonly #definitions: readonly AnyKeyedMachine[];
  readonly #owned: PositionRange;
  /** The models of the machines that the log has begun, by name. */
  readonly #models = new Map<string, PlainKeys>();
  #appliedTo = 0;
  /** The revision after the last applied slot. */
  #revision = 0;

  /**
   * @param definitions - the machines of all releases. Those that are not keyed are ignored.
   * @param owned - the positions of the keys that the group owns.
   */
  constructor(
    sessions: GhostSessions,
    definitions: readonly MachineDefinition<Shape>[],
    owned: PositionRange,
    ...base: ConstructorParameters<typeof Checker>
  ) {
    super(...base);
    this.#sessions = sessions;
    this.#definitions = definitions.filter(isKeyed);
    this.#owned = owned;
  }

  override applied(node: number, entry: Entry, tookEffect: boolean, composite: Composite): void {
    if (entry.slot <= this.#appliedTo) return;
    this.#appliedTo = entry.slot;
    const batch = {
      where: `slot ${entry.slot}, at node ${node}`,
      logTimeMs: composite.logTimeMs,
      revision: this.#revision,
    };
    this.#revision = composite.revision;
    if (!tookEffect || entry.kind !== "batch") return;
    batch.revision += 1;
    this.#updateVersions(composite, batch.revision);
    // Sessions end and timers fire before the first command of the batch.
    const at = this.#at(batch, 0);
    this.#endSessions(BEFORE_COMMANDS, at);
    for (const model of this.#models.values()) model.fireTimers(at);
    const outcomes = this.ghost.outcomes.all;
    for (const [index, command] of commandsOf(entry.bytes).entries()) {
      const settled = outcomes[index]!;
      if (settled.isNew) batch.revision = settled.settlement.revision;
      this.#checkResult(batch, command, settled);
      this.#endSessions(index, this.#at(batch, 0));
    }
  }

  /** Begins the models of new machines, and upgrades those whose version has changed. */
  #updateVersions({ versions }: Composite, revision: number): void {
    for (const [name, version] of versions) {
      const model = this.#models.get(name);
      const definition = this.#definitions.find((each) => each.name === name && each.version === version);
      if (definition === undefined) continue;
      if (model !== undefined) model.upgradeTo(definition, revision);
      else this.#models.set(name, new PlainKeys(definition));
    }
  }

  #endSessions(command: number, at: At): void {
    for (const session of this.#sessions.endedBy(command))
      for (const model of this.#models.values()) model.endSession(session, at);
  }

  #checkResult(batch: CheckedBatch, sent: BatchCommand, { settlement, isNew }: SettledRequest): void {
    const definition = this.#definitionOf(sent.machine);
    if (definition === undefined || !isNew || settlement.error !== "") return;
    const [key, command] = definition.codecs.command.decode(sent.command);
    const position = positionOf(key);
    const request = `command ${sent.request.session}:${sent.request.number} for key "${key}"`;
    if (position < this.#owned.from || position >= this.#owned.end)
      this.report("D7", `in ${batch.where}, ${request} is applied, but the key belongs to another group`);
    const result = this.#models.get(definition.name)?.apply(key, command, this.#at(batch, sent.request.session));
    if (sameBytes(definition.codecs.result.encode(result), settlement.bytes)) return;
    const actual = showData(definition.codecs.result.decode(settlement.bytes));
    this.report("D6", `in ${batch.where}, ${request} returned ${actual}, but ${showData(result)} is correct`);
  }

  /**
   * Checks that the answer to a client's query shows the keys as they were at the revision of the
   * answer (J6).
   */
  queryAnswered(who: string, machine: string, query: Uint8Array, { revision, bytes }: Reply): void {
    const definition = this.#definitionOf(machine);
    const model = this.#models.get(definition?.name ?? "");
    if (definition === undefined || model === undefined) return;
    const { codecs } = definition as unknown as MachineDefinition<AnyKeyedShape>;
    const asked = codecs.query.decode(query);
    const answer = codecs.answer.decode(bytes);
    const expected = model.query(asked, revision);
    if (sameBytes(codecs.answer.encode(expected), bytes)) return;
    const comparison = `${showData(answer)} at revision ${revision}, but ${showData(expected)} is correct`;
    this.report("J6", `${who} queried ${showData(asked)} and received ${comparison}`);
  }

  /** Returns the newest release of a keyed machine. All releases have the same codecs. */
  #definitionOf(machine: string): AnyKeyedMachine | undefined {
    return this.#definitions.findLast(({ name }) => machine === name || machine.startsWith(`${name}@`));
  }

  #at({ revision, logTimeMs }: CheckedBatch, session: number): At {
    return { revision, logTimeMs, session, version: 0 };
  }
}

function isKeyed(definition: MachineDefinition<Shape>): definition is AnyKeyedMachine & MachineDefinition<Shape> {
  return definition.positions !== undefined && "reducer" in definition;
}

function sameBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, index) => byte === other[index]);
}
