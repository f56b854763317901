/** Written against this release. Add to it, but change nothing that is here. */
import { connect, createNode, queue, refuse, room, startTestCluster, table, typed } from "quorate";

type Payment = { number: number; from: string; cents: number };
const payments = table({ name: "payments", record: typed<Payment>(), key: "number", indexes: ["from"] });
const receipts = queue({ name: "receipts", job: typed<Payment>() });
const accounts = room({
  name: "accounts",
  state: { balance: 10_000 },
  methods: {
    withdraw: (c, cents: number) => (cents > c.state.balance ? refuse("too little") : (c.state.balance -= cents)),
    remind: (c, dateMs: number) => c.setTimer(dateMs),
  },
  queries: { isEmpty: (c) => c.state.balance === 0 },
  timer: (c) => c.queue(receipts).add({ number: 0, from: c.id, cents: 0 }),
});

const q = connect("127.0.0.1:7401");
const ann = q.room(accounts).at("ann");
export const balance: Promise<number> = ann.withdraw(5);
export const isEmpty: Promise<boolean> = ann.isEmpty();
export const paid: Promise<Payment> = q.transact(
  async (tx) => {
    const records = tx.table(payments).at("shop");
    const payment = { number: await records.nextNumber(), from: "ann", cents: 5 };
    records.put(payment);
    tx.room(accounts).at("ann").withdraw(5);
    tx.queue(receipts).add(payment);
    return payment;
  },
  { idempotencyKey: "request 1" },
);
export const found: Promise<{ readonly records: readonly Payment[] }> = q
  .table(payments)
  .at("shop")
  .find("from", "ann");
export const worked = q.queue(receipts).work(({ data }) => void data.cents.toFixed());

export const deployed: Promise<void> = startTestCluster({ app: "app.ts" }).then((cluster) => cluster.deploy("next.ts"));
export const node = createNode({
  cluster: "shop",
  id: 1,
  data: "data",
  peers: { 1: "127.0.0.1:7401" },
  allowDeploy: true,
  etcd: "127.0.0.1:2379",
});
