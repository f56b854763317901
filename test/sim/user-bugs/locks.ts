import { setTimeout as sleep } from "node:timers/promises";
import { compare, operation, whileLeader } from "quorate";
import { hasDuplicates, ignoreQuorateError, latency, newId, pick, readNumber, repeat, signalWhile } from "./common.ts";

const WAIT = { timeoutMs: 2_000 };

async function writeUnderLock(q, name, token, ...operations) {
  const { succeeded } = await q.kv
    .transaction()
    .when(compare.lockHeld(name, token))
    .do(...operations)
    .commit();
  return succeeded;
}

function guestList(hasBug) {
  let database, confirmed;
  async function execute(token, statement) {
    await latency();
    if (token !== undefined) {
      if (token < database.token) return null;
      database.token = token;
    }
    const result = statement();
    await latency();
    return result;
  }
  const client = (q, { isLoaded }) => {
    const register = async (held) => {
      const guest = newId();
      const token = hasBug ? undefined : held.token;
      const guests = await execute(token, () => database.guests);
      if (guests === null) return;
      held.assertHeld();
      if (await execute(token, () => (database.guests = [...guests, guest]))) confirmed.push(guest);
    };
    return repeat(isLoaded, () => q.lock.withLock("guests", register, WAIT));
  };
  return {
    async begin() {
      database = { token: 0, guests: [] };
      confirmed = [];
    },
    clients: [client, client, client],
    invariants: [
      async () =>
        confirmed.every((id) => database.guests.includes(id)) ? null : "a confirmed guest is not on the list",
    ],
  };
}

function ledger(hasBug) {
  const read = async (q) => JSON.parse((await q.kv.get("ledger"))?.text ?? "[]");
  const client = (q, { isLoaded }) =>
    repeat(isLoaded, async () => {
      const payment = newId();
      const book = async (held) => {
        const payments = await read(q);
        if (!hasBug && payments.includes(payment)) return;
        const put = operation.put("ledger", JSON.stringify([...payments, payment]));
        if (await writeUnderLock(q, "books", held.token, put)) await latency(); // refreshes the dashboard
      };
      for (let attempt = 0; attempt < 2; attempt++) {
        try {
          return await q.lock.withLock("books", book, WAIT);
        } catch (error) {
          ignoreQuorateError(error);
          if (error.code !== "LOCK_LOST") return;
        }
      }
    });
  return {
    clients: [client, client, client],
    invariants: [async (q) => (hasDuplicates(await read(q)) ? "a payment is in the ledger twice" : null)],
  };
}

function invoices(hasBug) {
  let issued;
  const client = (q, { isLoaded }) => {
    let last = null;
    const lead = async (signal, { token }) => {
      if (!hasBug || last === null) last = await readNumber(q.kv, "invoice");
      while (!signal.aborted && isLoaded()) {
        const next = ++last;
        if (!(await writeUnderLock(q, "billing", token, operation.put("invoice", String(next))))) return;
        issued.push(next);
        await sleep(50);
      }
    };
    const signal = signalWhile(isLoaded);
    return repeat(isLoaded, () => whileLeader(q, "billing", lead, { signal }));
  };
  return {
    async begin() {
      issued = [];
    },
    clients: [client, client],
    invariants: [async () => (hasDuplicates(issued) ? "two invoices have the same number" : null)],
  };
}

function warehouses(hasBug) {
  const sites = ["stock/east", "stock/west", "stock/north"];
  const client = (q, { isLoaded }) => {
    const move = async ({ token }) => {
      const from = pick(sites);
      const to = pick(sites.filter((site) => site !== from));
      if ((await readNumber(q.kv, from)) === 0) return;
      const take = operation.put(from, String((await readNumber(q.kv, from)) - 1));
      const give = operation.increment(to);
      if (!hasBug) await writeUnderLock(q, "stock", token, take, give);
      else if (await writeUnderLock(q, "stock", token, take)) await writeUnderLock(q, "stock", token, give);
    };
    return repeat(isLoaded, () => q.lock.withLock("stock", move, WAIT));
  };
  return {
    async begin(q) {
      for (const site of sites) await q.kv.put(site, "100");
    },
    clients: [client, client],
    invariants: [
      async (q) => {
        const { entries } = await q.kv.range({ prefix: "stock/" });
        const total = entries.reduce((sum, { text }) => sum + Number(text), 0);
        return total === 300 ? null : `the warehouses have ${total} pallets instead of 300`;
      },
    ],
  };
}

function ownLease(hasBug) {
  const client = (q, { isLoaded, violated }) =>
    repeat(isLoaded, async () => {
      const lease = await q.kv.get("lease");
      if (lease !== null && JSON.parse(lease.text).untilMs > Date.now()) return;
      const mine = JSON.stringify({ id: newId(), untilMs: Date.now() + 3_000 });
      if (!(await q.kv.compareAndSet("lease", lease, mine)).swapped) return;
      await latency(); // does the work
      if ((await q.kv.get("lease"))?.text !== mine) return;
      const check = hasBug ? compare.present("lease") : compare.value("lease", "=", mine);
      const { results } = await q.kv
        .transaction()
        .when(check)
        .do(operation.get("lease"), operation.delete("lease"))
        .commit();
      if (results.length > 0 && results[0].entries[0].text !== mine)
        violated("a client has deleted the lease of another");
    });
  return { clients: [client, client] };
}

export const LOCK_BUGS = [
  { bug: "The holder of a lease checks it, and deletes it in a second call.", program: ownLease },
  {
    bug: "The holder relies on assertHeld, and sends no fencing token to the outside database.",
    program: guestList,
    seed: 5,
  },
  {
    bug: "The client repeats withLock after LOCK_LOST, although that error can follow finished work.",
    program: ledger,
  },
  { bug: "A re-elected leader continues from the counter that it cached in its earlier term.", program: invoices },
  { bug: "The holder makes two separate writes, as if the lock made them atomic.", program: warehouses, seed: 2 },
];
