// Two servers update a cart under a 1 s lease, without a fencing token. A holder that stalls
// between its read and its write overwrites the items that the next holder added.
// Report: https://github.com/bsm/redislock/issues/93
import assert from "node:assert/strict";
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  db: { file: "db.mjs", env: {}, reliable: true },
  east: { file: "cart.mjs", env: { DB_URL: "http://db:3000" }, reliable: false },
  west: { file: "cart.mjs", env: { DB_URL: "http://db:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    const item = `${index}-${i}`;
    if (await call(`${index % 2 ? urls.west : urls.east}/items`, { item })) notes.push(item);
    await sleep(200);
  }
}

export async function check(urls, notes) {
  const items = await eventually(`${urls.db}/cart`);
  for (const item of notes) assert.ok(items.includes(item), `acknowledged item ${item} is lost`);
}
