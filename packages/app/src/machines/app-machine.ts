import { checkInt, checkNullable, checkText, checkTuple, Knob, QuorateError, REASONS } from "@quorate/base";
import {
  findRefusal,
  findUnreadiness,
  fromReducer,
  hookedKeyed,
  type KeyedMachineDefinition,
  type MachineContext,
  notReady,
  type ReducerDefinition,
  type Room,
  type RoomView,
} from "@quorate/machine";
import type { AppCode, RoomHost, StoredRoom } from "../runtime/contract.ts";
import { type CodeMachine, codeOf } from "./code-machine.ts";
import { APP_MACHINE } from "./code-messages.ts";

/** `deploy` is that of the room that has sent the call; 0 for a client. */
export type AppCall = readonly [method: string, input: unknown, deploy: number];
/** Null reads the state. */
export type AppQuery = readonly [query: string, input: unknown] | null;
export type AppAnswer = { readonly value: unknown } | { readonly refusal: string };
export type AppMachineDefinition = KeyedMachineDefinition<Stored, AppCall, unknown, AppQuery, AppAnswer>;

type Stored = StoredRoom | null;
type AppReducer = ReducerDefinition<Stored, AppCall, unknown, AppQuery, AppAnswer>;

/** A timer that throws must not be lost, because the next deploy may correct it. */
const TIMER_RETRY_MS = new Knob("app.timerRetryMs", 60_000);

const checkName = checkText(Infinity);
const anything = (value: unknown): unknown => value;
const checkCall = checkTuple(checkName, anything, checkInt(0, Number.MAX_SAFE_INTEGER));
const checkQuery = checkNullable(checkTuple(checkName, anything));

/** Has the rooms of all names, under keys such as `accounts/ann`, and runs them with the code of its own group. */
export function appMachine(): AppMachineDefinition {
  // Only the reducers of logs are ever called.
  const outline = fromReducer(reducerOf({} as MachineContext) as never);
  return hookedKeyed(outline, {}, (log) => ({
    reducer: reducerOf(log) as never,
    timerRetryMs: TIMER_RETRY_MS.value,
    present: (stored, key) => read(log, (app) => app.present(stored as Stored, key)),
    codeId: () => codeOf(log).id,
    requireCodeId: (id) => requireDeploy(codeOf(log), id),
  })) as unknown as AppMachineDefinition;
}

function requireDeploy(code: CodeMachine, id: number): void {
  if (code.id < id) notReady(REASONS["deploy-behind"].words);
}

function reducerOf(log: MachineContext): Omit<AppReducer, "timer"> & { readonly timer: object } {
  const call = (stored: Stored, [method, input, deploy]: AppCall | Timer, room: Room): ReturnType<AppCode["call"]> => {
    const code = codeOf(log);
    requireDeploy(code, deploy);
    return code.run((app) => app.call(stored, method, input, new Host(room, code.id)));
  };
  return {
    name: APP_MACHINE,
    version: 1,
    initial: null,
    dates: true,
    effects: true,
    checkCommand: checkCall,
    apply: (stored, command, _at, room) => call(stored, command, room!) as [Stored, unknown],
    query: (stored, query, room) => answer(log, stored, query, room!),
    timer: {
      dueDateMs: (stored: Stored) => stored?.timerMs ?? Infinity,
      fire: (stored: Stored, _at: unknown, room: Room) => call(stored, [null, undefined, 0], room)[0],
    },
  };
}

type Timer = readonly [method: null, input: undefined, deploy: 0];

function answer(log: MachineContext, stored: Stored, query: AppQuery, room: RoomView): AppAnswer {
  try {
    const [name, input] = checkQuery(query) ?? [null, undefined];
    return { value: read(log, (app) => app.query(stored, name, input, room)) };
  } catch (error) {
    const refusal = findRefusal(error);
    if (refusal === null) throw error;
    return { refusal };
  }
}

/** Runs code outside of a step, where only a `QuorateError` is no fault of the machine. */
function read<T>(log: MachineContext, work: (app: AppCode) => T): T {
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
