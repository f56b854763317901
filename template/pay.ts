import type { Quorate } from "quorate";
import { accounts, type Payment, payments, receipts } from "./app.ts";

/** Moves the money, records the payment and adds a job: all of it or nothing, and once for each `requestId`. */
export function pay(q: Quorate, requestId: string, from: string, to: string, cents: number): Promise<Payment> {
  return q.transact(
    async (tx) => {
      const records = tx.table(payments).at("shop");
      const payment = { number: await records.nextNumber(), from, to, cents };
      records.insert(payment);
      tx.room(accounts).at(from).withdraw(cents);
      tx.room(accounts).at(to).deposit(cents);
      tx.queue(receipts).add(payment);
      return payment;
    },
    { idempotencyKey: requestId, request: ["pay", from, to, cents] },
  );
}
