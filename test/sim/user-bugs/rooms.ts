import { setTimeout as sleep } from "node:timers/promises";
import { refuse, room } from "quorate";
import { hasDuplicates, ignoreQuorateError, latency, newId, pick, repeat } from "./common.ts";

function webhooks(hasBug) {
  let pending; // The provider redelivers each payment until the server acknowledges it.
  const wallets = room({
    name: "wallets",
    state: () => ({ deposits: [] }),
    methods: { deposit: (c, payment) => c.state.deposits.push(payment) },
  });
  const clientOn =
    (host) =>
    (q, { isLoaded }) =>
      repeat(isLoaded, async () => {
        const payment = (pending[host] ??= newId());
        const idempotencyKey = hasBug ? newId() : payment;
        while (isLoaded()) {
          try {
            await q.transact((tx) => void tx.room(wallets).at("ann").deposit(payment), {
              idempotencyKey,
              request: ["deposit", payment],
              timeoutMs: 2_000,
            });
            await latency();
            pending[host] = null;
            return;
          } catch (error) {
            ignoreQuorateError(error);
            await sleep(50);
          }
        }
      });
  return {
    app: { wallets },
    async begin() {
      pending = [null, null];
    },
    clients: [clientOn(0), clientOn(1)],
    invariants: [
      async (q) =>
        hasDuplicates((await q.room(wallets).at("ann").read()).deposits) ? "a payment was credited twice" : null,
    ],
  };
}

function boxOffice(hasBug) {
  let tickets;
  const seats = room({
    name: "seats",
    state: { status: "free", buyer: "" },
    methods: {
      reserve(c, buyer) {
        if (c.state.status !== "free") return c.state.status;
        c.state = { status: "reserved", buyer };
        c.setTimer(c.dateMs + 500);
        return "yours";
      },
      buy(c, buyer) {
        if (c.state.status !== "reserved" || (!hasBug && c.state.buyer !== buyer)) refuse("not available");
        c.state.status = "sold";
        c.setTimer(null);
      },
    },
    timer: (c) => c.delete(),
  });
  const client = (q, { isLoaded }) => {
    let next = tickets.length;
    return repeat(isLoaded, async () => {
      const ticket = { seat: `A${next}`, buyer: newId() };
      const seat = q.room(seats).at(ticket.seat);
      const status = await seat.reserve(ticket.buyer);
      if (status === "sold") next++;
      if (status !== "yours") return;
      await sleep(50 + Math.random() * 200); // authorizes the card
      await seat.buy(ticket.buyer);
      tickets.push(ticket);
    });
  };
  return {
    app: { seats },
    async begin() {
      tickets = [];
    },
    clients: [client, client, client],
    invariants: [
      async (q) => {
        for (const { seat, buyer } of tickets) {
          if ((await q.room(seats).at(seat).read()).buyer !== buyer) return "a ticket's seat belongs to somebody else";
        }
        return null;
      },
    ],
  };
}

function shipping(hasBug) {
  const parcels = room({
    name: "parcels",
    state: { isScheduled: false, isRefunded: false },
    methods: {
      schedule(c) {
        if (hasBug || !c.state.isRefunded) c.state.isScheduled = true;
      },
      cancel(c) {
        c.state = { isScheduled: false, isRefunded: true };
      },
    },
  });
  const depots = room({
    name: "depots",
    state: { packed: 0 },
    methods: {
      pack(c, order) {
        c.state.packed++;
        c.room(parcels).at(order).schedule();
      },
    },
  });
  const client = (q, { isLoaded }) =>
    repeat(isLoaded, async () => {
      const order = newId();
      await q
        .room(depots)
        .at(pick(["east", "west", "north"]))
        .pack(order);
      if (Math.random() < 0.5) return;
      await sleep(200); // the customer reconsiders
      await q.room(parcels).at(order).cancel();
    });
  return {
    app: { parcels, depots },
    clients: [client, client, client],
    invariants: [
      async (q) => {
        for await (const [, parcel] of q.room(parcels).entries()) {
          if (parcel.isScheduled && parcel.isRefunded) return "a refunded order is scheduled for delivery";
        }
        return null;
      },
    ],
  };
}

function dispatch(hasBug) {
  let accepted;
  const rides = room({
    name: "rides",
    state: { driver: "" },
    methods: { assign: (c, driver) => (c.state.driver = driver) },
  });
  const client = (q, { isLoaded, number }) => {
    let next = 0;
    return repeat(
      isLoaded,
      async () => {
        next = Math.max(next, ...accepted) + 1;
        const id = next;
        let isMine = false;
        const result = await q.transact(async (tx) => {
          const ride = tx.room(rides).at(`ride ${id}`);
          if ((await ride.read()).driver !== "") return false;
          ride.assign(`driver ${number}`);
          isMine = true;
          return true;
        });
        if (hasBug ? isMine : result) accepted.push(id);
      },
      200,
    );
  };
  return {
    app: { rides },
    async begin() {
      accepted = [];
    },
    clients: [client, client],
    invariants: [async () => (hasDuplicates(accepted) ? "two drivers were sent to one ride" : null)],
  };
}

export const ROOM_BUGS = [
  {
    bug: "The idempotency key exists only in memory, so a webhook that is redelivered after a crash gets a new one.",
    program: webhooks,
    seed: 3,
  },
  {
    bug: "A purchase does not check whose reservation it is, although the buyer's own may have expired.",
    program: boxOffice,
    seed: 5,
  },
  {
    bug: "A room assumes that an effect arrives before a later direct call of the client.",
    program: shipping,
    seed: 3,
  },
  {
    bug: "A transaction sets an outer variable, which keeps its value from a run that did not commit.",
    program: dispatch,
  },
];
