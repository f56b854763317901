// Bug: ioredis reconnects between WATCH and EXEC. The new connection watches nothing, so EXEC overwrites newer data.
// The corrected version fails the request instead of reconnecting, so every acknowledged item stays in the cart.
// Report: https://github.com/redis/ioredis/issues/1686
import assert from "node:assert/strict";
import { balance, request, syncEachWrite, think, twoInstances, withRedis } from "../helpers.mjs";

export const database = "redis";
export const services = twoInstances;

export async function setUp(url) {
  await syncEachWrite(url);
  await withRedis(url, (redis) => redis.set("cart", "[]"));
}

export async function client(urls, index, notes) {
  for (let step = 0; step < 30; step++) {
    const item = `item-${index}-${step}`;
    const reply = await request("POST", balance(urls, index + step), "/items", { item });
    if (reply?.added) notes.push(item);
    await think();
  }
}

export async function check(urls, notes) {
  const items = JSON.parse(await withRedis(urls.database, (redis) => redis.get("cart")));
  const lost = notes.filter((item) => !items.includes(item));
  assert.deepEqual(lost, [], "acknowledged items vanished from the shared cart");
}
