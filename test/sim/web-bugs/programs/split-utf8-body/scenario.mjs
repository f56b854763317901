// The API decodes each chunk of a request separately, so it corrupts a character that spans two chunks.
// Report: https://github.com/restify/node-restify/issues/774
import assert from "node:assert/strict";
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  db: { file: "db.mjs", env: {}, reliable: true },
  api: { file: "api.mjs", env: { DB_URL: "http://db:3000" }, reliable: false },
};

const text = "Grüße from Kraków! The parcel arrived today, ありがとう 🎉";

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    const id = `${index}-${i}`;
    if (await call(`${urls.api}/comments`, { id, text })) notes.push(id);
    await sleep(200);
  }
}

export async function check(urls, notes) {
  const rows = await eventually(`${urls.db}/comments`);
  for (const row of rows) assert.ok(row.text === text, `comment ${row.id} is corrupt: ${row.text}`);
  for (const id of notes)
    assert.ok(
      rows.some((row) => row.id === id),
      `comment ${id} is lost`,
    );
}
