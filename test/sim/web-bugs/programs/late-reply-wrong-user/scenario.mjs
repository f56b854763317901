// The API matches pipelined replies by order, and keeps the connection after a timeout.
// The late reply then goes to the next request, which gets another user's profile.
// Report: https://github.com/php-memcached-dev/php-memcached/issues/531
import assert from "node:assert/strict";
import { call, sleep } from "../requests.mjs";

export const services = {
  store: { file: "store.mjs", env: {}, reliable: true },
  api: { file: "api.mjs", env: { STORE_URL: "http://store:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    const user = `${index}-${i}`;
    const reply = await call(`${urls.api}/users/${user}`);
    if (reply) notes.push({ user, profile: reply.profile });
    await sleep(200);
  }
}

export async function check(urls, notes) {
  for (const { user, profile } of notes) assert.ok(profile === `profile of ${user}`, `user ${user} got the ${profile}`);
}
