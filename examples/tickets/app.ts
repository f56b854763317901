// The rules of the shop. The nodes run its rooms, and the page, the server and the simulation import it.
import { queue, type Quorate, refuse, room, type RoomContext, typed } from "quorate";

export const PRICE = 20;
export const POCKET_MONEY = 100;

/** A seat is held until `untilMs`, and sold if that is Infinity. */
type Seat = { user: string; untilMs: number } | null;
export type Sale = { seats: Seat[]; isOpen: boolean; endsMs: number; holdMs: number; till: number; expired: number };

export const mails = queue({ name: "mails", job: typed<{ user: string; text: string }>() });

export const wallets = room({
  name: "wallets",
  state: POCKET_MONEY,
  methods: {
    add: (c, amount: number) => (c.state + amount >= 0 ? (c.state += amount) : refuse("You do not have enough money.")),
  },
});

export const events = room({
  name: "events",
  state: (): Sale => ({ seats: [], isOpen: false, endsMs: 0, holdMs: 0, till: 0, expired: 0 }),
  methods: {
    open(c, { seats, ...times }: { seats: number; endsMs: number; holdMs: number }) {
      if (c.state.seats.length === 0) Object.assign(c.state, times, { seats: Array(seats).fill(null), isOpen: true });
      setTimer(c);
    },
    hold(c, { seat, user }: { seat: number; user: string }) {
      if (!c.state.isOpen) refuse("The sale has ended.");
      if (c.state.seats[seat] !== null) refuse("This seat is taken.");
      c.state.seats[seat] = { user, untilMs: Math.min(c.dateMs + c.state.holdMs, c.state.endsMs) };
      c.state.till += PRICE;
      setTimer(c);
    },
    buy(c, { seat, user }: { seat: number; user: string }) {
      const held = c.state.seats[seat];
      if (held?.user !== user || held.untilMs === Infinity) return refuse("You do not hold this seat.");
      held.untilMs = Infinity;
      c.queue(mails).add({ user, text: `Your ticket for ${c.id}: seat ${seat + 1}.` });
    },
  },
  timer(c) {
    for (const [seat, held] of c.state.seats.entries()) {
      if (held === null || held.untilMs > c.dateMs) continue;
      c.room(wallets).at(held.user).add(PRICE);
      c.queue(mails).add({ user: held.user, text: `Your hold for ${c.id} has expired. You got ${PRICE} back.` });
      c.state.seats[seat] = null;
      c.state.till -= PRICE;
      c.state.expired += 1;
    }
    c.state.isOpen = c.dateMs < c.state.endsMs;
    setTimer(c);
  },
});

/** The timer runs when the next hold expires, or the sale ends. */
function setTimer({ state, setTimer: set }: RoomContext<Sale>): void {
  set(state.isOpen ? Math.min(state.endsMs, ...state.seats.map((seat) => seat?.untilMs ?? Infinity)) : null);
}

/** Takes the money and the seat, or neither. */
export function holdSeat(q: Quorate, event: string, seat: number, user: string): Promise<void> {
  return q.transact((tx) => {
    tx.room(wallets).at(user).add(-PRICE);
    tx.room(events).at(event).hold({ seat, user });
  });
}
