import assert from "node:assert/strict";
import { test } from "node:test";
import { simulate } from "quorate/sim";

const web = { entry: new URL("web.mjs", import.meta.url), env: { PORT: "80", PAYMENTS: "http://payments" } };
const payments = { entry: new URL("payments.mjs", import.meta.url), env: { PORT: "80" }, spared: true };

/** @type {(q: unknown, tools: import("quorate/sim").LoadTools) => Promise<void>} */
async function customer(_q, { isLoaded, sleep, signal }) {
  for (let order = 1; isLoaded(); await sleep(200)) {
    const url = `http://web${Math.random() < 0.5 ? 1 : 2}/pay/order${order}`;
    if ((await fetch(url, { method: "POST", signal }).catch(() => null))?.ok) order++;
  }
}
async function chargedOnce() {
  const orders = /** @type {string[]} */ (await (await fetch("http://payments/charges")).json());
  const twice = orders.find((order, index) => orders.indexOf(order) < index);
  return twice && `${twice} is charged twice`;
}

await test("no order is charged twice", async () => {
  const processes = { web1: web, web2: web, payments };
  const { failure } = await simulate({ processes, clients: [customer, customer], invariants: [chargedOnce] });
  if (failure) assert.fail(failure.text);
});
