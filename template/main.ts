// A client. Run it while `npm run dev` runs.
import { randomUUID } from "node:crypto";
import { connect, LOCAL_ENDPOINTS } from "quorate";
import { accounts, payments, receipts } from "./app.ts";
import { pay } from "./pay.ts";

async function main(): Promise<void> {
  await using q = connect(process.env.QUORATE_ENDPOINTS ?? LOCAL_ENDPOINTS);
  const { number } = await pay(q, randomUUID(), "ann", "ben", 250);
  console.log("Ann has", await q.room(accounts).at("ann").read());
  console.log("Her payments:", await q.table(payments).at("shop").query("byPayer", { from: "ann" }).count());

  // A worker usually runs for ever, in any number of processes.
  const done = new AbortController();
  await q.queue(receipts).work(
    ({ data }) => {
      console.log(`Receipt ${data.number}: ${data.cents} cents to ${data.to}`);
      if (data.number === number) done.abort();
    },
    { signal: done.signal },
  );
}

void main();
