// Runs the shop under crashes, partitions, wrong clocks and moves: node simulate.mjs [RUNS]
import { QuorateError } from "quorate";
import { simulate } from "quorate/sim";
import { events, holdSeat, POCKET_MONEY, wallets } from "./shop.mjs";

const USERS = ["ann", "ben", "eve"];
const EVENTS = ["Concert", "Opera"];
const SEATS = 6;

/** The purchases that were acknowledged in this run. */
let tickets = [];

async function begin(q, { clock }) {
  tickets = [];
  const open = { seats: SEATS, endsMs: clock.wallMs() + 3500, holdMs: 600 };
  for (const name of EVENTS) await q.keyed(events).at(name).call({ open });
}

async function customer(q, { isLoaded, random, sleep }) {
  for (let turn = 0; isLoaded(); turn += 4) {
    const pick = (choices, decision) => Math.floor(random(turn + decision) * choices);
    const [user, event, seat] = [USERS[pick(USERS.length, 0)], EVENTS[pick(EVENTS.length, 1)], pick(SEATS, 2)];
    try {
      if ((await holdSeat(q, event, seat, user)) === "" && pick(3, 3) === 0) {
        await q.keyed(events).at(event).call({ buy: seat, user });
        tickets.push({ event, seat, user });
      }
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
    await sleep(200);
  }
}

const readAll = (rooms, keys) => Promise.all(keys.map((key) => rooms.at(key).read()));
const sum = (numbers) => numbers.reduce((all, each) => all + each, 0);

async function noSeatIsSoldTwice(q) {
  const states = await readAll(q.keyed(events), EVENTS);
  const lost = tickets.find(({ event, seat, user }) => states[EVENTS.indexOf(event)].seats[seat]?.user !== user);
  return lost === undefined ? null : `${lost.user} has bought seat ${lost.seat} of ${lost.event}, and lost it`;
}

async function noMoneyIsLost(q) {
  const tills = (await readAll(q.keyed(events), EVENTS)).map(({ till }) => till);
  const [total, expected] = [sum([...tills, ...(await readAll(q.keyed(wallets), USERS))]), USERS.length * POCKET_MONEY];
  return total === expected ? null : `wallets and tills hold ${total}, not ${expected}`;
}

async function salesEndAndEachHoldCausesOneMail(q) {
  const states = await readAll(q.keyed(events), EVENTS);
  if (states.some(({ isOpen }) => isOpen)) return "a sale is open after its end";
  const holds = sum(states.map(({ expired, seats }) => expired + seats.filter(Boolean).length));
  const { count } = await q.kv.count({ prefix: "quorate/queues/mails/jobs/" });
  return count === holds ? null : `${holds} holds have caused ${count} mails`;
}

const { failure, runs } = await simulate({
  machines: [events, wallets],
  begin,
  clients: [customer, customer],
  invariants: [noSeatIsSoldTwice, noMoneyIsLost, salesEndAndEachHoldCausesOneMail],
  seeds: Number(process.argv[2] ?? 20),
});
console.log(failure?.text ?? `The shop held in ${runs} runs.`);
process.exitCode = failure === null ? 0 : 1;
