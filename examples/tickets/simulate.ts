// Runs the shop under crashes, partitions, wrong clocks and moves: npx tsx simulate.ts [RUNS]
import { type Quorate, QuorateError } from "quorate";
import { type ClientTools, simulate } from "quorate/sim";
import * as app from "./app.ts";

const { events, holdSeat, POCKET_MONEY, wallets } = app;

const USERS = ["ann", "ben", "eve"];
const EVENTS = ["Concert", "Opera"];
const SEATS = 6;
// Both times are short, so that holds expire and the sale ends within a run.
const HOLD_MS = 600;
const SALE_MS = 3500;
/** A customer abandons the other holds, which then expire. */
const BOUGHT_SHARE = 1 / 3;

/** The purchases that were acknowledged in this run. */
let tickets: { event: string; seat: number; user: string }[] = [];

async function openSales(q: Quorate, { clock }: ClientTools): Promise<void> {
  // All runs share this process, so each must forget the tickets of the last one.
  tickets = [];
  for (const event of EVENTS) {
    const sale = { seats: SEATS, endsMs: clock.wallMs() + SALE_MS, holdMs: HOLD_MS };
    await q.room(events).at(event).open(sale);
  }
}

async function customer(q: Quorate, { isLoaded, random, sleep }: ClientTools): Promise<void> {
  // The result of `random` depends on the number that it gets, so each decision needs its own.
  let decision = 0;
  const randomIndex = (count: number): number => Math.floor(random(decision++) * count);

  while (isLoaded()) {
    const user = USERS[randomIndex(USERS.length)]!;
    const event = EVENTS[randomIndex(EVENTS.length)]!;
    const seat = randomIndex(SEATS);
    const buys = random(decision++) < BOUGHT_SHARE;
    try {
      await holdSeat(q, event, seat, user);
      if (buys) {
        await q.room(events).at(event).buy({ seat, user });
        tickets.push({ event, seat, user });
      }
    } catch (error) {
      // Refusals and timeouts are expected here. Any other error is a bug.
      if (!(error instanceof QuorateError)) throw error;
    }
    await sleep(200);
  }
}

function readSales(q: Quorate): Promise<app.Sale[]> {
  return Promise.all(EVENTS.map((event) => q.room(events).at(event).read()));
}

function sum(numbers: number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

async function noSeatIsSoldTwice(q: Quorate): Promise<string | null> {
  const sales = await readSales(q);
  for (const { event, seat, user } of tickets) {
    const sale = sales[EVENTS.indexOf(event)]!;
    if (sale.seats[seat]?.user !== user) return `${user} has bought seat ${seat} of ${event}, and lost it`;
  }
  return null;
}

async function noMoneyIsLost(q: Quorate): Promise<string | null> {
  const sales = await readSales(q);
  const balances = await Promise.all(USERS.map((user) => q.room(wallets).at(user).read()));
  const total = sum(sales.map((sale) => sale.till)) + sum(balances);
  const expected = USERS.length * POCKET_MONEY;
  return total === expected ? null : `wallets and tills hold ${total}, not ${expected}`;
}

async function salesEndAndEachHoldCausesOneMail(q: Quorate): Promise<string | null> {
  const sales = await readSales(q);
  if (sales.some((sale) => sale.isOpen)) return "a sale is open after its end";

  // After the sale, each hold has either expired or become a sold seat.
  const expired = sum(sales.map((sale) => sale.expired));
  const sold = sales.flatMap((sale) => sale.seats).filter((seat) => seat !== null).length;
  const holds = expired + sold;
  // No worker runs in the simulation, so all mails are still in the queue.
  const { count } = await q.kv.count({ prefix: "quorate/queues/mails/jobs/" });
  return count === holds ? null : `${holds} holds have caused ${count} mails`;
}

const { runs } = await simulate({
  app,
  seeds: Number(process.argv[2] ?? 20),
  begin: openSales,
  clients: [customer, customer],
  invariants: [noSeatIsSoldTwice, noMoneyIsLost, salesEndAndEachHoldCausesOneMail],
});
console.log(`The shop held in ${runs} runs.`);
