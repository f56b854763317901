// The application of the loads that are compared with Postgres. postgres.ts has the same data as a table.
import { room } from "quorate";

export const accounts = room({
  name: "accounts",
  state: { sum: 0, note: "x".repeat(256) },
  methods: { add: (c, /** @type {number} */ amount) => (c.state.sum += amount) },
});
