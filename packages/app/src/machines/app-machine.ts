import { type Codec, encodeCbor, Knob, QuorateError, REASONS, SizeExceeded } from "@quorate/base";
import {
  type CallRoom,
  type ExtendedDefinition,
  findRefusal,
  findUnreadiness,
  fromReducer,
  hookedKeyed,
  isOutcomePiece,
  type KeyedMachineDefinition,
  type MachineContext,
  notReady,
  type ReducerDefinition,
  type Room,
  type RoomView,
  rulesOf,
  type Soon,
  STALE,
} from "@quorate/machine";
import { type Outcome, outcomeCodec, outcomeKinds, type UploadedOutcome, withoutStamp } from "../outcomes/outcome.ts";
import type { AppCode, RoomHost, StoredRoom } from "../runtime/contract.ts";
import { type AppAnswer, type AppCall, type AppQuery, checkCall, checkQuery } from "./app-messages.ts";
import { applyOutcome, EncodedResult, joinUploaded } from "./apply-outcome.ts";
import { type AppLog, type CodeMachine, codeOf, findCode, roomsOf } from "./code-machine.ts";
import { APP_MACHINE } from "./code-messages.ts";

export type AppMachineDefinition = KeyedMachineDefinition<Stored, AppCall, unknown, AppQuery, AppAnswer>;

type Stored = StoredRoom | null;
type Command = AppCall | Outcome | UploadedOutcome;
type AppReducer = ReducerDefinition<Stored, Command, unknown, AppQuery, AppAnswer>;

/** A timer that throws must not be lost, because the next deploy may correct it. */
export const TIMER_RETRY_MS: Knob = new Knob("app.timerRetryMs", 60_000);

const PRESENT = encodeCbor({ shown: undefined });

/** Has the rooms of all names, under keys such as `accounts/ann`. */
export function appMachine(): AppMachineDefinition {
  // Only the reducers of logs are ever called.
  const outline = fromReducer(reducerOf({} as MachineContext) as never);
  const rooms = hookedKeyed(outline, {}, (log) => ({
    reducer: reducerOf(log) as never,
    takesOutcomes: () => takesOutcomes(log),
    timerRetryMs: TIMER_RETRY_MS.value,
    isFiring: (command) => isOutcome(command) && command.isFiring,
    growthOf: (command) => (isOutcome(command) ? command.growth : 0),
    noteTimer: (dateMs) => findCode(log)?.node?.onTimer(log.group!, dateMs),
    toRecord: (stored) => withoutStamp(stored as Stored),
    ask: (stored, query, key, askHere) => ask(log, stored as Stored, query as AppQuery, key) ?? askHere(),
    present: (stored, key) => present(log, stored as Stored, key),
    codeId: () => codeOf(log).id,
    requireCodeId: (id) => requireDeploy(codeOf(log), id),
  }));
  const leaderCommands: Pick<ExtendedDefinition, "needsNoSession"> = {
    needsNoSession: ([key, command]: readonly [string, unknown]) =>
      key === "" ? isOutcomePiece(command) : isOutcome(command) && command.isFiring,
  };
  return {
    ...rooms,
    ...leaderCommands,
    logVersionFor: (command: readonly [string, unknown]) =>
      command[0] !== "" && isOutcome(command[1])
        ? outcomeKinds.versionOf(command[1], "log")
        : rooms.logVersionFor!(command),
    codecs: { ...rooms.codecs, result: passingEncoded(rooms.codecs.result) },
  } as unknown as AppMachineDefinition;
}

function takesOutcomes({ logVersion }: MachineContext): boolean {
  return rulesOf(logVersion).leaderRunsCode;
}

function isOutcome(command: unknown): command is Outcome | UploadedOutcome {
  return !Array.isArray(command);
}

function passingEncoded({ encode, decode }: Codec<unknown>): Codec<unknown> {
  return {
    decode,
    encode(result, bytesMax) {
      if (!(result instanceof EncodedResult)) return encode(result, bytesMax);
      if (result.bytes === null) throw new SizeExceeded(bytesMax ?? 0);
      return result.bytes;
    },
  };
}

function requireDeploy(code: CodeMachine, id: number): void {
  if (code.id < id) notReady(REASONS["deploy-behind"].words);
}

function reducerOf(log: AppLog): Omit<AppReducer, "timer"> & { readonly timer: object } {
  /** Below `OUTCOMES_SINCE`, each replica runs the code. Old logs need this for good. */
  const call = (stored: Stored, [method, input, deploy]: AppCall | Timer, room: Room): ReturnType<AppCode["call"]> => {
    const code = codeOf(log);
    requireDeploy(code, deploy);
    if (code.id > 0 && takesOutcomes(log)) throw STALE;
    return code.run((app) => app.call(stored, method, input, new Host(room, code.id)));
  };
  const apply = (stored: Stored, command: Command, room: Room): readonly [Stored | undefined, unknown] => {
    if (!isOutcome(command)) return call(stored, command, room);
    const outcome = command.kind === "uploaded" ? joinUploaded(command, roomsOf(log)!) : command;
    return applyOutcome(stored, outcome, { deploy: codeOf(log).id, dateMs: log.date?.nowMs ?? null }, room as CallRoom);
  };
  return {
    name: APP_MACHINE,
    version: 1,
    initial: null,
    dates: true,
    effects: true,
    checkCommand: (value) => (value instanceof Uint8Array ? outcomeCodec.decode(value) : checkCall(value)),
    apply: (stored, command, _at, room) => apply(stored, command, room!) as [Stored, unknown],
    query: (stored, query, room) => answer(log, stored, query, room!),
    timer: {
      dueDateMs: (stored: Stored) => stored?.timerMs ?? Infinity,
      fire: (stored: Stored, _at: unknown, room: Room) => call(stored, [null, undefined, 0], room)[0],
    },
  };
}

type Timer = readonly [method: null, input: undefined, deploy: 0];

/** Returns null without a runner, as in a tool that reads the folder of a node. */
function ask(log: AppLog, stored: Stored, given: AppQuery, key: string): Soon<AppAnswer> | null {
  const [query, code] = [checkQuery(given), findCode(log)];
  if (code === undefined || code.id === 0 || code.node === null) return null;
  if (query === null && code.fits(stored, key)) return { value: stored!.state };
  return code.read(stored, key, query?.[0] ?? "read", encodeCbor(query)).map(answerOf);
}

function present(log: AppLog, stored: Stored, key: string): Soon<unknown> {
  const code = findCode(log);
  if (code === undefined || code.id === 0 || code.node === null)
    return readHere(log, (app) => app.present(stored, key));
  return code.fits(stored, key) ? stored!.state : code.read(stored, key, "read", PRESENT);
}

function answer(log: AppLog, stored: Stored, query: AppQuery, room: RoomView): AppAnswer {
  return answerOf(() => readHere(log, (app) => app.query(stored, query?.[0] ?? null, query?.[1], room)));
}

function answerOf(take: () => unknown): AppAnswer {
  try {
    return { value: take() };
  } catch (error) {
    const refusal = findRefusal(error);
    if (refusal === null) throw error;
    return { refusal };
  }
}

/** Runs code outside of a step, where only a `QuorateError` is no fault of the machine. */
function readHere<T>(log: AppLog, work: (app: AppCode) => T): T {
  try {
    return codeOf(log).run(work);
  } catch (error) {
    const lack = findUnreadiness(error);
    throw lack === null ? error : new QuorateError("NOT_ACTIVE", "not-applied", lack);
  }
}

class Host implements RoomHost {
  readonly key: string;
  readonly addJob: RoomHost["addJob"];
  readonly #room: Room;
  readonly #deploy: number;

  constructor(room: Room, deploy: number) {
    this.key = room.key;
    this.addJob = room.addJob;
    this.#room = room;
    this.#deploy = deploy;
  }

  get dateMs(): number {
    return this.#room.dateMs;
  }

  send(key: string, method: string, input: unknown): void {
    this.#room.send<AppCall>(APP_MACHINE, key, [method, input, this.#deploy]);
  }
}
