import {
  cbor,
  checkInt,
  checkList,
  checkNull,
  checkNumber,
  checkOneOf,
  checkText,
  checkTuple,
  decodeCbor,
  encodeCbor,
  type RequestId,
} from "@quorate/base";
import {
  assertStateInvariants,
  type At,
  type Composite,
  encodeBatch,
  fromReducer,
  type Image,
  type MachineDefinition,
  type MachineContext,
  recordImage,
  recordRestore,
  SESSION_MACHINE,
  sessionCommands,
  sessionResults,
  type Settlement,
  type Shape,
  type StateMachine,
} from "@quorate/machine";
import { begun } from "./begun.ts";

/**
 * State of a machine that appends texts and returns their number. The text `boom` makes it throw.
 * The state shows every command that was applied.
 */
export interface NotesState {
  readonly notes: readonly (readonly [session: number, text: string])[];
  readonly ended: readonly number[];
}

export const notes = fromReducer<NotesState, string, number>({
  name: "notes",
  version: 1,
  initial: { notes: [], ended: [] },
  checkCommand: checkText(1000),
  apply(state, text, at) {
    if (text === "boom") throw new RangeError("boom");
    const next = { ...state, notes: [...state.notes, [at.session, text] as const] };
    return [next, next.notes.length];
  },
  sessionEnded: (state, session) => ({ ...state, ended: [...state.ended, session] }),
});

export interface AlarmShape {
  command: readonly [text: string, afterMs: number];
  result: boolean;
  query: string;
  answer: boolean;
  watch: null;
  event: string;
}

type Rung = readonly [text: string, revision: number, logTimeMs: number];

/**
 * Rings texts after a delay, and returns whether the session of the command is alive. It holds one
 * "lock", named after the last text that rang.
 */
class AlarmMachine implements StateMachine<AlarmShape> {
  alarms: (readonly [text: string, dueMs: number, session: number])[] = [];
  rung: Rung[] = [];
  private readonly context: MachineContext;

  constructor(context: MachineContext) {
    this.context = context;
  }

  apply([text, afterMs]: AlarmShape["command"], at: At): boolean {
    this.alarms.push([text, at.logTimeMs + afterMs, at.session]);
    this.alarms.sort((a, b) => a[1] - b[1] || (a[0] < b[0] ? -1 : 1));
    return this.context.sessionLives(at.session);
  }

  dueMs(): number {
    return this.alarms[0]?.[1] ?? Infinity;
  }

  advance(at: At): void {
    while (this.dueMs() <= at.logTimeMs) this.rung.push([this.alarms.shift()![0], at.revision, at.logTimeMs]);
  }

  sessionEnded(session: number): void {
    this.alarms = this.alarms.filter((alarm) => alarm[2] !== session);
  }

  query(text: string): boolean {
    return this.rung.some(([rung]) => rung === text);
  }

  image(): Image {
    return recordImage([encodeCbor([this.alarms, this.rung])].values());
  }
}

const anyTime = checkNumber(0, Number.MAX_VALUE);
const checkState = checkTuple(
  checkList(checkTuple(checkText(100), anyTime, checkInt(0, Number.MAX_SAFE_INTEGER)), 1000),
  checkList(checkTuple(checkText(100), checkInt(0, Number.MAX_SAFE_INTEGER), anyTime), 1000),
);

export const alarms: MachineDefinition<AlarmShape> = {
  name: "alarms",
  version: 2,
  codecs: {
    command: cbor(checkTuple(checkText(100), checkNumber(0, 1e9))),
    result: cbor(checkOneOf(true, false)),
    query: cbor(checkText(100)),
    answer: cbor(checkOneOf(true, false)),
    watch: cbor(checkNull),
    event: cbor(checkText(100)),
  },
  create: (context) => new AlarmMachine(context),
  restore(context, _version) {
    let state: ReturnType<typeof checkState> | null = null;
    return recordRestore(
      (record) => {
        state = checkState(decodeCbor(record));
      },
      () => {
        if (state === null) throw new TypeError("nothing was restored");
        const machine = new AlarmMachine(context);
        [machine.alarms, machine.rung] = [[...state[0]], [...state[1]]];
        return machine;
      },
    );
  },
  lockKeeper: (machine) => ({
    holdsLock: (lock, token) =>
      (machine as AlarmMachine).rung.some(([text, revision]) => text === lock && revision === token),
  }),
};

/**
 * Returns the same definition, but with `change` applied to each machine before its first use,
 * whether it is created or restored.
 */
export function changed<S extends Shape>(
  definition: MachineDefinition<S>,
  change: (machine: StateMachine<S>, context: MachineContext) => void,
): MachineDefinition<S> {
  return {
    ...definition,
    restore(context, version) {
      const restore = definition.restore(context, version);
      return {
        push: (chunk) => restore.push(chunk),
        end() {
          const machine = restore.end();
          change(machine, context);
          return machine;
        },
      };
    },
  };
}

/** Each check of the invariants visits the whole state, so a long test has them only at its start. */
const CHECKED_BATCHES = 200;

/** Sends requests to a composite one at a time, as the only client of its log would. */
export class LogOfMachines {
  composite: Composite;
  nowMs = 0;
  readDateMs: () => number | undefined = () => undefined;
  /** Every batch so far, so that a test can replay them on another composite. */
  readonly batches: Uint8Array[] = [];
  private lastNonce = 1000;

  constructor(composite: Composite) {
    this.composite = composite.versions.size === 0 ? begun(composite) : composite;
  }

  /** Applies one batch of requests, and returns their settlements in order. */
  batch(
    requests: readonly (readonly [RequestId, releasedTo: number, machine: string, command: Uint8Array])[],
  ): Settlement[] {
    const bytes = encodeBatch(
      this.nowMs,
      requests.map(([request, releasedTo, machine, command]) => ({ request, releasedTo, machine, command })),
      [],
      this.readDateMs(),
    );
    this.batches.push(bytes);
    const replies = repliesOf(this.composite, bytes);
    if (this.batches.length <= CHECKED_BATCHES) assertStateInvariants(this.composite);
    return replies;
  }

  call(session: number, number: number, machine: string, command: Uint8Array, releasedTo = 0): Settlement {
    return this.batch([[{ session, number }, releasedTo, machine, command]])[0]!;
  }

  note(session: number, number: number, text: string, releasedTo = 0): Settlement {
    return this.call(session, number, "notes", encodeCbor(text), releasedTo);
  }

  open(ttlMs: number, nonce: number = ++this.lastNonce): number {
    const settlement = this.call(0, nonce, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs }));
    if (settlement.error !== "") throw new Error(`the opening was refused: ${settlement.error}`);
    return sessionResults.decodeOpened(settlement.bytes).session;
  }

  renew(session: number, number: number, releasedTo = 0): Settlement {
    return this.call(session, number, SESSION_MACHINE, sessionCommands.encodeRenew(), releasedTo);
  }

  close(session: number, number: number): Settlement {
    return this.call(session, number, SESSION_MACHINE, sessionCommands.encodeClose());
  }

  settle(session: number, number: number, settled: number, releasedTo = 0): Settlement {
    return this.call(session, number, SESSION_MACHINE, sessionCommands.encodeSettle(settled), releasedTo);
  }

  /** Advances log time by `ms`, and applies an empty batch. */
  pass(ms: number): void {
    this.nowMs += ms;
    this.batch([]);
  }

  notes(): NotesState {
    return decodeCbor(this.composite.query("notes", encodeCbor(null))) as NotesState;
  }
}

export function repliesOf(composite: Composite, batch: Uint8Array): Settlement[] {
  const settlements: Settlement[] = [];
  composite.step(batch, (_request, settlement) => settlements.push(settlement));
  return settlements;
}

export function imageBytes(image: Image, bytesMax = 4096): Uint8Array {
  const chunks: Uint8Array[] = [];
  for (let chunk = image.next(bytesMax); chunk !== null; chunk = image.next(bytesMax)) chunks.push(chunk);
  image.release();
  return Buffer.concat(chunks);
}

/** Restores a composite from an image that is split into chunks of `bytesMax` bytes. */
export function restored(
  composite: Composite,
  bytes: Uint8Array = imageBytes(composite.image()),
  bytesMax = 100,
): Composite {
  const restore = composite.restore();
  for (let position = 0; position < bytes.length; position += bytesMax)
    restore.push(bytes.subarray(position, position + bytesMax));
  return restore.end();
}
