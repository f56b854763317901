import {
  checkBoolean,
  checkBytes,
  checkInt,
  checkList,
  checkNullable,
  checkNumber,
  checkText,
  checkTuple,
  compareKeys,
  copyOf,
  decodeWithMaps,
  decodeTuple,
  encodeTuple,
  plainBytes,
} from "@quorate/base";
import {
  isOneKey,
  positionsOfSpan,
  roomOfRoutingKey,
  routingKeyOfRoom,
  type Span,
  spanOfPositions,
} from "@quorate/ranges";
import {
  type At,
  DATE_BASE_MS,
  decodeDueMs,
  type Draft,
  type Effect,
  encodeDueMs,
  inLogTime,
  type LogServices,
  type Measured,
  type Preparing,
  type RowMachine,
  type Shape,
  type Shardable,
  type TimedState,
} from "@quorate/machine";
import { effectLists } from "../effects/messages.ts";
import type { DeployedCode } from "./room-logic.ts";
import { KEY_LENGTH_MAX } from "./definition.ts";
import { FIRED_MAX, type KeyStates } from "./key-states.ts";
import { roomsOfCommand } from "./room-edits.ts";
import { atInRoom, checkClockOffset, checkEnded, logDueMs, NO_EXTRAS, sessionInRoom } from "./room-extras.ts";
import { NO_SESSIONS, type StoredKey } from "./stored-key.ts";
import { checkUpgradeProofs, type UpgradeProof } from "./upgrade-proofs.ts";
import type { ResultRows } from "./result-rows.ts";

/** The rough memory of a room besides its key and state. */
const ROOM_BYTES = 200;
/** Matches the bounds at which a range of rooms may begin or end. */
const POSITION_BOUND = /^(?:|~|[0-9a-f]{4}\/)$/u;

const checkKey = checkText(KEY_LENGTH_MAX);
const checkNatural = checkInt(0, Number.MAX_SAFE_INTEGER);
/**
 * For each room: its key, whether it was deleted on the way, and its version, due time and state. The
 * empty key has the effects in place of a state.
 */
const checkChanges = checkList(
  checkTuple(checkKey, checkBoolean, checkNatural, decodeDueMs, checkNullable(checkBytes(Infinity))),
  Infinity,
);
/**
 * The log time, the proofs, and for each room: key, version, due time, revision, offset, ended sessions,
 * state. Then the date, and what `EffectOutbox.pack` returned.
 */
const checkExport = checkTuple(
  checkNumber(0, Number.MAX_VALUE),
  checkUpgradeProofs,
  checkList(
    checkTuple(checkKey, checkNatural, decodeDueMs, checkNatural, checkClockOffset, checkEnded, checkBytes(Infinity)),
    Infinity,
  ),
  checkNullable(checkNatural),
  checkNullable(checkBytes(Infinity)),
);

/** Deployed rooms put the id of their code before the export. */
const checkDeployedExport = checkTuple(checkNatural, checkBytes(Infinity));

/** What {@link RoomShards} needs from its keyed machine. */
export interface Rooms<State> {
  readonly states: KeyStates<State>;
  readonly group: number;
  readonly machine: string;
  readonly log: LogServices;
  readonly code: DeployedCode<State> | null;
  readonly resultRows: ResultRows;
  /** Returns the state in the version in force; the initial one for undefined. */
  stateOf(stored: StoredKey<State> | undefined): State;
  apply(state: State, command: unknown, at: At, key: string, dueMs?: number): readonly [TimedState<State>, unknown];
  proofs(): readonly UpgradeProof[];
  addProofs(proofs: readonly UpgradeProof[]): void;
  /** Throws if this release cannot convert some of the rooms. */
  requireUpgrades(): void;
  readonly awaitsLeader: (stored: StoredKey<State>) => boolean;
  reservedTest(): ((key: string) => boolean) | undefined;
  /** Wakes the watches of a key. */
  wake(key: string, isDeleted: boolean): void;
  /** Ends the watches of the keys in a span that the log no longer owns. */
  endWatches(span: Span): void;
}

/** A room within a transaction. */
interface RoomDraft<State> {
  /** Undefined if the room is not stored. */
  stored: StoredKey<State> | undefined;
  readonly first: State;
  /** Null until a command has run. */
  next: TimedState<State> | null;
  wasDeleted: boolean;
  readonly effects: Effect[];
}

interface ChangedRoom<State> extends Pick<RoomDraft<State>, "stored" | "wasDeleted"> {
  readonly key: string;
  readonly next: TimedState<State | undefined>;
}

/** Lets the rooms of one machine take part in transactions and moves. */
export class RoomShards<State> implements Shardable<Shape>, Preparing<Shape> {
  readonly rows: RowMachine;
  readonly #rooms: Rooms<State>;
  readonly #states: KeyStates<State>;

  constructor(rooms: Rooms<State>) {
    this.#rooms = rooms;
    this.#states = rooms.states;
    this.rows = this.#describeRows();
  }

  #describeRows(): RowMachine {
    const states = this.#states;
    const prefetch = (key: string): void => (key === "" ? undefined : states.prefetch(key));
    return {
      tables: { rooms: states.rows, timers: states.timers.rows, dates: states.dates.rows },
      onRestored: () => this.#rooms.requireUpgrades(),
      refill: () => states.refill(),
      sweep: () => {
        states.slice.sweep();
        if (!states.rows.isWhole) states.byPosition.sweep();
      },
      prefetchDue: (logTimeMs, dateMs) => {
        states.timers.prefetch(logTimeMs, FIRED_MAX.value, prefetch, this.#rooms.reservedTest());
        states.dates.prefetch(DATE_BASE_MS + dateMs, FIRED_MAX.value, prefetch, this.#rooms.reservedTest());
      },
      prefetchCommand: (bytes) => {
        const command = decodeWithMaps(bytes);
        roomsOfCommand(command).forEach(prefetch);
        if (Array.isArray(command)) this.#rooms.code?.sideRowsOf(command[1]).forEach(prefetch);
      },
      prefetchSpan: (span, keysMax) => states.rows.prefetch(() => this.measure(span, keysMax, Infinity)),
      prefetchChanges: (changes) => checkChanges(decodeTuple(changes)).forEach(([key]) => prefetch(key)),
      prefetchImport: (_span, bytes) => {
        const exported = this.#rooms.code === null ? bytes : checkDeployedExport(decodeTuple(bytes))[1];
        for (const [key] of checkExport(decodeTuple(exported))[2]) prefetch(key);
      },
      estimate: (span, keysMax, bytesMax) =>
        states.rows.isWhole ? this.measure(span, keysMax, bytesMax) : this.#estimate(span, keysMax, bytesMax),
      estimatedKeysMax: () => Infinity,
    };
  }

  #estimate(span: Span, keysMax: number, bytesMax: number): Omit<Measured, "revision"> {
    const roomBytes = ROOM_BYTES + this.#states.rows.meanRowBytes;
    const { from, end } = positionsOfSpan(span);
    let keys = 0;
    for (let position = from; position < end; position++) {
      const count = this.#states.byPosition.countAt(position);
      if (count > 0 && (keys >= keysMax || keys * roomBytes >= bytesMax))
        return { keys, bytes: keys * roomBytes, end: spanOfPositions({ from: position, end }).from };
      keys += count;
    }
    return { keys, bytes: keys * roomBytes, end: span.end };
  }

  stage(at: At, run: (draft: Draft<Shape>) => void): Uint8Array {
    const { changed, effects } = this.#draft(at, run);
    const changes = changed.map(({ key, wasDeleted, next: { state, dueMs } }) => {
      const view = state === undefined ? null : this.#states.cells.codec.encode(state);
      return [key, wasDeleted, at.version, encodeDueMs(dueMs), view && copyOf(plainBytes(view), 0, view.length)];
    });
    if (effects.length > 0) changes.push(["", false, 0, null, effectLists.encode(effects)]);
    return encodeTuple(changes);
  }

  prepare(at: At, run: (draft: Draft<Shape>) => void): () => void {
    const { version, revision } = at;
    const { changed, effects } = this.#draft(at, run);
    return () => {
      for (const { key, stored, wasDeleted, next } of changed) {
        const { state, dueMs } = next;
        const { sessions = NO_SESSIONS, extras = NO_EXTRAS } = (wasDeleted ? undefined : stored) ?? {};
        const content = state === undefined ? undefined : { state, dueMs, version, sessions, revision, extras };
        this.#states.set(key, stored, content, false);
        this.#rooms.wake(key, content === undefined);
      }
      if (effects.length > 0) this.#rooms.log.outbox!.add(effects, revision);
    };
  }

  /** Returns the rooms that `run` has changed. The state of a room that is no longer stored is undefined. */
  #draft(at: At, run: (draft: Draft<Shape>) => void): { changed: ChangedRoom<State>[]; effects: Effect[] } {
    const drafts = new Map<string, RoomDraft<State>>();
    run({ apply: (command) => this.#applyToDraft(drafts, command as readonly [string, unknown], at) });
    const changed: ChangedRoom<State>[] = [];
    const effects: Effect[] = [];
    for (const [key, { stored, first, next, wasDeleted, effects: own }] of drafts) {
      for (const effect of own) effects.push(effect);
      const { state, dueMs } = next!;
      if (!wasDeleted && Object.is(state, first) && (stored === undefined || stored.dueMs === dueMs)) continue;
      const isAbsent = wasDeleted && Object.is(state, this.#rooms.stateOf(undefined));
      changed.push({ key, stored, wasDeleted, next: isAbsent ? { state: undefined, dueMs } : next! });
    }
    return { changed, effects };
  }

  #applyToDraft(drafts: Map<string, RoomDraft<State>>, [key, command]: readonly [string, unknown], at: At): unknown {
    if (key === "") throw new TypeError("a transaction cannot convert keys");
    const rooms = this.#rooms;
    const stored = this.#states.get(key);
    const draft = drafts.get(key) ?? {
      stored,
      first: rooms.stateOf(stored),
      next: null,
      wasDeleted: false,
      effects: [],
    };
    drafts.set(key, draft);
    const last = draft.next === null ? draft.first : draft.next.state;
    const state = last === undefined ? rooms.stateOf(undefined) : last;
    const extras = draft.wasDeleted ? NO_EXTRAS : (stored?.extras ?? NO_EXTRAS);
    const [next, result] = rooms.apply(
      state,
      command,
      atInRoom(at, rooms.group, extras),
      key,
      (draft.next ?? stored)?.dueMs,
    );
    if (next.effects !== undefined) draft.effects.push(...next.effects);
    draft.next = next;
    draft.wasDeleted ||= next.state === undefined;
    return result;
  }

  commit(changes: Uint8Array, { revision }: At): void {
    for (const [key, wasDeleted, version, dueMs, bytes] of checkChanges(decodeTuple(changes))) {
      if (key === "") {
        this.#rooms.log.outbox!.add(effectLists.decode(bytes!), revision);
        continue;
      }
      const stored = this.#states.get(key);
      // Sessions may have ended since the room was staged, so only now take them over.
      const { sessions = NO_SESSIONS, extras = NO_EXTRAS } = (wasDeleted ? undefined : stored) ?? {};
      if (bytes === null) this.#states.set(key, stored, undefined, false);
      else this.#states.replace(key, stored, { dueMs, version, sessions, revision, extras }, bytes);
      this.#rooms.wake(key, bytes === null);
    }
  }

  isOverdue(span: Span, logTimeMs: number): boolean {
    for (const [, rooms] of this.#positions(span))
      if (rooms.some((stored) => inLogTime(logDueMs(stored), this.#rooms.log.date) <= logTimeMs)) return true;
    return false;
  }

  blocksReader(span: Span): boolean {
    if (this.#rooms.code === null) return false;
    for (const [, rooms] of this.#positions(span)) if (rooms.some(this.#rooms.awaitsLeader)) return true;
    return false;
  }

  measure(span: Span, keysMax: number, bytesMax: number): Measured {
    const measured = { keys: 0, bytes: 0, revision: 0, end: span.end };
    for (const [place, rooms] of this.#positions(span, keysMax, bytesMax)) {
      if (measured.keys >= keysMax || measured.bytes >= bytesMax) return { ...measured, end: place.from };
      for (const stored of rooms) {
        measured.keys += 1;
        measured.bytes += ROOM_BYTES + stored.key.length + this.#states.cells.sizeOf(stored);
        measured.revision = Math.max(measured.revision, stored.revision);
      }
      if (!isOneKey(span) && this.#hasPinRow(rooms)) {
        const overflowRows = this.#states.byPosition.countAt(positionsOfSpan(place).from) - rooms.length;
        measured.bytes += overflowRows * ROOM_BYTES;
      }
    }
    return measured;
  }

  size(): Pick<Measured, "keys" | "bytes"> {
    const { size, cells, rows } = this.#states;
    const stateBytes = rows.isWhole ? cells.bytes : size * rows.meanRowBytes;
    return { keys: size, bytes: size === 0 ? 0 : size * ROOM_BYTES + stateBytes };
  }

  findPinned(span: Span): Span | null {
    if (this.#states.pinned.size === 0 && this.#rooms.code === null && this.#states.resultRowCount === 0) return null;
    for (const [place, rooms] of this.#positions(span))
      if (rooms.some(({ sessions }) => sessions.length > 0) || this.#hasPinRow(rooms)) return place;
    return null;
  }

  exportSpan(span: Span, { logTimeMs }: At): Uint8Array {
    if (!POSITION_BOUND.test(span.from) || !POSITION_BOUND.test(span.end))
      throw new TypeError("a range of rooms must begin and end at a position");
    const rooms = this.#list(span).map((stored) => {
      const { key, version, dueMs, revision, sessions, extras } = stored;
      const left = sessions.map((session) => [sessionInRoom(session, this.#rooms.group, extras), true]);
      return [
        key,
        version,
        encodeDueMs(dueMs),
        revision,
        extras.clockOffsetMs,
        [...extras.ended, ...left],
        this.#states.cells.copyBytes(stored),
      ];
    });
    const { machine, log, code } = this.#rooms;
    const luggage = log.outbox?.pack(machine, span) ?? null;
    const exported = encodeTuple([logTimeMs, this.#rooms.proofs(), rooms, log.date?.nowMs ?? null, luggage]);
    return code === null ? exported : encodeTuple([code.id(), exported]);
  }

  importSpan(_span: Span, bytes: Uint8Array, at: At): void {
    const { code } = this.#rooms;
    if (code === null) return this.#import(bytes, at);
    const [codeId, exported] = checkDeployedExport(decodeTuple(bytes));
    code.require(codeId);
    this.#import(exported, at);
  }

  #import(exported: Uint8Array, at: At): void {
    const [leftMs, proofs, rooms, dateMs, luggage] = checkExport(decodeTuple(exported));
    const { date, outbox } = this.#rooms.log;
    if ((dateMs !== null && !date) || (luggage !== null && !outbox))
      throw new TypeError("this group does not have dates and effects yet");
    if (rooms.some(([key]) => this.#states.get(key) !== undefined))
      throw new TypeError("a room to import exists already");
    for (const [key, version, dueMs, revision, offsetMs, ended, bytes] of rooms) {
      // The clock continues where it stopped. Rounding up keeps it from going back; `|| 0` removes −0.
      const extras = { clockOffsetMs: Math.ceil(leftMs + (offsetMs ?? 0) - at.logTimeMs) || 0, ended };
      this.#states.restore(key, { dueMs, version, sessions: NO_SESSIONS, revision, extras }, bytes);
    }
    this.#rooms.addProofs(proofs);
    if (dateMs !== null) date!.raiseTo(dateMs);
    if (luggage !== null) outbox!.unpack(luggage, at.revision);
  }

  dropSpan(span: Span): void {
    for (const stored of this.#list(span)) this.#states.set(stored.key, stored, undefined, false);
    this.#rooms.endWatches(span);
  }

  #hasPinRow(rooms: readonly StoredKey<State>[]): boolean {
    return rooms.some(({ key }) => this.#rooms.resultRows.isPinRow(key));
  }

  #list(span: Span): StoredKey<State>[] {
    return [...this.#positions(span)].flatMap(([, rooms]) => rooms);
  }

  /** Yields the positions of `span` that have rooms, each with its rooms in key order. The limits only guide the reads. */
  *#positions(
    span: Span,
    keysMax: number = Infinity,
    bytesMax: number = Infinity,
  ): Generator<readonly [Span, readonly StoredKey<State>[]]> {
    const states = this.#states;
    if (isOneKey(span)) {
      const stored = states.get(roomOfRoutingKey(span.from));
      if (stored !== undefined && routingKeyOfRoom(stored.key) === span.from) yield [span, [stored]];
      return;
    }
    const { from, end } = positionsOfSpan(span);
    let prefetchedTo = states.rows.isWhole ? end : states.slice.load(from, end, keysMax, bytesMax);
    for (let position = from; position < end; position++) {
      const keys = states.byPosition.keysAt(position);
      if (keys === undefined) continue;
      if (position >= prefetchedTo) prefetchedTo = states.slice.prefetch(position, end);
      yield [
        spanOfPositions({ from: position, end: position + 1 }),
        keys.toSorted(compareKeys).map((key) => states.get(key)!),
      ];
    }
  }
}
