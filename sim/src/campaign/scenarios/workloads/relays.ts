import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { fromReducer, refuse, type Room } from "@quorate/machine";
import type { InvariantId } from "../../../world/facts/catalogue.ts";

export const JOBS = "jobs";
/** The log to which rooms append their key and the number of the append. */
export const FEED = "feed";

export interface Relay {
  /** By target and by sender: how many effects there were. `JOBS` stands for the queue, and `FEED` for the log. */
  readonly sent: Readonly<Record<string, number>>;
  readonly got: Readonly<Record<string, number>>;
  readonly alarm: { readonly dateMs: number; readonly to: string } | null;
  readonly shutUntilMs: number;
  readonly lastDateMs: number;
  /** The first invariant that this room has seen broken. */
  readonly flaw: readonly [invariant: InvariantId, witness: string] | null;
}

export type RelayCommand =
  /** Each target passes its effect on to `via`, unless that is empty. */
  | { readonly kind: "send"; readonly to: readonly string[]; readonly via: string }
  /** Sends `fan[0]` effects. The target answers each with `fan[1]` effects, and so on. */
  | { readonly kind: "exchange"; readonly to: string; readonly fan: readonly number[] }
  | { readonly kind: "alarm"; readonly to: string; readonly afterMs: number }
  | { readonly kind: "shut"; readonly forMs: number }
  | {
      readonly kind: "effect";
      readonly from: string;
      readonly number: number;
      readonly via: string;
      readonly fan: readonly number[];
    };

/** Rooms that number their effects, and check those that they get. The result of a command is its date. */
export const relays: KeyedMachineDefinition<Relay, RelayCommand, number> = keyed(
  fromReducer<Relay, RelayCommand, number>({
    name: "relays",
    version: 1,
    effects: true,
    initial: { sent: {}, got: {}, alarm: null, shutUntilMs: 0, lastDateMs: 0, flaw: null },
    apply: (relay, command, _at, room) => [applyTo(noteDate(relay, room), command, room), room.dateMs],
    timer: {
      dueDateMs: ({ alarm }) => alarm?.dateMs ?? Infinity,
      fire(relay, _at, room) {
        const { dateMs, to } = relay.alarm!;
        const next = append(send({ ...noteDate(relay, room), alarm: null }, to, room), room);
        return room.dateMs < dateMs ? withFlaw(next, "Q2", `fired ${dateMs - room.dateMs} ms early`) : next;
      },
    },
  }),
);

function applyTo(relay: Relay, command: RelayCommand, room: Room): Relay {
  // A timer waits while its channel is full, and its room then takes effects. Only the large cycle fills a channel.
  const mayWait = command.kind === "effect" && relay.alarm?.to === room.key && (relay.sent[room.key] ?? 0) >= 2_000;
  if (room.dateMs >= (relay.alarm?.dateMs ?? Infinity) && !mayWait)
    return withFlaw(relay, "Q2", "has an overdue timer");
  switch (command.kind) {
    case "send":
      return command.to.reduce((next, to) => append(send(next, to, room, command.via), room), relay);
    case "exchange":
      return fanOut(relay, command.to, room, command.fan);
    case "alarm":
      return { ...relay, alarm: relay.alarm ?? { dateMs: room.dateMs + command.afterMs, to: command.to } };
    case "shut":
      return { ...relay, shutUntilMs: room.dateMs + command.forMs };
    case "effect": {
      const { from, number, via, fan } = command;
      const last = relay.got[from] ?? 0;
      if (room.dateMs < relay.shutUntilMs) refuse("shut");
      if (number !== last + 1) return withFlaw(relay, "Q3", `got effect ${number} of ${from} after ${last}`);
      const next = { ...relay, got: { ...relay.got, [from]: number } };
      return via === "" ? fanOut(next, from, room, fan) : append(send(next, via, room), room);
    }
  }
}

function fanOut(relay: Relay, to: string, room: Room, [times = 0, ...fan]: readonly number[]): Relay {
  let next = relay;
  for (let time = 0; time < times; time++) next = send(next, to, room, "", fan);
  return next;
}

function send(relay: Relay, to: string, room: Room, via: string = "", fan: readonly number[] = []): Relay {
  const number = (relay.sent[to] ?? 0) + 1;
  if (to === JOBS) room.addJob(JOBS, [room.key, number]);
  else room.send("relays", to, { kind: "effect", from: room.key, number, via, fan });
  return { ...relay, sent: { ...relay.sent, [to]: number } };
}

function append(relay: Relay, room: Room): Relay {
  const number = (relay.sent[FEED] ?? 0) + 1;
  room.append(FEED, [room.key, number]);
  return { ...relay, sent: { ...relay.sent, [FEED]: number } };
}

function noteDate(relay: Relay, { dateMs }: Room): Relay {
  if (dateMs < relay.lastDateMs)
    return withFlaw(relay, "Q1", `saw the date go back by ${relay.lastDateMs - dateMs} ms`);
  return { ...relay, lastDateMs: dateMs };
}

function withFlaw(relay: Relay, invariant: InvariantId, witness: string): Relay {
  return { ...relay, flaw: relay.flaw ?? [invariant, witness] };
}
