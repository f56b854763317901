// The application of the loads that are compared with Postgres. postgres.ts has the same data as tables.
import { room, table, typed } from "quorate";

export const accounts = room({
  name: "accounts",
  state: { sum: 0, note: "x".repeat(256) },
  methods: { add: (c, /** @type {number} */ amount) => (c.state.sum += amount) },
});

export const orders = table({
  name: "orders",
  record: /** @type {ReturnType<typeof typed<{ id: number, customer: number, status: number, note: string }>>} */ (
    typed()
  ),
  key: "id",
  indexes: ["customer", "status"],
});
