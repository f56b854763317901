// The rules of the shop. The nodes, the page and the simulation all import this file.
import { fromReducer, keyed, refuse } from "quorate";

export const PRICE = 20;
export const POCKET_MONEY = 100;

/** One room for each user. A command is the amount to add. */
export const wallets = keyed(
  fromReducer({
    name: "wallets",
    version: 1,
    initial: POCKET_MONEY,
    apply(balance, amount) {
      if (!Number.isSafeInteger(amount)) refuse("The amount must be a whole number.");
      if (balance + amount < 0) refuse("You do not have enough money.");
      return [balance + amount, balance + amount];
    },
  }),
);

const withSeat = (event, number, seat) => ({ ...event, seats: event.seats.with(number, seat) });

/** One room for each event. A seat is null or `{ user, untilMs }`, where Infinity means sold. Times are dates. */
export const events = keyed(
  fromReducer({
    name: "events",
    version: 1,
    effects: true,
    initial: { seats: [], isOpen: false, endsMs: 0, holdMs: 0, till: 0, expired: 0 },

    apply(event, { open, hold, buy, user }, _at, room) {
      if (open !== undefined) {
        if (event.seats.length > 0) return [event, null];
        const { seats, endsMs, holdMs } = open;
        return [{ ...event, seats: Array(seats).fill(null), isOpen: true, endsMs, holdMs }, null];
      }
      if (!event.isOpen) refuse("The sale has ended.");
      if (typeof user !== "string" || user === "" || user.length > 40) refuse("A name has 1 to 40 characters.");
      if (Number.isInteger(hold)) {
        if (event.seats[hold] !== null) refuse("This seat is taken.");
        const untilMs = Math.min(room.dateMs + event.holdMs, event.endsMs);
        return [{ ...withSeat(event, hold, { user, untilMs }), till: event.till + PRICE }, null];
      }
      const seat = event.seats[buy];
      if (seat?.user !== user || seat.untilMs === Infinity) refuse("You do not hold this seat.");
      room.addJob("mails", { user, text: `Your ticket for ${room.key}: seat ${buy + 1}.` });
      return [withSeat(event, buy, { user, untilMs: Infinity }), null];
    },

    // Fires again while it is due: once for each expired hold, and once for the end of the sale.
    timer: {
      dueDateMs: ({ isOpen, endsMs, seats }) =>
        isOpen ? Math.min(endsMs, ...seats.map((seat) => seat?.untilMs ?? Infinity)) : Infinity,
      fire(event, _at, room) {
        const number = event.seats.findIndex((seat) => seat !== null && seat.untilMs <= room.dateMs);
        if (number < 0) return { ...event, isOpen: false };
        const { user } = event.seats[number];
        room.send(wallets, user, PRICE);
        room.addJob("mails", { user, text: `Your hold for ${room.key} has expired. You got ${PRICE} back.` });
        return { ...withSeat(event, number, null), till: event.till - PRICE, expired: event.expired + 1 };
      },
    },
  }),
);

/** Takes the money and the seat, or neither. Resolves to the reason of a refusal, or else to an empty text. */
export async function holdSeat(q, event, seat, user) {
  const outcome = await q
    .atomic()
    .call(q.keyed(wallets).at(user), -PRICE)
    .call(q.keyed(events).at(event), { hold: seat, user })
    .commit();
  return outcome.succeeded ? "" : outcome.reason;
}
