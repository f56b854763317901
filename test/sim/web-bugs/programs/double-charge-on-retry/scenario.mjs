// The shop makes an idempotency key per request instead of per order. Its own retries are safe,
// but a buyer who retries after a lost reply pays twice.
// Report: https://github.com/akash-network/console/pull/3449
import assert from "node:assert/strict";
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  provider: { file: "provider.mjs", env: {}, reliable: true },
  shop: { file: "shop.mjs", env: { PROVIDER_URL: "http://provider:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    const order = `${index}-${i}`;
    for (let attempt = 0; attempt < 3; attempt++) {
      await sleep(200);
      if (!(await call(`${urls.shop}/checkout`, { order }))) continue;
      notes.push(order);
      break;
    }
  }
}

export async function check(urls, notes) {
  const orders = (await eventually(`${urls.provider}/charges`)).map((charge) => charge.order);
  orders.forEach((order, i) => assert.ok(orders.indexOf(order) === i, `order ${order} was charged twice`));
  for (const order of notes) assert.ok(orders.includes(order), `order ${order} was never charged`);
}
