// A slow read fills the cache after a revocation has invalidated the entry, so the grant stays active.
// Only acknowledged revocations are guaranteed, and only with a single auth server.
// Report: https://github.com/lakekeeper/lakekeeper/pull/1843
import assert from "node:assert/strict";
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  db: { file: "db.mjs", env: {}, reliable: true },
  auth: { file: "auth.mjs", env: { DB_URL: "http://db:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    const path = `/grants/${index}-${i}`;
    const read = call(urls.auth + path);
    await sleep(100);
    const revoked = await call(`${urls.auth}${path}/revoke`, {});
    await read;
    if (revoked) notes.push({ path, reply: await call(urls.auth + path) });
    await sleep(100);
  }
}

export async function check(urls, notes) {
  for (const { path, reply } of notes) {
    const { active } = reply ?? (await eventually(urls.auth + path));
    assert.ok(!active, `${path} is active after its revocation`);
  }
}
