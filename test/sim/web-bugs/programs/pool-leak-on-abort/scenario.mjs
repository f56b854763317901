// Middleware frees a pool slot on the response's 'finish' event. That event does not fire if the
// client disconnects before the reply, so each such request leaks a slot.
// Report: https://github.com/pwalczyszyn/express-myconnection/issues/8
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  db: { file: "db.mjs", env: {}, reliable: true },
  api: { file: "api.mjs", env: { DB_URL: "http://db:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    if (await call(`${urls.api}/report`)) notes.push(`${index}-${i}`);
    await sleep(200);
  }
}

export async function check(urls) {
  await eventually(`${urls.api}/pool`, (pool) => pool.inUse === 0);
  await eventually(`${urls.api}/report`);
}
