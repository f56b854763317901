// Runs the shop under crashes, partitions, wrong clocks and moves: npx tsx simulate.ts [RUNS]
import { type Quorate, QuorateError } from "quorate";
import { simulate } from "quorate/sim";
import * as app from "./app.ts";

const { events, holdSeat, POCKET_MONEY, wallets } = app;
const [USERS, EVENTS, SEATS] = [["ann", "ben", "eve"], ["Concert", "Opera"], 6];
const readSales = (q: Quorate): Promise<app.Sale[]> => Promise.all(EVENTS.map((id) => q.room(events).at(id).read()));
const sum = (numbers: number[]): number => numbers.reduce((all, each) => all + each, 0);

/** The purchases that were acknowledged in this run. */
let tickets: { event: string; seat: number; user: string }[] = [];

const { failure, runs } = await simulate({
  app,
  seeds: Number(process.argv[2] ?? 20),
  async begin(q, { clock }) {
    tickets = [];
    for (const id of EVENTS)
      await q
        .room(events)
        .at(id)
        .open({ seats: SEATS, endsMs: clock.wallMs() + 3500, holdMs: 600 });
  },
  clients: [1, 2].map(() => async (q, { isLoaded, random, sleep }) => {
    for (let turn = 0; isLoaded(); turn += 4, await sleep(200)) {
      const pick = (choices: number, decision: number): number => Math.floor(random(turn + decision) * choices);
      const [user, event, seat] = [USERS[pick(USERS.length, 0)]!, EVENTS[pick(EVENTS.length, 1)]!, pick(SEATS, 2)];
      try {
        await holdSeat(q, event, seat, user);
        if (pick(3, 3) > 0) continue;
        await q.room(events).at(event).buy({ seat, user });
        tickets.push({ event, seat, user });
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
      }
    }
  }),
  invariants: [noSeatIsSoldTwice, noMoneyIsLost, salesEndAndEachHoldCausesOneMail],
});
console.log(failure?.text ?? `The shop held in ${runs} runs.`);
process.exitCode = failure === null ? 0 : 1;

async function noSeatIsSoldTwice(q: Quorate): Promise<string | null> {
  const sales = await readSales(q);
  const lost = tickets.find(({ event, seat, user }) => sales[EVENTS.indexOf(event)]!.seats[seat]?.user !== user);
  return lost === undefined ? null : `${lost.user} has bought seat ${lost.seat} of ${lost.event}, and lost it`;
}

async function noMoneyIsLost(q: Quorate): Promise<string | null> {
  const tills = (await readSales(q)).map(({ till }) => till);
  const balances = await Promise.all(USERS.map((user) => q.room(wallets).at(user).read()));
  const [total, expected] = [sum([...tills, ...balances]), USERS.length * POCKET_MONEY];
  return total === expected ? null : `wallets and tills hold ${total}, not ${expected}`;
}

async function salesEndAndEachHoldCausesOneMail(q: Quorate): Promise<string | null> {
  const sales = await readSales(q);
  if (sales.some(({ isOpen }) => isOpen)) return "a sale is open after its end";
  const holds = sum(sales.map(({ expired, seats }) => expired + seats.filter(Boolean).length));
  const { count } = await q.kv.count({ prefix: "quorate/queues/mails/jobs/" });
  return count === holds ? null : `${holds} holds have caused ${count} mails`;
}
