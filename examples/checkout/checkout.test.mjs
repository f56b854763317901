// Simulates two web servers and the payment provider under faults, and checks that no order is charged twice.
import { test } from "node:test";
import { simulate } from "quorate/sim";

// In the simulation, the name of a process is its host name.
const web = {
  entry: new URL("web.mjs", import.meta.url),
  env: { PORT: "80", PAYMENTS: "http://payments" },
};
const payments = {
  entry: new URL("payments.mjs", import.meta.url),
  env: { PORT: "80" },
  // The provider keeps its charges in memory, so a crash would erase the evidence.
  spared: true,
};

/**
 * Pays for one order after another. After a failure it tries the same order again, as a person would.
 *
 * @type {(q: unknown, tools: import("quorate/sim").LoadTools) => Promise<void>}
 */
async function customer(_q, { isLoaded, sleep, signal }) {
  let order = 1;
  while (isLoaded()) {
    const server = Math.random() < 0.5 ? "web1" : "web2";
    const url = `http://${server}/pay/order${order}`;
    // The request fails if the server has crashed, or the connection is lost.
    const response = await fetch(url, { method: "POST", signal }).catch(() => null);
    if (response?.ok) order += 1;
    await sleep(200);
  }
}

/** The simulator calls this invariant at the end of each run. It returns the violation, or null. */
async function chargedOnce() {
  const response = await fetch("http://payments/charges");
  const orders = /** @type {string[]} */ (await response.json());
  const charged = new Set();
  for (const order of orders) {
    if (charged.has(order)) return `${order} is charged twice`;
    charged.add(order);
  }
  return null;
}

await test("no order is charged twice", async () => {
  await simulate({
    processes: { web1: web, web2: web, payments },
    // Both customers pay for the same orders, so the two servers compete for their locks.
    clients: [customer, customer],
    invariants: [chargedOnce],
  });
});
