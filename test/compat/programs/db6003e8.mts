/** Written against this release. Add to it, but change nothing that is here. */
import { actor, connect, fromReducer, keyed, oncePer, operation, refuse } from "quorate";
import type { KeyedMachineDefinition, KeyedOptions, ReducerDateTimer, WithReply } from "quorate";
import { type ApplicationOptions, simulate } from "quorate/sim";

type Command = WithReply<{ add: number }, number>;
const options: KeyedOptions = { endsSessionsOnMove: true };
const accounts = keyed(
  fromReducer({
    name: "accounts",
    version: 1,
    initial: 0,
    apply: (sum, { add }: Command) => (sum + add < 0 ? refuse("too little") : [sum + add, sum + add]),
  }),
  options,
);

// A state that may be deleted has `undefined` in its type.
type Hold = { readonly dueDateMs: number } | undefined;
const timer: ReducerDateTimer<Hold> = {
  dueDateMs: (hold) => hold?.dueDateMs ?? Infinity,
  fire(_hold, _at, room) {
    room.send(accounts, room.key, { add: 1 });
    return undefined;
  },
};
export const holds: KeyedMachineDefinition<Hold, number, null> = keyed(
  fromReducer({
    name: "holds",
    version: 1,
    effects: true,
    initial: undefined as Hold,
    apply: (_hold, inMs: number, _at, room) => [{ dueDateMs: room.dateMs + inMs }, null],
    timer,
  }),
);

// The type of a state is that of `initial`, with its literals widened.
const lamp = fromReducer({
  name: "lamp",
  version: 1,
  initial: { color: "red", isOn: false, uses: [0] },
  apply: (state, color: string) => [{ color, isOn: true, uses: [...state.uses, 1] }, "done"],
  sessionEnded: () => ({ color: "none", isOn: false, uses: [] }),
});
export const lampState: typeof lamp.reducer.initial = { color: "blue", isOn: true, uses: [1, 2, 3] };

const carts = actor({
  name: "carts",
  initial: [] as string[],
  handle: async (items, item: string) => (item === "" ? [undefined, 0] : [[...items, item], items.length + 1]),
});

const q = connect("127.0.0.1:7401");
const ann = q.keyed(accounts).at("ann");
export const counts: Promise<number>[] = [
  q.actor(carts).at("ann").call("tea"),
  q.transact(async (tx) => tx.in(ann).read()),
  ann.call({ add: 1 }),
];
export const paid = q.atomic().call(ann, { add: -1 }).do(q.tenants("mail").at("ann"), operation.put("a", "b")).commit();
export const ran: Promise<boolean> = oncePer(q, "report", { cron: "0 3 * * *", timeZone: "UTC" }, () => undefined);

const application: ApplicationOptions = {
  machines: [accounts, holds],
  clients: [async (client) => void (await client.keyspace("orders").put("a", "b"))],
};
export const simulated: Promise<string | undefined> = simulate(application).then(({ failure }) => failure?.text);
