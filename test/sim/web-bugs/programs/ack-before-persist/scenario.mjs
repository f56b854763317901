// The receiver acknowledges a webhook while it is still in an in-memory batch.
// A crash before the next successful flush loses the event.
// Report: https://github.com/nisshchayarathi/gitverse-nextjs/issues/1962
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  db: { file: "db.mjs", env: {}, reliable: true },
  receiver: { file: "receiver.mjs", env: { DB_URL: "http://db:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    const id = `${index}-${i}`;
    if (await call(`${urls.receiver}/webhook`, { id })) notes.push(id);
    await sleep(200);
  }
}

export async function check(urls, notes) {
  await eventually(`${urls.db}/events`, (events) => notes.every((id) => events.includes(id)));
}
