// The edge reconnects only when its WebSocket closes. It never writes, so it does not detect
// a half-open connection, and serves an old configuration forever.
// Report: https://github.com/chalie-ai/chalie/pull/1841
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  hub: { file: "hub.mjs", env: {}, reliable: true },
  edge: { file: "edge.mjs", env: { HUB_URL: "http://hub:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let i = 0; i < 20; i++) {
    const reply = await call(`${urls.hub}/publish`, {});
    if (reply) notes.push(reply.version);
    await call(`${urls.edge}/config`);
    await sleep(200);
  }
}

export async function check(urls, notes) {
  const last = await call(`${urls.hub}/publish`, {});
  const latest = Math.max(last?.version ?? 0, ...notes);
  await eventually(`${urls.edge}/config`, (config) => config.version >= latest);
}
