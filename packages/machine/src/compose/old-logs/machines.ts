import { type Codec, concatenate, decodeWithMaps, encodeCbor, encodeWithMaps } from "@quorate/base";
import type { ReducerDefinition, RoomFunctions } from "../../reducer/definition.ts";
import { fromReducer } from "../../reducer/from-reducer.ts";
import { CallRoom } from "../../reducer/room.ts";
import { checkRoomParameters, withOldArguments } from "../../reducer/old-logs/room-passing.ts";
import type {
  At,
  Image,
  MachineContext,
  MachineDefinition,
  Restore,
  Shape,
  StateMachine,
} from "../../contract/state-machine.ts";
import { decodeOldValue, withSortedKeys } from "./values.ts";

type Reducer = ReducerDefinition<unknown, unknown, unknown>;

/** A machine as the first release ran it. Its `image` has today's format. */
export interface OldMachine {
  readonly commands: Pick<Codec<unknown>, "decode">;
  create(): StateMachine<Shape>;
  /** Reads an image that the first release wrote at `version`. */
  restoreOld(version: number): Restore<StateMachine<Shape>>;
  /** Reads what `image` returned. */
  restore(version: number): Restore<StateMachine<Shape>>;
}

export function oldMachine(definition: MachineDefinition<Shape>, context: MachineContext): OldMachine {
  if ("reducer" in definition) return oldReducer(definition, definition.reducer as Reducer, context);
  const { command } = definition.codecs;
  const restore = (version: number): Restore<StateMachine<Shape>> => definition.restore(context, version);
  return {
    commands: command.encode === encodeCbor ? { decode: (bytes) => command.decode(recode(bytes)) } : command,
    create: () => definition.create(context),
    restoreOld: restore,
    restore,
  };
}

function recode(bytes: Uint8Array): Uint8Array {
  return encodeCbor(decodeOldValue(bytes));
}

function oldReducer(definition: MachineDefinition<Shape>, reducer: Reducer, context: MachineContext): OldMachine {
  checkRoomParameters(reducer, context);
  const make = (state: unknown): StateMachine<Shape> => new OldReducerMachine(reducer, context, state);
  return {
    commands: { decode: (bytes) => (reducer.checkCommand ?? ((command) => command))(decodeOldValue(bytes)) },
    // The copy is not frozen.
    create: () => make(decodeWithMaps(encodeWithMaps(reducer.initial))),
    restoreOld(version) {
      const chunks: Uint8Array[] = [];
      return {
        push: (chunk) => chunks.push(chunk.slice()),
        end() {
          const state = decodeOldValue(concatenate(chunks));
          if (version >= (reducer.versionMin ?? reducer.version)) return make(state);
          if (reducer.upgrade === undefined)
            throw new TypeError(`it has no "upgrade" for a state of version ${version}`);
          // The first release passed the version to convert from.
          return make(reducer.upgrade(state, version));
        },
      };
    },
    restore(version) {
      const restore = fromReducer(withState(reducer, null) as never).restore(context, version);
      const at: At = { revision: 0, logTimeMs: 0, session: 0, version };
      return {
        push: (chunk) => restore.push(chunk),
        end: () => make(decodeWithMaps(definition.codecs.answer.encode(restore.end().query!(null, at)))),
      };
    },
  };
}

/** Returns a reducer that only holds `state`, to read and write images. */
function withState({ name, version }: Reducer, state: unknown): Reducer {
  return { name, version, initial: state, apply: (same) => [same, null] };
}

/** The first release neither froze nor checked states, and had no timers. */
class OldReducerMachine implements StateMachine<Shape> {
  readonly #reducer: Reducer;
  readonly #context: MachineContext;
  readonly #functions: RoomFunctions<unknown, unknown, unknown, null, unknown>;
  #state: unknown;

  constructor(reducer: Reducer, context: MachineContext, state: unknown) {
    this.#reducer = reducer;
    this.#context = context;
    this.#functions = withOldArguments(reducer, context);
    this.#state = state;
  }

  apply(command: unknown, at: At): unknown {
    const room = new CallRoom(this.#reducer, { logVersion: 1 });
    const [state, result] = this.#functions.apply(this.#state, command, at, room);
    this.#state = state;
    return result;
  }

  sessionEnded(session: number, at: At): void {
    const reducer = this.#reducer;
    if (reducer.sessionEnded !== undefined && at.version >= (reducer.sessionEndedSince ?? 1))
      this.#state = this.#functions.sessionEnded!(this.#state, session, at, new CallRoom(reducer, { logVersion: 1 }));
  }

  image(): Image {
    const copy = decodeWithMaps(encodeWithMaps(withSortedKeys(this.#state)));
    return fromReducer(withState(this.#reducer, copy) as never)
      .create(this.#context)
      .image();
  }
}
