// The proxy treats a closed response as a complete one. If the origin dies or stalls in the middle
// of a chunked body, the proxy caches the fragment and serves it with status 200.
// Report: https://github.com/squid-cache/squid/pull/528
import assert from "node:assert/strict";
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  origin: { file: "origin.mjs", env: {}, reliable: false },
  proxy: { file: "proxy.mjs", env: { ORIGIN_URL: "http://origin:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    const path = `/exports/${index}-${i}`;
    notes.push({ path, reply: await call(urls.proxy + path) });
    await sleep(200);
  }
}

export async function check(urls, notes) {
  for (const { path, reply } of notes) {
    const { csv } = reply ?? (await eventually(urls.proxy + path));
    const expected = [0, 1, 2, 3].map((row) => `${path},${row}\n`).join("");
    assert.ok(csv === expected, `${path} is truncated: ${JSON.stringify(csv)}`);
  }
}
