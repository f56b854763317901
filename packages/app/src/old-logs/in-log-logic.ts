import { type DeployedCode, ReducerLogic } from "@quorate/keyed";
import type { AnyReducerDefinition, Room, Soon } from "@quorate/machine";
import type { AppAnswer, AppCall, AppQuery } from "../machines/app-messages.ts";
import { type AppLog, codeOf } from "../machines/code-machine.ts";
import { APP_MACHINE } from "../machines/code-messages.ts";
import {
  askRoom,
  deployedCode,
  presentRoom,
  ROOM_NEEDS,
  type Stored,
  TIMER_RETRY_MS,
} from "../machines/deployed-rooms.ts";
import type { RoomHost } from "../runtime/contract.ts";

/** Deployed rooms in a log without `leaderRunsCode`: each replica runs the code within the step. */
export class InLogLogic extends ReducerLogic<Stored, AppCall, unknown, AppQuery, AppAnswer> {
  override readonly retryMs: number = TIMER_RETRY_MS.value;
  override readonly code: DeployedCode<Stored>;
  readonly #log: AppLog;

  constructor(log: AppLog) {
    const code = deployedCode(log);
    // Bundles are in strict mode, so they can get frozen states instead of copies.
    super(reducerOf(log, code), log, "bytes");
    this.#log = log;
    this.code = code;
  }

  override ask(state: Stored, query: AppQuery, key: string): Soon<AppAnswer> {
    return askRoom(this.#log, state, query, key);
  }

  override present(state: Stored, key: string): Soon<unknown> {
    return presentRoom(this.#log, state, key);
  }
}

function reducerOf(
  log: AppLog,
  code: DeployedCode<Stored>,
): AnyReducerDefinition<Stored, AppCall, unknown, AppQuery, AppAnswer> {
  const call = (stored: Stored, method: string | null, input: unknown, room: Room): readonly [Stored, unknown] =>
    codeOf(log).run((app) => app.call(stored, method, input, new Host(room, code.id()))) as [Stored, unknown];
  return {
    ...ROOM_NEEDS,
    version: 1,
    initial: null,
    apply: (stored, command, _at, room) => {
      const [method, input, deploy] = command;
      code.require(deploy);
      return call(stored, method, input, room!);
    },
    timer: {
      dueDateMs: (stored) => stored?.timerMs ?? Infinity,
      fire: (stored, _at, room) => call(stored, null, undefined, room!)[0],
    },
  };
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
