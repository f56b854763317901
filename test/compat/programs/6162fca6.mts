/** Written against this release. Add to it, but change nothing that is here. */
import { connect, fromReducer, jobQueue, keyed, keyedClient, machineClient, oncePer, operation } from "quorate";
import type { At, Caller, CallOptions, JobHandler, KeyClient, KeyedClient, KeyedMachineDefinition } from "quorate";
import type { KvChange, MachineClient, Operation, Quorate, ReadOptions, ReducerDefinition } from "quorate";
import type { ReducerFunctions, ReducerShape, ReducerTimer } from "quorate";
import { type OwnedPositions, rangesMachine, type RangesShape } from "quorate/machine";
import { machineSuite } from "quorate/machine/suite";
import { simulate } from "quorate/sim";

interface State {
  readonly count: number;
  readonly dueMs: number;
}
type Command = { readonly add: number } | { readonly reset: true };
type Result = "done" | "refused";

const definition: ReducerDefinition<State, Command, Result> = {
  name: "counter",
  version: 1,
  initial: { count: 0, dueMs: Infinity },
  apply: (state, command, at) => [
    { count: "add" in command ? state.count + command.add : 0, dueMs: at.logTimeMs },
    "done",
  ],
  timer: { dueMs: (state) => state.dueMs, fire: (state) => ({ ...state, dueMs: Infinity }) },
};
const counter = fromReducer(definition);
const explicit = fromReducer<State, Command, Result>({ ...definition, name: "explicit" });
const rooms = keyed(counter);
const q = connect("127.0.0.1:7401");

// Unit tests call the functions of a reducer.
const at: At = { revision: 1, logTimeMs: 0, session: 0, version: 1 };
const functions: ReducerFunctions<State, Command, Result> = definition;
export const timers: (ReducerTimer<State> | undefined)[] = [
  functions.timer,
  explicit.reducer.timer,
  rooms.reducer.timer,
];
export const dueMs: number = counter.reducer.timer!.dueMs(definition.initial, at);
export const fired: State = definition.timer!.fire(definition.apply(definition.initial, { add: 1 }, at)[0], at);
export const copy = fromReducer({ ...counter.reducer, name: "copy" });

// Mocks and wrappers get the types of their parameters from the interface.
type Room = KeyClient<State, Command, Result, null, State>;
const lobby = q.keyed(rooms).at("lobby");
export const mock: Room = {
  key: "lobby",
  call: async (command, options) => ("add" in command && options?.timeoutMs !== 0 ? "done" : "refused"),
  read: async (_query, options) => ({ count: options?.level === "stale" ? 0 : 1, dueMs: 0 }),
  async *watch() {},
  location: (options) => lobby.location(options),
};
export const wrapper: typeof lobby = { ...lobby, call: (command, options) => lobby.call(command, options) };
export const roomsMock: Pick<KeyedClient<State, Command, Result, null, State>, "at" | "keys"> = {
  at: (key) => ({ ...mock, key }),
  async *keys(options?: ReadOptions) {
    yield options?.level ?? "";
  },
};
export const machineMock: MachineClient<ReducerShape<State, Command, Result>> = {
  call: async (command) => ("add" in command ? "done" : "refused"),
  read: async () => definition.initial,
  async *watch() {},
};
export const sameType: ReturnType<typeof machineClient<ReducerShape<State, Command, Result>>> = machineMock;
export const connectionMock = (caller: Caller): Pick<Quorate, "machine" | "keyed"> => ({
  machine: (machine) => machineClient(caller, machine),
  keyed: (machine) => keyedClient(q.client, machine),
});
export const callerMock: Pick<Caller, "watch"> = {
  watch: (machine, request, options?: CallOptions) => q.client.watch(machine, request, options),
};

// Generic code sees the plain types.
export function callRoom<S, C, R>(machine: KeyedMachineDefinition<S, C, R>, command: C): Promise<R> {
  const client: KeyedClient<S, C, R, null, S> = q.keyed(machine);
  return command === null ? client.at("a").call(command) : q.keyed(machine).at("a").call(command);
}
export const mockOf = <C, R>(answer: (command: C) => R): Pick<KeyClient<null, C, R, null, null>, "call"> => ({
  call: async (command) => answer(command),
});
export const anyRoom: KeyClient<unknown, unknown, unknown, null, unknown> = lobby;

// Replies are narrowed by exclusion.
export async function countRooms(caller: Caller): Promise<number> {
  const answer = await machineClient(caller, rooms).read({ kind: "list", after: "", limit: 10 });
  return answer.kind === "ask" ? answer.answer.count : answer.keys.length + Number(answer.more);
}
export const owned: Promise<OwnedPositions> = machineClient<RangesShape>(q.client, rangesMachine([])).read(null);
export const change: KvChange["kind"] = "put";

// One handler of jobs adds to the operations of another.
const audited =
  (handle: JobHandler<string>): JobHandler<string> =>
  async (job, signal) => {
    const operations: readonly Operation[] = (await handle(job, signal)) ?? [];
    return [...operations, operation.increment("jobs")];
  };
export const working = jobQueue<string>(q, "mails").work(audited(() => undefined));
export const ran: Promise<boolean> = oncePer(q, "report", 1_000, (signal) => signal.throwIfAborted());

export const checks = [
  machineSuite(counter, { command: (random) => ({ add: random() }) }),
  machineSuite(rooms, { command: (random) => ["a", { add: random() }] as const, watch: () => "a" }),
  machineSuite(rooms, {
    command: (): readonly [string, Command] => ["a", { reset: true }],
    query: () => ({ kind: "ask", key: "a", query: null }) as const,
  }),
];
export const simulated = simulate({
  machine: counter,
  clients: [
    async (caller, { isLoaded }) => void (isLoaded() && (await machineClient(caller, counter).call({ add: 1 }))),
  ],
  invariants: [async (caller) => ((await machineClient(caller, counter).read()).count >= 0 ? null : "negative")],
}).then(({ failure, runs }) => failure?.witness ?? runs);

// `map` passes an index, too.
export const allRooms: KeyedMachineDefinition<State, Command, Result>[] = [counter, explicit].map(keyed);
