/** Machines whose bugs can be switched on for single words and nodes. */
import { keyed } from "@quorate/keyed";
import { fromReducer, type MachineDefinition, type Room, type Shape } from "@quorate/machine";
import { journal } from "../journal.ts";

export const ALARM_MS = 200;
/** By its name, this machine counts as one of Quorate's own. The log cannot stop it, so a difference in it halts replicas. */
export const BUILT_IN = "quorate.notes";
/** Each fails the command on all replicas alike. */
export const MISTAKES = ["throws", "changes a list", "changes a map", "reads the date", "returns a function"] as const;

/** The bugs of the application, by word, and the nodes on which they show. */
export class Flaws {
  /** The words whose call has returned on some node. */
  readonly completed: Set<string> = new Set();
  /** By the name of a function, a space and a word. */
  readonly overflows: Map<string, readonly number[]> = new Map();
  readonly wrongResults: Map<string, number> = new Map();
  /** These words leave another state on each node. */
  readonly impure: Set<string> = new Set();
  fullNodes: readonly number[] = [];
  /** Runs whenever a node applies a note that has no mistake. */
  onApply: (node: number, logTimeMs: number) => void = () => undefined;
  failingImage = 0;
  /** Runs whenever a node makes an image of the journal. */
  onImage: (node: number) => void = () => undefined;
  failingRestore = 0;
  /** Whether a failing restore exhausts the stack. */
  restoreOverflows = false;
}

interface Notes {
  readonly words: readonly string[];
  readonly salts: ReadonlyMap<string, number>;
  readonly alarm: { readonly word: string; readonly dueMs: number; readonly stalls: boolean } | null;
}

export interface NoteCommand {
  readonly word: string;
  /** The timer adds this word, unless another command comes first. */
  readonly alarm?: string;
  /** Whether the timer stays due instead. */
  readonly stalls?: boolean;
  readonly mistake?: (typeof MISTAKES)[number];
  /** Makes the result this long. */
  readonly resultLength?: number;
}

type NotesDefinition = ReturnType<typeof fromReducer<Notes, NoteCommand, unknown, boolean, Notes>>;

export function notes(name: string, flaws: Flaws = new Flaws(), node = 0): NotesDefinition {
  return fromReducer<Notes, NoteCommand, unknown, boolean, Notes>({
    name,
    version: 1,
    initial: { words: [], salts: new Map(), alarm: null },
    checkCommand(command) {
      mayOverflow(flaws, node, `checkCommand ${(command as NoteCommand).word}`);
      return command as NoteCommand;
    },
    apply(state, { word, alarm, stalls = false, mistake, resultLength = 0 }, { logTimeMs }, room) {
      if (mistake !== undefined) return [{ ...state, words: [...state.words, word] }, err(mistake, state, room!)];
      flaws.onApply(node, logTimeMs);
      complete(flaws, node, "apply", word);
      const next = {
        words: [...state.words, word],
        salts: flaws.impure.has(word) ? new Map(state.salts).set(word, node) : state.salts,
        alarm: alarm === undefined ? null : { word: alarm, dueMs: logTimeMs + ALARM_MS, stalls },
      };
      return [next, flaws.wrongResults.get(word) === node ? "wrong" : "".padEnd(resultLength)];
    },
    timer: {
      dueMs: ({ alarm }) => alarm?.dueMs ?? Infinity,
      fire(state) {
        const { word, stalls } = state.alarm!;
        if (stalls) return state;
        complete(flaws, node, "fire", word);
        return { ...state, words: [...state.words, word], alarm: null };
      },
    },
    query(state, throws) {
      if (throws) throw new Error("as ordered");
      return state;
    },
  });
}

/** Returns the machines of one process. */
export function machinesOf(flaws: Flaws, node: number): readonly MachineDefinition<Shape>[] {
  const failOn = (failing: number, overflows = false): void => {
    if (failing === node) throw overflows ? createOverflow() : new Error("as ordered");
  };
  const own = journal({
    onApply: (word) => complete(flaws, node, "apply", word),
    onImage: () => {
      flaws.onImage(node);
      failOn(flaws.failingImage);
    },
    onRestore: () => failOn(flaws.failingRestore, flaws.restoreOverflows),
  });
  const reducers = [notes("notes", flaws, node), notes(BUILT_IN, flaws, node), keyed(notes("rooms", flaws, node))];
  return [own, ...reducers] as MachineDefinition<Shape>[];
}

function complete(flaws: Flaws, node: number, during: string, word: string): void {
  mayOverflow(flaws, node, `${during} ${word}`);
  flaws.completed.add(word);
}

function mayOverflow({ overflows }: Flaws, node: number, call: string): void {
  if (overflows.get(call)?.includes(node)) throw createOverflow();
}

function createOverflow(): Error {
  return new RangeError("Maximum call stack size exceeded");
}

function err(mistake: (typeof MISTAKES)[number], { words, salts }: Notes, room: Room): unknown {
  if (mistake === "changes a list") return (words as string[]).push(mistake);
  if (mistake === "changes a map") return (salts as Map<string, number>).set(mistake, 0).size;
  if (mistake === "reads the date") return room.dateMs;
  if (mistake === "returns a function") return err;
  throw new Error("as ordered");
}
