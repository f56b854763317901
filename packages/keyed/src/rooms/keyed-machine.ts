/**
 * Runs one small state machine, a room, for each key. It keeps the rooms' states, timers, sessions and watches. What a
 * command or a timer does to a state is up to the `RoomLogic`.
 *
 * A command for a room takes these steps:
 * 1. `advanceFor` catches up on what is overdue there: first the ends of sessions, then the timer.
 * 2. `apply` reads the state, and converts it if it is of an older version. A room that is not stored has the initial one.
 * 3. The logic returns the next state, its due time and its effects.
 * 4. The machine stores them, and wakes the watches. `undo` can take this step back until the next command.
 *
 * A command with the empty key concerns the machine itself, such as an import. Transactions and moves use `RoomShards`.
 *
 * Invariants:
 * - A command that throws has changed nothing. A timer that throws in one room does not hold up the other rooms.
 * - No timer, and no end of a session, changes the state of a room that a transaction or a move has reserved.
 * - No room is stored in a newer version than the one in force.
 * - A room is stored only once it is imported, or a command has changed its initial state.
 */
import { cbor, checkBytes, checkList, checkTuple, type EntryTime, guards, sameBytes } from "@quorate/base";
import { hasKey, routingKeyOfRoom, spanOfKey } from "@quorate/ranges";
import {
  allKnown,
  type At,
  countSealedValues,
  DATE_BASE_MS,
  type EnterKey,
  type FirstCalls,
  type Image,
  isDate,
  isReplicaFailure,
  type LogServices,
  type MachineContext,
  type PostponeFailure,
  rulesOf,
  type SideRow,
  type Soon,
  type StateMachine,
  StateWatches,
  type TimedState,
  type Watcher,
  whenKnown,
} from "@quorate/machine";
import type { RoomLogic } from "./room-logic.ts";
import { AnswerPieces } from "./answer-pieces.ts";
import {
  type FullKeyedShape,
  type KeyedConvertCommand,
  type KeyedPageQuery,
  type RestartTimers,
  type RoomKind,
  TIMER_DUE,
} from "./definition.ts";
import { type KeyedHead, keyedImage, keyedImageWithoutRows, keyedParts } from "./image.ts";
import { FIRED_MAX, type KeyStates } from "./key-states.ts";
import { listOutdatedKeys, listStoppedTimers } from "./key-lists.ts";
import { readPage } from "./key-pages.ts";
import { atInRoom, type EndedSession, logDueMs, NO_EXTRAS, sessionInRoom } from "./room-extras.ts";
import {
  isRoomDeletion,
  isRoomEdit,
  recordOfRoom,
  type RoomEdit,
  type RoomEditResult,
  roomOfRecord,
} from "./room-edits.ts";
import { type FeedRequest, RoomFeed } from "./room-feed.ts";
import { RoomShards } from "./room-shards.ts";
import { isRestart } from "./machine-commands.ts";
import { LeaderView } from "./leader-view.ts";
import { isRunRecordPiece, isRoomUpload, RoomUploads } from "./room-uploads.ts";
import { type KeyState, NO_SESSIONS, type StoredKey } from "./stored-key.ts";
import {
  checkUpgradeProofs,
  findUnprovenKeys,
  neededProofs,
  PROOF_TIME,
  proveUpgrades,
  requireUpgrades,
  type UpgradeProof,
  type Upgrader,
} from "./upgrade-proofs.ts";
import { DEPLOYED_RESULTS, REDUCER_RESULTS, type ResultRows } from "./result-rows.ts";
import { RESULT_VERSION } from "./hidden-rows.ts";
import { RoomFirstCalls } from "./room-first-calls.ts";

/** The input of an upgrade: the new initial state, if the leader knows it, and the proofs of the steps. */
const upgradeInputCodec = cbor(checkTuple(checkList(checkBytes(Infinity), 1), checkUpgradeProofs));

/** What a keyed machine consists of. */
export interface KeyedMachineParts<State, Command, Result, Query, Answer> {
  readonly kind: RoomKind<State, Command, Result, Query, Answer>;
  readonly context: MachineContext;
  readonly states: KeyStates<State>;
  readonly warn: (what: string) => void;
}

/** The result of a conversion, and what it depends on. */
interface Conversion<State> {
  readonly from: State;
  readonly version: number;
  readonly logVersion: number | undefined;
  readonly result: TimedState<State>;
}

export class KeyedMachine<State, Command, Result, Query, Answer> implements StateMachine<
  FullKeyedShape<State, Command, Result, Query, Answer>
> {
  readonly leaderView: LeaderView<State>;
  /** Null for deployed rooms, whose calls have their key inside. */
  readonly firstCalls: FirstCalls | null;
  readonly #kind: RoomKind<State, Command, Result, Query, Answer>;
  readonly #context: MachineContext & LogServices;
  readonly #group: number;
  #logic: RoomLogic<State, Command, Result, Query, Answer>;
  readonly #states: KeyStates<State>;
  /** The state of every key that is not in `#states`, in the format of `#version`. */
  #initial: State;
  #initialBytes: Uint8Array;
  #proofs: readonly UpgradeProof[];
  /** The version in force. */
  #version: number;
  readonly #watches = new Map<string, StateWatches<State>>();
  readonly #feed: RoomFeed<State>;
  readonly #pieces: AnswerPieces;
  readonly #uploads: RoomUploads;
  /** For busy keys of an older version, by `StoredKey.decoded`. */
  readonly #conversions = new WeakMap<object, Conversion<State>>();
  /** The key of the last command, and its content before that command, for `undo`. */
  #lastKey = "";
  #lastContent: KeyState<State> | undefined;
  #unsend: (() => void) | null = null;

  /** @throws QuorateError `LOG_OLDER` if this release cannot convert some of the keys. */
  constructor(parts: KeyedMachineParts<State, Command, Result, Query, Answer>, head: KeyedHead, version: number) {
    this.#kind = parts.kind;
    this.#context = parts.context;
    this.#group = parts.context.group ?? 1;
    this.#logic = parts.kind.logicOf(parts.context);
    this.#states = parts.states;
    this.#initialBytes = head.initial;
    this.#initial = this.#logic.decode(head.initial);
    this.#proofs = head.proofs;
    this.#version = version;
    this.#pieces = new AnswerPieces(parts.kind.name, parts.context.resultBytesMax);
    this.#uploads = new RoomUploads(head.uploads);
    this.leaderView = new LeaderView(
      parts.states,
      this.#uploads,
      () => this.#reservedTest(),
      (key) => this.#timerYields(key),
    );
    parts.states.byPosition.isUnlisted = (key) => this.#resultRows.isOverflowRow(key);
    this.firstCalls = this.#logic.code === null ? new RoomFirstCalls(parts.states) : null;
    parts.states.onDate = (dueMs) => this.#logic.code?.noteTimer(dueMs - DATE_BASE_MS);
    const peek = (stored: StoredKey<State>): Soon<State> => this.#present(this.#peek(stored), stored.key);
    this.#feed = new RoomFeed({ ...parts, name: parts.kind.name, peek });
    parts.states.cells.isWatched = (key) => this.#watches.size > 0 && this.#watches.has(key);
    requireUpgrades(this.#upgrader(), head.proofs);
    const warning = findUnprovenKeys(this.#upgrader(), head.proofs);
    if (warning !== null) parts.warn(warning);
  }

  apply([key, command]: readonly [string, Command], at: At): Result {
    if (key === "") return this.#applyToMachine(command, at) as Result;
    const stored = this.#states.get(key);
    const before = this.#read(stored);
    const state = this.#stateOf(stored, before);
    const roomAt = atInRoom(at, this.#group, before?.extras ?? NO_EXTRAS);
    const [next, result] = this.#logic.apply(state, command, roomAt, key, before?.dueMs);
    this.#lastKey = key;
    this.#lastContent = before;
    // A key whose state is still the initial one needs no memory.
    if (before !== undefined || next.state !== state) {
      const sessions = before?.sessions ?? NO_SESSIONS;
      const keepsSessions =
        at.session === 0 || !this.#logic.handlesSessionEnd(at.version) || sessions.includes(at.session);
      const nextSessions = keepsSessions ? sessions : [...sessions, at.session].sort((one, other) => one - other);
      this.#set(key, stored, before, this.#contentOf(next, before, nextSessions, at));
    }
    if (next.sideRows !== undefined) this.#storeSideRows(next.sideRows, at);
    this.#unsend = this.#logic.send(next, at);
    return result;
  }

  get #resultRows(): ResultRows {
    return this.#logic.code === null ? REDUCER_RESULTS : DEPLOYED_RESULTS;
  }

  /** They bypass the feed, whose history of deletions they would fill. */
  #storeSideRows(rows: readonly SideRow<State>[], at: At): void {
    for (const { key, state, ttlMs } of rows) {
      const content = this.#contentOf({ state, dueMs: at.logTimeMs + ttlMs }, undefined, NO_SESSIONS, at);
      this.#states.set(key, this.#states.get(key), content, false);
    }
  }

  undo(): void {
    const stored = this.#states.get(this.#lastKey);
    this.#set(this.#lastKey, stored, this.#read(stored), this.#lastContent);
    this.#unsend?.();
    this.#unsend = null;
  }

  forgetUndo(): void {
    this.#lastKey = "";
    this.#lastContent = undefined;
    this.#unsend = null;
    this.#states.byPosition.endBatch();
  }

  needsMemory([key, command]: readonly [string, Command], at: At): boolean {
    if (key === "") return isRunRecordPiece(command) ? command.bytes.length > 0 : !isRoomDeletion(command);
    const mayPin = at.session !== 0 && this.#logic.handlesSessionEnd(at.version) && !this.#states.rows.isWhole;
    const growth = this.#weighGrowth(key, command, at);
    return growth > 0 || (growth === 0 && mayPin && this.#states.get(key)?.sessions.length === 0);
  }

  freesSpace([key, command]: readonly [string, Command], at: At): boolean {
    return key === "" ? isRoomDeletion(command) : this.#weighGrowth(key, command, at) < 0;
  }

  countImportedValues([key, command]: readonly [string, Command], session: number): number {
    if (key !== "") return 0;
    if (isRoomEdit(command)) return command.record === null ? 0 : countSealedValues(command.record[0]);
    const state = isRoomUpload(command) ? this.#uploads.peekWhole(session, command) : null;
    return state === null ? 0 : countSealedValues(state);
  }

  /** Runs the reducer on trial. Creating or deleting a room counts as infinite. */
  #weighGrowth(key: string, command: Command, at: At): number {
    // A run record may follow others that the state does not have yet.
    if (this.#logic.growthOf !== undefined) return this.#logic.growthOf(command);
    const stored = this.#states.get(key);
    const state = this.#stateOf(stored, this.#read(stored));
    const [{ state: next }] = this.#logic.apply(
      state,
      command,
      atInRoom(at, this.#group, stored?.extras ?? NO_EXTRAS),
      key,
    );
    if (next === undefined) return -Infinity;
    if (next === state) return 0;
    return stored === undefined ? Infinity : this.#logic.weigh(next) - this.#logic.weigh(state);
  }

  dueMs(): number {
    const isReserved = this.#reservedTest();
    const dateMs = this.#logic.timers === null ? Infinity : this.#states.dates.dueMs(isReserved);
    const dueMs = Math.min(this.#states.timers.dueMs(isReserved), dateMs);
    return dueMs === Infinity || !this.#context.date ? dueMs : Math.min(dueMs, this.#logic.inLogTime(dateMs));
  }

  advance(at: At, enter?: EnterKey, postpone?: PostponeFailure): void {
    const keys = this.#states.timers.readDue(at.logTimeMs, FIRED_MAX.value, this.#reservedTest());
    if (this.#context.date && this.#logic.timers !== null) {
      for (const [dueMs, key] of this.#states.dates.list(this.#reservedTest())) {
        if (keys.length === FIRED_MAX.value || !this.#logic.isDue(dueMs, at)) break;
        keys.push(key);
      }
    }
    updateEach(this.#context, keys, (key) => this.#catchUp(key, at, enter, postpone));
  }

  dueMsFor([key]: readonly [string, Command]): number {
    const stored = this.#states.get(key);
    const dueMs = stored === undefined ? Infinity : logDueMs(stored);
    return this.#logic.timers === null && isDate(dueMs) ? Infinity : this.#logic.inLogTime(dueMs);
  }

  advanceFor([key]: readonly [string, Command], at: At, enter?: EnterKey): void {
    this.#catchUp(key, at, enter);
  }

  sessionEnded(session: number, at: At, enter?: EnterKey, postpone?: PostponeFailure): void {
    this.#uploads.sessionEnded(session);
    const isReserved = this.#reservedTest();
    updateEach(this.#context, this.#states.keysOf(session), (key) => {
      const stored = this.#states.get(key)!;
      const before = this.#states.read(stored);
      const others = before.sessions.filter((each) => each !== session);
      const sessions = others.length === 0 ? NO_SESSIONS : others;
      const ended = [sessionInRoom(session, this.#group, before.extras), false] as const;
      if (isReserved?.(key) !== true) return this.#endSession(key, { ...before, sessions }, ended, at, enter, postpone);
      const extras = { ...before.extras, ended: [...before.extras.ended, ended] };
      this.#set(key, stored, before, { ...before, sessions, extras });
    });
  }

  shardable(): RoomShards<State> {
    return new RoomShards({
      states: this.#states,
      group: this.#group,
      machine: this.#kind.name,
      log: this.#context,
      code: this.#logic.code,
      resultRows: this.#resultRows,
      stateOf: (stored) => this.#stateOf(stored, this.#read(stored)),
      apply: (state, command, ...rest) => this.#logic.apply(state, command as Command, ...rest),
      proofs: () => neededProofs(this.#proofs, this.#states),
      addProofs: (proofs) => this.#addProofs(proofs),
      requireUpgrades: () => requireUpgrades(this.#upgrader(), this.#proofs),
      awaitsLeader: (stored) => this.#awaitsLeader(stored),
      reservedTest: () => this.#reservedTest(),
      wake: (key, isDeleted) => {
        if (this.#watches.size > 0) this.#watches.get(key)?.wake();
        if (isDeleted || this.#feed.isWatched) this.#feed.noteChange(key, isDeleted);
      },
      endWatches: (span) => {
        this.#feed.noteMove(span);
        for (const [key, watches] of this.#watches) if (hasKey(span, routingKeyOfRoom(key))) watches.wake();
      },
    });
  }

  upgradeInput(version: number): Uint8Array {
    // A release knows the initial state of its newest version only.
    const initial = version === this.#kind.version ? [encodeCopy(this.#logic, this.#logic.initialState())] : [];
    // For the other versions, the step converts the present one. If that throws here instead, no replica gets stuck.
    let converted = this.#initial;
    for (let next = this.#version + 1; next <= version - initial.length; next++)
      converted = this.#logic.decode(encodeCopy(this.#logic, this.#logic.upgrade(converted, next).state));
    return upgradeInputCodec.encode([initial, proveUpgrades(this.#upgrader(), this.#initial, this.#version, version)]);
  }

  /**
   * Replaces only the initial state. Converting all keys in one step would take too long, so `#convert`
   * converts the state of a key when it is next used.
   */
  upgrade({ version }: At, input?: Uint8Array): void {
    const [[initial], proofs] = input === undefined ? [[], []] : upgradeInputCodec.decode(input);
    // Decode the state anew, as a restore does. `apply` compares it by reference with the next state
    // of a key, and `upgrade` and `apply` of the reducer may both return the same constant.
    this.#initialBytes = initial ?? encodeCopy(this.#logic, this.#logic.upgrade(this.#initial, version).state);
    this.#initial = this.#logic.decode(this.#initialBytes);
    // The leader may have made the input before an earlier version came into force.
    this.#addProofs(proofs);
    this.#version = version;
    for (const watches of this.#watches.values()) watches.wake();
    this.#feed.noteUnknownChanges();
  }

  onNewLogRules(): void {
    this.#logic = this.#kind.logicOf(this.#context);
  }

  /** Must be called when `RoomLogic.present` may give other results. */
  noteNewCode(): void {
    for (const watches of this.#watches.values()) watches.repeat();
    this.#feed.noteUnknownChanges();
  }

  entriesLost(): void {
    this.#feed.noteUnknownChanges();
  }

  /** See `ExtendedMachine`. */
  listStoppedTimers(): readonly string[] {
    return [...this.#states.stopped];
  }

  oldestVersion(): number {
    return Math.min(this.#version, ...this.#states.versions.keys());
  }

  /** The answer, or that of a watch, is a `Later` if the logic has returned one. */
  query(
    query: FullKeyedShape<State, Command, Result, Query, Answer>["query"],
    at: At,
  ): FullKeyedShape<State, Command, Result, Query, Answer>["answer"] {
    return this.#answer(query, at) as FullKeyedShape<State, Command, Result, Query, Answer>["answer"];
  }

  #answer(
    query: FullKeyedShape<State, Command, Result, Query, Answer>["query"],
    at: At,
  ): Soon<FullKeyedShape<State, Command, Result, Query, Answer>["answer"]> {
    if ("piece" in query) {
      const { piece, ...whole } = query;
      return this.#pieces.read(whole, piece, () => this.#answer(whole, at));
    }
    switch (query.kind) {
      case "ask":
      case "peek": {
        const { kind, key } = query;
        const stored = this.#states.get(key);
        if (stored !== undefined && !("ignoresTimer" in query)) this.#requireFired(stored);
        return whenKnown(
          this.#logic.ask(this.#stateOf(stored, this.#read(stored)), query.query, key, this.#version),
          (answer) => (kind === "ask" ? { kind, answer } : { kind, answer, isStored: stored !== undefined }),
        );
      }
      case "page":
        return this.#readPage(query, at);
      case "ranking":
        return this.#feed.ranking.read(this.#states, query, at.revision);
      case "outdated":
        return listOutdatedKeys(this.#states, this.#version, query);
      case "stopped":
        return listStoppedTimers(this.#states, (stored) => this.#findRestart(stored) !== null, query);
    }
  }

  watch(key: string | FeedRequest, wake: () => void): Watcher<State> {
    // The public types know only the watch of one room.
    if (typeof key !== "string") return this.#feed.watch(key, wake) as Watcher<State>;
    const watches = this.#watches.getOrInsertComputed(key, () => new StateWatches<State>());
    const span = spanOfKey(routingKeyOfRoom(key));
    const { pull, close } = watches.open(() => {
      // After a move, the client continues at the new owner.
      this.#context.ranges?.requireOwned(this.#kind.name, span);
      return this.#currentState(key);
    }, wake);
    return {
      pull: (bytesMax) => allKnown(pull(bytesMax).map((state) => this.#present(state, key))) as readonly State[],
      close: () => {
        close();
        if (watches.size === 0 && this.#watches.get(key) === watches) this.#watches.delete(key);
      },
    };
  }

  image(): Image {
    const head = {
      initial: this.#initialBytes,
      proofs: neededProofs(this.#proofs, this.#states),
      uploads: this.#uploads.open,
    };
    if (this.#states.rows.isApart) return keyedImageWithoutRows(head, this.#states);
    return keyedImage(head, this.#states.cells.freeze());
  }

  parts(): Iterable<readonly [key: string, bytes: Uint8Array]> {
    return keyedParts(this.#states.cells.freeze());
  }

  #read(stored: StoredKey<State> | undefined): KeyState<State> | undefined {
    return stored === undefined ? undefined : this.#states.read(stored);
  }

  #currentState(key: string): State {
    const stored = this.#states.get(key);
    return this.#stateOf(stored, this.#read(stored));
  }

  #present(state: State, key: string): Soon<State> {
    return this.#logic.present(state, key) as Soon<State>;
  }

  #awaitsLeader({ key, dueMs }: StoredKey<State>): boolean {
    if (this.#logic.timers !== null || !isDate(dueMs)) return false;
    return dueMs - DATE_BASE_MS <= (this.#context.date?.nowMs ?? -1) && !this.#timerYields(key);
  }

  /** Deploy rule 29. */
  #timerYields(key: string): boolean {
    const sinceMs = this.#context.ranges?.claimedSinceMs?.(this.#kind.name, routingKeyOfRoom(key)) ?? Infinity;
    return sinceMs < Infinity && this.#logic.timerYieldsTo?.(this.#currentState(key), sinceMs) === true;
  }

  /** A strong read must not find a sale open after its end (deploy rule 19). */
  #requireFired(stored: StoredKey<State>): void {
    const { ranges } = this.#context;
    if (this.#awaitsLeader(stored) && ranges?.readWaitsUpTo !== 0) throw TIMER_DUE;
  }

  #encodeRecord(state: State): Uint8Array {
    const { code } = this.#logic;
    return encodeCopy(this.#logic, code === null ? state : code.toExport(state));
  }

  #toImport(state: State): State {
    return this.#logic.toImport === undefined ? state : this.#logic.toImport(state);
  }

  /** For scans, which must not make all rooms busy. */
  #peek(stored: StoredKey<State>): State {
    return this.#stateOf(stored, { ...stored, state: this.#states.cells.peek(stored) });
  }

  /** Returns the state of a key in the format of the version in force. */
  #stateOf(stored: StoredKey<State> | undefined, content: KeyState<State> | undefined): State {
    return content === undefined ? this.#initial : this.#convert(stored!, content).state;
  }

  /** Returns a stored state and its due time, converted to the version in force. */
  #convert({ decoded }: StoredKey<State>, content: KeyState<State>): TimedState<State> {
    const version = this.#version;
    if (content.version === version) return content;
    if (content.version > version) throw new Error(`a room has version ${content.version}, and ${version} is in force`);
    const { logVersion } = this.#context;
    const known = decoded === null ? undefined : this.#conversions.get(decoded);
    if (known?.version === version && known.logVersion === logVersion && Object.is(known.from, content.state))
      return known.result;
    const { clockReads } = guards;
    const result = this.#upgradeState(content, content.version, version);
    // A result that may contain the time is valid only for the present entry. Other replicas convert the room later.
    if (decoded !== null && clockReads === guards.clockReads)
      this.#conversions.set(decoded, { from: content.state, version, logVersion, result });
    return result;
  }

  #upgradeState(timed: TimedState<State>, from: number, to: number, time?: EntryTime): TimedState<State> {
    let converted = timed;
    for (let version = from + 1; version <= to; version++)
      converted = this.#logic.upgrade(converted.state, version, time);
    return converted;
  }

  #upgrader(): Upgrader<State> {
    const convertAt = (time: EntryTime) => (state: State, from: number, to: number) =>
      this.#upgradeState({ state, dueMs: Infinity }, from, to, time).state;
    const { name, version, versionMin = version, hasUpgrade } = this.#kind;
    return {
      name,
      versionMin,
      hasUpgrade,
      states: this.#states,
      convert: convertAt({ ...PROOF_TIME, isUniform: rulesOf(this.#context.logVersion).fixesSurroundings }),
      convertLocally: convertAt(PROOF_TIME),
    };
  }

  #applyToMachine(command: unknown, at: At): unknown {
    if (isRoomEdit(command)) return this.#edit(command, at);
    if (isRunRecordPiece(command)) {
      this.forgetUndo();
      return this.#uploads.addRunRecordPiece(command);
    }
    if (isRestart(command)) return this.#restartTimers(command);
    if (!isRoomUpload(command)) return this.#convertKeys(command as KeyedConvertCommand[1]);
    this.forgetUndo();
    return this.#uploads.add(at.session, command, (edit) => this.#edit(edit, at));
  }

  #edit({ replaceRoom: key, record, overwrites }: RoomEdit, at: At): RoomEditResult {
    this.forgetUndo();
    const stored = this.#states.get(key);
    if (record === null && stored === undefined) return "absent";
    if ((record?.[1] ?? at.version) !== at.version) return "other-version";
    let next = record === null ? undefined : roomOfRecord(record, this.#logic, at);
    if (next !== undefined) next = { ...next, state: this.#toImport(next.state) };
    if (stored !== undefined && !overwrites) {
      const bytes = encodeCopy(this.#logic, this.#toImport(this.#peek(stored)));
      return record !== null && sameBytes(bytes, record[0]) ? "done" : "exists";
    }
    this.#set(key, stored, this.#read(stored), next);
    return "done";
  }

  /** Stores keys in the version in force. Returns those for which `upgrade` threw. */
  #convertKeys({ convert: keys }: KeyedConvertCommand[1]): readonly string[] {
    const failed: string[] = [];
    const changes: (() => void)[] = [];
    for (const key of new Set(keys)) {
      const stored = this.#states.get(key);
      if (stored === undefined || stored.version === this.#version || this.#reservedTest()?.(key) === true) continue;
      try {
        const before = this.#states.read(stored);
        const next = this.#contentOf(this.#convert(stored, before), before, before.sessions, before);
        changes.push(() => this.#set(key, stored, before, next));
      } catch (error) {
        if (isReplicaFailure(error, this.#context.logVersion)) throw error;
        failed.push(key);
      }
    }
    // Only now, because a command that throws must not have changed anything.
    for (const change of changes) change();
    this.forgetUndo();
    return failed;
  }

  #restartTimers({ restartTimers: keys }: RestartTimers): readonly string[] {
    const reserved: string[] = [];
    const changes: (() => void)[] = [];
    for (const key of new Set(keys)) {
      const stored = this.#states.get(key);
      const timed = stored === undefined ? null : this.#findRestart(stored);
      if (timed === null) continue;
      if (this.#reservedTest()?.(key) === true) {
        reserved.push(key);
        continue;
      }
      const before = this.#states.read(stored!);
      const next = stored!.version === this.#version ? { state: before.state, dueMs: timed.dueMs } : timed;
      changes.push(() => this.#set(key, stored, before, this.#contentOf(next, before, before.sessions, before)));
    }
    // Only now, because a command that throws must not have changed anything.
    for (const change of changes) change();
    this.forgetUndo();
    return reserved;
  }

  /** Returns the state of a key with the due time that it asks for, if its timer is off; otherwise null. */
  #findRestart(stored: StoredKey<State>): TimedState<State> | null {
    if (stored.dueMs !== Infinity) return null;
    const state = this.#states.cells.peek(stored);
    try {
      const converted = this.#upgradeState({ state, dueMs: Infinity }, stored.version, this.#version);
      const timed = this.#logic.timed(converted.state, this.#version);
      return timed.dueMs === Infinity ? null : timed;
    } catch (error) {
      if (isReplicaFailure(error, this.#context.logVersion)) throw error;
      // The next command for this key meets the same error, and reports it.
      return null;
    }
  }

  /** Returns the test for the keys that must not change now (rule 30); undefined if there are none. */
  #reservedTest(): ((key: string) => boolean) | undefined {
    const { ranges } = this.#context;
    if (ranges?.hasReserved !== true) return undefined;
    return (key) => ranges.isReserved(this.#kind.name, routingKeyOfRoom(key));
  }

  /** Runs what is due for `key`: first the ends of sessions that had to wait, then the timer. */
  #catchUp(key: string, at: At, enter: EnterKey | undefined, postpone?: PostponeFailure): void {
    for (let stored = this.#states.get(key); stored !== undefined; stored = this.#states.get(key)) {
      const [first, ...ended] = stored.extras.ended;
      if (first === undefined)
        return this.#logic.isDue(logDueMs(stored), at) ? this.#fire(key, at, enter, postpone) : undefined;
      const content = { ...this.#states.read(stored), extras: { ...stored.extras, ended } };
      this.#endSession(key, content, first, at, enter, postpone);
    }
  }

  /** @param before - the content of the key without the session. */
  #endSession(
    key: string,
    before: KeyState<State>,
    [session, isMove]: EndedSession,
    at: At,
    enter: EnterKey | undefined,
    postpone: PostponeFailure | undefined,
  ): void {
    // Remove the session first, so that the key does not keep it if `upgrade` or `sessionEnded`
    // throws.
    this.#set(key, this.#states.get(key), before, before);
    enter?.(key);
    postponing(this.#context, postpone, () => {
      const stored = this.#states.get(key);
      const roomAt = atInRoom(isMove ? { ...at, isMove } : at, this.#group, before.extras);
      const next = this.#logic.sessionEnded(this.#stateOf(stored, before), session, roomAt, key);
      this.#set(key, stored, before, this.#contentOf(next, before, before.sessions, at));
      this.#logic.send(next, at);
    });
  }

  /** Fires the timer of `key`, which is due. */
  #fire(key: string, at: At, enter: EnterKey | undefined, postpone?: PostponeFailure): void {
    const due = this.#states.get(key)!;
    if (due.version === RESULT_VERSION || this.#logic.isSideRow?.(key) === true)
      return this.#states.set(key, due, undefined, false);
    const before = this.#states.read(due);
    const { timers } = this.#logic;
    if (timers === null) {
      // A timer that was postponed gets its date back, at which the leader finds it.
      const { dueMs } = this.#logic.timed(before.state, at.version);
      return this.#set(key, this.#states.get(key), before, { ...before, dueMs });
    }
    // Turn the timer off first. If `upgrade` or `fire` throws, the timer then stays off until the
    // next command, the end of a session, or `retryMs`.
    const roomAt = atInRoom(at, this.#group, before.extras);
    this.#set(key, this.#states.get(key), before, {
      ...before,
      dueMs: roomAt.logTimeMs + timers.retryMs,
    });
    if (timers.retryMs === Infinity) this.#states.noteStopped(key);
    enter?.(key);
    postponing(this.#context, postpone, () => {
      const stored = this.#states.get(key)!;
      const current = this.#convert(stored, before);
      // The conversion to a newer version may have moved the due time.
      const next = this.#logic.isDue(current.dueMs, roomAt) ? timers.fire(current.state, roomAt, key) : current;
      this.#set(key, stored, before, this.#contentOf(next, before, before.sessions, at));
      this.#logic.send(next, at);
    });
  }

  /** A state of undefined removes the key. */
  #contentOf(
    { state, dueMs }: TimedState<State>,
    before: KeyState<State> | undefined,
    sessions: readonly number[],
    at: Pick<At, "revision">,
  ): KeyState<State> | undefined {
    if (state === undefined) return undefined;
    const hasRevisions = rulesOf(this.#context.logVersion).roomsHaveRevisions;
    const revision =
      before !== undefined && Object.is(state, before.state) ? before.revision : hasRevisions ? at.revision : 0;
    return { state, dueMs, version: this.#version, sessions, revision, extras: before?.extras ?? NO_EXTRAS };
  }

  #addProofs(proofs: readonly UpgradeProof[]): void {
    const added = proofs.filter(([step]) => this.#proofs.every(([known]) => known !== step));
    this.#proofs = neededProofs([...this.#proofs, ...added], this.#states).sort(([one], [other]) => one - other);
  }

  #readPage(
    query: KeyedPageQuery<Query>,
    at: At,
  ): Soon<FullKeyedShape<State, Command, Result, Query, Answer>["answer"]> {
    const { content } = query;
    const { rooms, next } = readPage(this.#kind.name, this.#states, this.#context.ranges ?? null, query);
    const values = (content === "keys" ? [] : rooms).map((stored): Soon<State | Answer> => {
      const state = this.#peek(stored);
      if (content === "records") return recordOfRoom(this.#encodeRecord(state), stored, this.#group, at) as Answer;
      if (typeof content === "string") return this.#present(state, stored.key);
      return this.#logic.ask(state, content.query, stored.key, this.#version);
    });
    const keys = rooms.map(({ key }) => key);
    return whenKnown(allKnown(values), (known) => ({ kind: "page", keys, values: known, next }));
  }

  #set(
    key: string,
    stored: StoredKey<State> | undefined,
    before: KeyState<State> | undefined,
    next: KeyState<State> | undefined,
  ): void {
    const isSameState = Object.is(next?.state, before?.state);
    this.#states.set(key, stored, next, isSameState);
    if (isSameState) return;
    if (this.#watches.size > 0) this.#watches.get(key)?.wake();
    if (next === undefined || this.#feed.isWatched) this.#feed.noteChange(stored?.key ?? key, next === undefined);
  }
}

export function encodeCopy<State>(reducer: { encode(state: State): Uint8Array }, state: State): Uint8Array {
  return new Uint8Array(reducer.encode(state));
}

/** Calls `step`, which changes nothing if it throws. */
function postponing({ logVersion }: MachineContext, postpone: PostponeFailure | undefined, step: () => void): void {
  try {
    step();
  } catch (error) {
    if (postpone === undefined || !isReplicaFailure(error, logVersion)) throw error;
    postpone(error);
  }
}

/**
 * Calls `step` for each key. If `step` throws for one key, the other keys are still updated. The
 * first error is thrown at the end, so that it is reported.
 *
 * A failure of this replica is thrown immediately, because other replicas
 * may succeed.
 */
function updateEach({ logVersion }: MachineContext, keys: readonly string[], step: (key: string) => void): void {
  const errors: unknown[] = [];
  for (const key of keys) {
    try {
      step(key);
    } catch (error) {
      if (isReplicaFailure(error, logVersion)) throw error;
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
}
