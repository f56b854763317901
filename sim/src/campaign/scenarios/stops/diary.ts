/**
 * A machine that reads its surroundings, in three forms. Each command says what it reads, and which of its outputs depends on
 * that. So a run decides when replicas begin and cease to differ, and all nodes still run the same code.
 */
import { cbor, decodeCbor, encodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import {
  type At,
  fromReducer,
  type MachineDefinition,
  recordImage,
  recordRestore,
  refuse,
  type Room,
  type Shape,
  type StateMachine,
} from "@quorate/machine";

export const DIARY = "diary";
const ALARM_MS = 40;
/** An alarm that is due on all replicas alike takes longer than the next audit, so that it is often due during a stop. */
export const PLAIN_ALARM_MS = 800;

export const FORMS = ["reducer", "rooms", "hand-written"] as const;
export type Form = (typeof FORMS)[number];

/** What differs. `answer` stands for the state together with the result. */
export const WAYS = ["answer", "state", "result", "timer", "check", "refusal", "effect"] as const;
export type Way = (typeof WAYS)[number];

/** What a command reads. A number stands for whether it runs on the node with that id. */
export type Source = "nothing" | "node id" | "process" | "edition" | number;

/** What one process of a node could find out about itself. */
export interface Surroundings {
  readonly node: number;
  /** Counts the processes of the node, so that each replay reads another value. */
  readonly process: number;
  /** Stands for code that was changed without a new version. */
  readonly edition: number;
  /** Called whenever the machine runs in a step. */
  readonly onStep: (revision: number) => void;
}

export interface DiaryCommand {
  readonly word: string;
  readonly way: Way;
  readonly source: Source;
}

export interface DiaryEntry {
  readonly word: string;
  readonly revision: number;
  /** The value that the command has read; 0 if this output does not depend on it. */
  readonly mark: number;
}

export interface Diary {
  readonly entries: readonly DiaryEntry[];
  readonly alarm: { readonly setMs: number; readonly source: Source } | null;
  /** The revisions at which the alarm has rung. */
  readonly rings: readonly number[];
  /** Those that have written, and have not ended. */
  readonly sessions: readonly number[];
}

export interface DiaryShape {
  command: DiaryCommand;
  result: DiaryEntry;
  query: null;
  answer: Diary;
  watch: null;
  event: Diary;
}

const EMPTY: Diary = { entries: [], alarm: null, rings: [], sessions: [] };
const CLIENT: Surroundings = { node: 0, process: 0, edition: 0, onStep: () => undefined };

/** The rooms to which the diary sends its effects. They are deterministic. */
export const inbox: MachineDefinition<Shape> = keyed(
  fromReducer<number, number, null>({
    name: "inbox",
    version: 1,
    initial: 0,
    apply: (sum, mark) => [sum + mark, null],
  }),
) as MachineDefinition<Shape>;

export function defineDiary(form: Form, hasEffects: boolean, where: Surroundings): MachineDefinition<Shape> {
  if (form === "hand-written") return handWritten(where) as MachineDefinition<Shape>;
  const reducer = diaryReducer(hasEffects, where);
  return (form === "rooms" ? keyed(reducer) : reducer) as MachineDefinition<Shape>;
}

export function diaryReducer(
  effects: boolean = false,
  where: Surroundings = CLIENT,
): ReturnType<typeof fromReducer<Diary, DiaryCommand, DiaryEntry>> {
  return fromReducer<Diary, DiaryCommand, DiaryEntry>({
    name: DIARY,
    version: 1,
    initial: EMPTY,
    effects,
    checkCommand: (command) => check(command as DiaryCommand, where),
    apply: (diary, command, at, room) => write(diary, command, at, where, room),
    timer: { dueMs: (diary) => findDueMs(diary, where), fire: (diary, at) => ring(diary, at, where) },
    sessionEndedSince: 1,
    sessionEnded: (diary, session, at) => forget(diary, session, at, where),
  });
}

/** Its codecs give the same bytes as those of the reducer, so a client can use either. */
function handWritten(where: Surroundings): MachineDefinition<DiaryShape> {
  const unchecked = cbor((value) => value as never);
  const create = (diary: Diary): StateMachine<DiaryShape> => ({
    apply(command, at) {
      const [next, entry] = write(diary, command, at, where);
      diary = next;
      return entry;
    },
    query: () => diary,
    dueMs: () => findDueMs(diary, where),
    advance: (at) => void (diary = ring(diary, at, where)),
    sessionEnded: (session, at) => void (diary = forget(diary, session, at, where)),
    image: () => recordImage([encodeCbor(diary)].values()),
  });
  const command = cbor((value) => check(value as DiaryCommand, where));
  return {
    name: DIARY,
    version: 1,
    codecs: { command, result: unchecked, query: unchecked, answer: unchecked, watch: unchecked, event: unchecked },
    create: () => create(EMPTY),
    restore() {
      let diary = EMPTY;
      return recordRestore(
        (bytes) => (diary = decodeCbor(bytes) as Diary),
        () => create(diary),
      );
    },
  };
}

function read(source: Source, { node, process, edition }: Surroundings): number {
  if (typeof source === "number") return Number(node === source);
  return { nothing: 0, "node id": node, process, edition }[source];
}

function check(command: DiaryCommand, where: Surroundings): DiaryCommand {
  if (command.way === "check" && read(command.source, where) % 2 === 1) throw new TypeError("not on this node");
  return command;
}

function write(diary: Diary, command: DiaryCommand, at: At, where: Surroundings, room?: Room): [Diary, DiaryEntry] {
  const { word, way, source } = command;
  const { revision, session, logTimeMs } = at;
  where.onStep(revision);
  const mark = read(source, where);
  if (way === "refusal" && mark % 2 === 1) refuse("not on this node");
  if (way === "effect") room!.send(inbox.name, word.slice(-1), mark);
  const entryFor = (...ways: readonly Way[]): DiaryEntry => ({ word, revision, mark: ways.includes(way) ? mark : 0 });
  const setsAlarm = way === "timer" && (diary.alarm === null || diary.alarm.source === "nothing");
  const next = {
    ...diary,
    entries: [...diary.entries, entryFor("answer", "state")],
    alarm: setsAlarm ? { setMs: logTimeMs, source } : diary.alarm,
    sessions: session === 0 || diary.sessions.includes(session) ? diary.sessions : [...diary.sessions, session],
  };
  return [next, entryFor("answer", "result")];
}

function findDueMs({ alarm }: Diary, where: Surroundings): number {
  if (alarm === null) return Infinity;
  return alarm.setMs + (alarm.source === "nothing" ? PLAIN_ALARM_MS : ALARM_MS * (1 + 3 * read(alarm.source, where)));
}

function ring(diary: Diary, { revision }: At, where: Surroundings): Diary {
  where.onStep(revision);
  return { ...diary, alarm: null, rings: [...diary.rings, revision] };
}

function forget(diary: Diary, session: number, { revision }: At, where: Surroundings): Diary {
  where.onStep(revision);
  return { ...diary, sessions: diary.sessions.filter((each) => each !== session) };
}
