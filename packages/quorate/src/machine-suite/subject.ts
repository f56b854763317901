import {
  type Codec,
  type EntryTime,
  isMistakeOfReducer,
  prepareForMachines,
  runUniformly,
  showData,
} from "@quorate/base";
import {
  type At,
  beginRestore,
  decodeGuarded,
  type Effect,
  type EffectOutbox,
  guardMachine,
  type Image,
  type LogDate,
  type MachineContext,
  type MachineDefinition,
  type Shape,
  type StateMachine,
} from "@quorate/machine";
import type { StepHistory } from "./history.ts";
import { assertSameImage, observeImage } from "./observed-image.ts";
import {
  assertSame,
  observe,
  observeBytes,
  type Observed,
  observeEffect,
  observeList,
  show,
  THREW,
} from "./observed.ts";
import type { ScriptStep } from "./script.ts";

/** Images are read in chunks of this many bytes before they are compared. */
export const COMPARED_CHUNK_BYTES = 4096;
/**
 * If an image has more chunks than this, the test fails, because the image probably never ends. The
 * states in these tests are small.
 */
const CHUNKS_MAX = 100_000;
/**
 * The test fails if more than this many consecutive calls of `pull` return events. The watcher then
 * probably never stops.
 */
const PULLS_MAX = 10_000;

/** The messages of JavaScript engines after an attempt to change a frozen object. */
const CHANGED_FROZEN = /read-? ?only|not extensible|delete property/i;

/** The date at log time 0. */
const FIRST_DATE_MS = 1_700_000_000_000;

const NO_RESULT: Observed = { exact: "", decode: () => undefined };

export interface StepOutcome {
  readonly result: Observed;
  readonly effects: Observed;
}

function createDate(log: { readonly logTimeMs: number }): LogDate {
  return {
    get nowMs() {
      return FIRST_DATE_MS + Math.floor(log.logTimeMs);
    },
    logTimeOf: (dateMs) => Math.max(0, dateMs - FIRST_DATE_MS),
    raiseTo: () => undefined,
  };
}

/** A state machine under test. It gets the same calls as in a log. */
export class TestedMachine<S extends Shape> implements MachineContext {
  readonly liveSessions: Set<number> = new Set();
  readonly resultBytesMax: number = 4 << 20;
  machine: StateMachine<S>;
  revision = 0;
  logTimeMs = 0;
  version: number;
  /** Null unless a failure shows the steps of this machine. */
  #history: StepHistory | null;
  /** The effects since the last call of `step`, including those of timers. */
  sent: readonly Effect[] = [];
  readonly date: LogDate = createDate(this);
  readonly outbox: Pick<EffectOutbox, "isFull" | "add"> = {
    isFull: () => false,
    add: (effects) => {
      const before = this.sent;
      this.sent = [...before, ...effects];
      return () => void (this.sent = before);
    },
  };
  readonly #definition: MachineDefinition<S>;
  readonly #reusedAt = { revision: 0, logTimeMs: 0, session: 0, version: 0 };

  constructor(definition: MachineDefinition<S>, history: StepHistory | null = null) {
    this.#history = history;
    this.#definition = definition;
    this.version = definition.version;
    prepareForMachines();
    this.machine = guardMachine(definition, definition.create(this), this);
  }

  get entryTime(): EntryTime {
    return { dateMs: this.date.nowMs!, logTimeMs: this.logTimeMs, isUniform: true };
  }

  decode(command: Uint8Array): S["command"] {
    return decodeGuarded(this.#definition.codecs.command, command, this.entryTime);
  }

  decodeQuery(query: Uint8Array): S["query"] {
    return runUniformly(() => this.#definition.codecs.query.decode(query));
  }

  holdsLock(): boolean {
    return false;
  }

  sessionLives(session: number): boolean {
    return this.liveSessions.has(session);
  }

  image(): Observed {
    return observeImage(this.#definition, chunksOf(this.machine.image(), COMPARED_CHUNK_BYTES));
  }

  step(step: ScriptStep): StepOutcome {
    this.sent = [];
    this.passTime(step);
    const result = this.runStep(step);
    return { result, effects: observeList(this.sent.map(observeEffect)) };
  }

  /** Adds a line to the history, at the present revision. */
  note(describe: () => string): void {
    const { revision, logTimeMs } = this;
    this.#history?.add(
      () => `${this.#definition.name}, revision ${revision}, ${Math.round(logTimeMs)} ms: ${describe()}`,
    );
  }

  /** From now on, a failure shows the steps of `other` instead. */
  handHistoryTo(other: TestedMachine<S>): void {
    other.#history = this.#history;
    this.#history = null;
  }

  #showCommand(bytes: Uint8Array): string {
    return show(observeBytes(this.#definition.codecs.command, bytes));
  }

  /** Applies an effect, and throws what the machine throws. */
  deliver(bytes: Uint8Array): void {
    const { codecs } = this.#definition;
    const command = this.decode(bytes.slice());
    this.#advanceFor(command);
    this.revision++;
    this.note(() => `effect ${this.#showCommand(bytes)}`);
    codecs.result.encode(this.machine.apply(command, this.at(0)));
  }

  passTime({ delayMs, kind, command }: ScriptStep): void {
    this.wait(delayMs);
    if (kind === "command") this.#advanceFor(this.decode(command.slice()));
  }

  wait(delayMs: number): void {
    this.logTimeMs += delayMs;
    if ((this.machine.dueMs?.() ?? Infinity) <= this.logTimeMs) this.advance();
  }

  advance(): void {
    this.revision++;
    this.note(() => "advance");
    this.machine.advance?.(this.at(0));
    this.#overwriteReusedAt();
  }

  #advanceFor(command: S["command"]): void {
    if ((this.machine.dueMsFor?.(command) ?? Infinity) > this.logTimeMs) return;
    this.revision++;
    this.note(() => `advance before ${showData(command)}`);
    this.machine.advanceFor?.(command, this.at(0));
    this.#overwriteReusedAt();
  }

  /** Runs one step. Returns its result. */
  runStep({ kind, session, command }: ScriptStep): Observed {
    this.revision++;
    if (kind === "end") {
      this.note(() => `session ${session} ends`);
      this.liveSessions.delete(session);
      this.machine.sessionEnded?.(session, this.at(0));
      this.#overwriteReusedAt();
      return NO_RESULT;
    }
    this.liveSessions.add(session);
    const { codecs } = this.#definition;
    const source = command.slice();
    let result: Observed | null = null;
    this.note(
      () => `session ${session} sends ${this.#showCommand(command)}${result === null ? "" : ` → ${show(result)}`}`,
    );
    result = resultOrThrew(() => {
      const decoded = this.decode(source);
      // Overwrite the encoded command, so that a machine that still uses these bytes fails the
      // test.
      source.fill(0xff);
      return observe(codecs.result, this.machine.apply(decoded, this.at(session)));
    });
    this.#overwriteReusedAt();
    return result;
  }

  /**
   * Calls `sessionEnded` for a session that owns nothing, and checks that the state does not
   * change.
   *
   * @param what - describes the session in the error message.
   */
  assertEndChangesNothing(session: number, what: string): void {
    const before = this.image();
    this.revision++;
    this.machine.sessionEnded?.(session, this.at(0));
    assertSameImage(this.image(), before, `the image after the end of ${what}`);
  }

  /** Upgrades the machine to its newest version, one version at a time. */
  upgrade(): void {
    while (this.version < this.#definition.version) {
      this.version++;
      this.revision++;
      this.note(() => "upgrade");
      this.machine.upgrade?.(this.at(0));
      this.#overwriteReusedAt();
    }
  }

  /**
   * Returns a new machine under test, restored from `chunks`.
   *
   * @param definition - the definition that restores the image, for instance of another release.
   * The default is the definition of this machine.
   */
  restoreCopy(chunks: readonly Uint8Array[], definition: MachineDefinition<S> = this.#definition): TestedMachine<S> {
    const subject = new TestedMachine(definition);
    subject.version = this.version;
    for (const session of this.liveSessions) subject.liveSessions.add(session);
    const restore = beginRestore(definition, subject, () => definition.restore(subject, this.version));
    for (const chunk of chunks) restore.push(chunk.slice());
    subject.machine = guardMachine(definition, restore.end(), subject);
    subject.revision = this.revision;
    subject.logTimeMs = this.logTimeMs;
    return subject;
  }

  /**
   * Returns the `At` of the current step. All steps share one object, because a real replica also
   * reuses it.
   */
  at(session: number): At {
    const at = this.#reusedAt;
    at.revision = this.revision;
    at.logTimeMs = this.logTimeMs;
    at.session = session;
    at.version = this.version;
    return at;
  }

  /** Overwrites the shared `At`, so that a machine that kept a reference to it fails the test. */
  #overwriteReusedAt(): void {
    const at = this.#reusedAt;
    at.revision = -1;
    at.logTimeMs = -1;
    at.session = -1;
    at.version = -1;
  }
}

/** One watch request, opened on two machines. Both must send the same events. */
export class WatchedPair<S extends Shape> {
  readonly #sides: readonly { pull(): readonly S["event"][]; close(): void; wasWoken: boolean }[];
  readonly #request: Observed;
  readonly #eventCodec: Codec<S["event"]>;

  constructor(
    subject: TestedMachine<S>,
    twin: TestedMachine<S>,
    definition: MachineDefinition<S>,
    request: Uint8Array,
  ) {
    this.#request = observeBytes(definition.codecs.watch, request);
    this.#eventCodec = definition.codecs.event;
    this.#sides = [subject, twin].map(({ machine }) => {
      const side = {
        pull: (): readonly S["event"][] => watcher.pull(COMPARED_CHUNK_BYTES),
        close: () => watcher.close(),
        wasWoken: true,
      };
      const watcher = machine.watch!(definition.codecs.watch.decode(request.slice()), () => {
        side.wasWoken = true;
      });
      return side;
    });
  }

  compare(): void {
    const [one, other] = this.#sides.map((side) => {
      const events: Observed[] = [];
      for (let pulls = 0; ; pulls++) {
        if (pulls > PULLS_MAX) throw new Error("a watcher gives events without end");
        const pulled = side.pull();
        if (pulled.length === 0) break;
        if (!side.wasWoken)
          throw new Error("a watcher had events, but did not wake anybody: they would have been missed");
        for (const event of pulled) events.push(observe(this.#eventCodec, event));
      }
      side.wasWoken = false;
      return observeList(events);
    });
    assertSame(one!, other!, `the list of events for the watch ${show(this.#request)}`);
  }

  close(): void {
    for (const side of this.#sides) side.close();
  }
}

export function resultOrThrew(run: () => Observed): Observed {
  try {
    return run();
  } catch (error) {
    if (isMistakeOfReducer(error)) throw error;
    if (error instanceof TypeError && CHANGED_FROZEN.test(error.message))
      throw new Error(`a function tried to change the state, which is frozen: ${error.message}`, { cause: error });
    return { exact: THREW, decode: () => error };
  }
}

export function chunksOf(image: Image, bytesMax: number): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let chunk = image.next(bytesMax); chunk !== null; chunk = image.next(bytesMax)) {
    if (chunk.length < 1 || chunk.length > bytesMax)
      throw new Error(`a chunk has ${chunk.length} bytes where ${bytesMax} were allowed`);
    chunks.push(chunk.slice());
    if (chunks.length > CHUNKS_MAX) throw new Error("an image does not end");
  }
  image.release();
  return chunks;
}

export function assertThrows(run: () => void, failureMessage: string): void {
  try {
    run();
  } catch {
    // The check accepts any error.
    return;
  }
  throw new Error(failureMessage);
}
