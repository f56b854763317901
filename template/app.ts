// The application. Its rooms run on the nodes; main.ts and the test call them.
// Methods are synchronous and have no I/O. Their console.log shows under `npm run dev`.
import { queue, refuse, room, table, typed } from "quorate";

export type Payment = { number: number; from: string; to: string; cents: number };

export const payments = table({
  name: "payments",
  record: typed<Payment>(),
  key: "number",
  indexes: { byPayer: ["from"] },
});

export const receipts = queue({ name: "receipts", job: typed<Payment>() });

export const accounts = room({
  name: "accounts",
  state: { balance: 10_000 },
  methods: {
    withdraw(c, cents: number) {
      if (!Number.isInteger(cents) || cents <= 0) refuse("the amount must be a positive whole number");
      if (cents > c.state.balance) refuse("not enough money");
      return (c.state.balance -= cents);
    },
    deposit: (c, cents: number) => (c.state.balance += cents),
  },
});
