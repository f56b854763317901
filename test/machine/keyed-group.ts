/** The log of one keyed group, with rooms that record what happens to them, and the commands of attempts. */
import { decodeCbor, encodeCbor } from "@quorate/base";
import {
  decodeReport,
  keyed,
  RANGES_ADDRESS,
  RANGES_MACHINE,
  rangesCommands,
  rangesMachine,
  rangesQueries,
  rangesResults,
  readAbort,
} from "@quorate/keyed";
import {
  type Activation,
  compose,
  type ComposeOptions,
  encodeBatch,
  encodeTimelineBatch,
  DELETE_STATE,
  fromReducer,
  type MachineFault,
  refuse,
  type Settlement,
  settlementError,
} from "@quorate/machine";
import { ALL_KEYS, positionOf, POSITIONS, routingKeyOfRoom, spanOfKey, spanOfPositions } from "@quorate/ranges";
import { imageBytes, LogOfMachines, notes, repliesOf, restored } from "./log-of-machines.ts";

/** Throws what the engine throws when the stack is full. */
export function overflow(): never {
  throw new RangeError("Maximum call stack size exceeded");
}

export const recorder = {
  name: "rooms",
  version: 1,
  initial: { seen: "", dueMs: Infinity },
  checkCommand(command) {
    if (command === "nonsense") throw new TypeError("no such command");
    return command === "deep" ? overflow() : command;
  },
  /** A number sets the timer. Any other unknown command is recorded. The result is the record. */
  apply(state, command, at) {
    if (command === "overflow") overflow();
    if (command === "boom") throw new Error("boom");
    if (command === "refuse") refuse("no");
    if (command === "delete") return [DELETE_STATE, ""];
    if (command === "look") return [state, state.seen];
    if (command === "at") return [state, { ...at }];
    if (typeof command === "number") return [{ ...state, dueMs: at.logTimeMs + command }, state.seen];
    return [{ ...state, seen: state.seen + command }, state.seen + command];
  },
  timer: { dueMs: ({ dueMs }) => dueMs, fire: ({ seen }) => ({ seen: `${seen}<fired>`, dueMs: Infinity }) },
};

export const rooms = keyed(fromReducer(recorder));

/** Rooms that also record the ends of sessions. */
export const socialRooms = keyed(
  fromReducer({
    ...recorder,
    sessionEnded: (state, session, at) => ({
      ...state,
      seen: `${state.seen}<${at.isMove === true ? "moved" : "ended"} ${session}>`,
    }),
  }),
);

export const spanOfRoom = (key: string) => spanOfKey(routingKeyOfRoom(key));
export const ALL_ROOMS = { machine: "rooms", span: ALL_KEYS };

/** The slice that has only the position of `key`. */
export function sliceOf(key: string, machine = "rooms") {
  return { machine, span: spanOfPositions({ from: positionOf(key), end: positionOf(key) + 1 }) };
}

export function attempt(id: string, fields = {}) {
  return { id, coordinator: 3, beganAt: 1, patienceMs: 2_000, ...fields };
}

export function write(key: string, command: unknown, fields = {}) {
  const part = { kind: "command", index: 0, address: "rooms", expected: null, isNegated: false };
  return { ...part, command: encodeCbor([key, command]), ...fields };
}

export function read(key: string, keys: number, revision: number, fields = {}) {
  return { kind: "read", index: 0, machine: "rooms", span: spanOfRoom(key), keys, revision, ...fields };
}

export function reserve(id: string, parts, fields = {}) {
  return { kind: "reserve", attempt: attempt(id), claimant: null, parts, ...fields };
}

/** By default, group 4 has voted. */
export function decide(id: string, parts, fields = {}) {
  const votes = [{ group: 4, revision: 1 }];
  return { ...reserve(id, parts), kind: "decide", votes, results: [], abort: null, ...fields };
}

export function reserveSlice(id: string, slice, fields = {}) {
  return { kind: "reserve-slice", attempt: attempt(id), claimant: null, slice, endsSessions: true, ...fields };
}

export function resolve(id: string, committedAt = 1, writes?) {
  return { kind: "resolve", id, committedAt, writes };
}

export function writesOf(group: number, ...keys: string[]) {
  return { group, spans: keys.map((key) => ({ machine: "rooms", span: spanOfRoom(key) })) };
}

interface GroupSetup extends ComposeOptions {
  /** Besides `quorate.ranges` and `notes`; by default `rooms`. */
  readonly machines?: readonly unknown[];
  /** The versions with which the log begins, with "session" first; by default the newest of all machines. */
  readonly versions?: Readonly<Record<string, number>>;
}

/** Group 2 owns all keys at first, and the others own none. */
export class Group {
  readonly log: LogOfMachines;
  readonly faults: MachineFault[] = [];
  readonly id: number;
  readonly session: number;
  #number = 0;

  constructor({ group = 2, machines = [rooms], versions, ...options }: GroupSetup = {}) {
    const ranges = rangesMachine(group === 2 ? [{ from: 0, end: POSITIONS }] : []);
    const onFault = (fault: MachineFault) => void this.faults.push(fault);
    const composite = compose([ranges, notes, ...machines] as never, { group, onFault, ...options });
    if (versions !== undefined) repliesOf(composite, encodeBatch(0, [], activationsOf(composite, versions)));
    this.id = group;
    this.log = new LogOfMachines(composite);
    this.session = this.log.open(3_600_000);
  }

  get composite() {
    return this.log.composite;
  }

  get revision(): number {
    return this.composite.revision;
  }

  /** Returns a batch with the next request, without applying it. */
  batchOf(...commands: (readonly [address: string, bytes: Uint8Array])[]): Uint8Array {
    const requests = commands.map(([machine, command]) => ({
      request: { session: this.session, number: ++this.#number },
      releasedTo: 0,
      machine,
      command,
    }));
    return encodeBatch(this.log.nowMs, requests);
  }

  send(address: string, bytes: Uint8Array, session = this.session): Settlement {
    return this.log.call(session, ++this.#number, address, bytes, this.#number - 1);
  }

  /** Returns the result of a room's command, or the code of its error. */
  call(key: string, command: unknown, session = this.session, machine = "rooms") {
    const { error, bytes } = this.send(machine, encodeCbor([key, command]), session);
    return error === "" ? decodeCbor(bytes) : error;
  }

  /** Returns the result of a command of `quorate.ranges`, or its abort. */
  run(command) {
    const settlement = this.send(RANGES_ADDRESS, rangesCommands.encode(command));
    const error = settlementError({ session: this.session, number: this.#number }, settlement);
    return error === null ? rangesResults.decode(settlement.bytes) : (readAbort(error) ?? { cause: error.code });
  }

  /** Returns the kind of the result, or the cause of the abort. */
  outcome(command): string {
    const { kind, cause } = this.run(command);
    return kind ?? cause;
  }

  report(query) {
    return decodeReport(query.kind, this.composite.query(RANGES_MACHINE, rangesQueries.encode(query)));
  }

  status() {
    return this.report({ kind: "status" });
  }

  unfinished(limit = 9) {
    return this.report({ kind: "unfinished", limit });
  }

  ask(query, waitsUpTo = 0, machine = "rooms") {
    return decodeCbor(this.composite.query(machine, encodeCbor(query), waitsUpTo));
  }

  state(key: string, machine = "rooms") {
    return this.ask({ kind: "ask", key, query: null }, 0, machine).answer;
  }

  seen(key: string): string {
    return this.state(key).seen;
  }

  isStored(key: string): boolean {
    return this.ask({ kind: "peek", key, query: null }).isStored;
  }

  /** Opens a watch of the rooms. `wakes` counts how often it was woken. */
  watch(request) {
    const watcher = this.composite.watch("rooms", encodeCbor(request), () => {
      watch.wakes++;
    });
    const watch = {
      wakes: 0,
      pull: (bytesMax = 1e6) => watcher.pull(bytesMax).map(decodeCbor),
      close: () => watcher.close(),
    };
    return watch;
  }

  image(): Uint8Array {
    return imageBytes(this.composite.image());
  }

  restart(): void {
    this.log.composite = restored(this.composite);
  }

  activate(versions: Readonly<Record<string, number>>): void {
    repliesOf(this.composite, encodeBatch(0, [], activationsOf(this.composite, versions)));
  }

  /** Returns the revision at which the group has closed. */
  close(fields = {}): number {
    this.run({ kind: "close", lastRevision: null, mayLackEntries: false, ...fields });
    return this.revision;
  }

  /** Begins a timeline, by default after a loss. */
  failOver(timeline = 1, fields = {}): void {
    const start = { revision: 0, isLossy: true, lockPauseMs: null, ...fields };
    repliesOf(this.composite, encodeTimelineBatch(timeline, start));
  }

  /** Reserves a slice for `target`, and returns the command that imports it there. */
  export(slice, target: Group, id = "move", fields = {}) {
    const move = attempt(id, { coordinator: target.id, beganAt: target.revision, ...fields });
    const { version } = this.run(reserveSlice(id, slice, { attempt: move }));
    const source = { group: this.id, revision: this.revision };
    const { bytes } = this.report({ kind: "export", id, offset: 0, bytesMax: 1e6 });
    return { kind: "import", attempt: move, slice, source, version, uploaded: 0, rest: bytes };
  }

  move(slice, target: Group, id = "move", fields = {}): void {
    const result = target.run(this.export(slice, target, id, fields));
    if (result.kind !== "committed") throw new Error(`the move has aborted: ${JSON.stringify(result)}`);
    this.run(resolve(id, target.revision));
  }
}

function activationsOf(composite, versions: Readonly<Record<string, number>>): Activation[] {
  return Object.entries(versions).map(([name, version]) => composite.activation(name, version, versions["session"]));
}
