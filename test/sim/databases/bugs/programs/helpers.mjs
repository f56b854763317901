// Helpers for the scenarios.
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";
import pg from "pg";

export const twoInstances = {
  a: { file: "service.mjs", env: {} },
  b: { file: "service.mjs", env: {} },
};

/** Alternates between the two instances, as a load balancer would. */
export function balance(urls, turn) {
  return turn % 2 === 0 ? urls.a : urls.b;
}

/** A user's think time, of `meanMs` on average. */
export function think(meanMs = 100) {
  return sleep(Math.random() * 2 * meanMs);
}

/** Returns the JSON body, or undefined if the outcome is unknown. Never retries. */
export async function request(method, base, path, parameters = {}) {
  try {
    const url = new URL(`${path}?${new URLSearchParams(parameters)}`, base);
    const response = await fetch(url, { method, signal: AbortSignal.timeout(3000) });
    const body = await response.text();
    return response.ok ? JSON.parse(body) : undefined;
  } catch {
    return undefined;
  }
}

/** Retries an assertion for at least 30 s, then throws its last error. */
export async function eventually(assertion) {
  for (let attempt = 0; attempt < 30; attempt++) {
    try {
      return await assertion();
    } catch {
      await sleep(1000);
    }
  }
  return assertion();
}

export async function query(url, text) {
  const client = new pg.Client({ connectionString: url });
  client.on("error", () => {}); // The pending query rejects too.
  await client.connect();
  try {
    return (await client.query(text)).rows;
  } finally {
    await client.end();
  }
}

export async function withRedis(url, action) {
  const redis = new Redis(url);
  redis.on("error", () => {}); // Commands reject if reconnecting keeps failing.
  try {
    return await action(redis);
  } finally {
    redis.disconnect();
  }
}

/** For a Redis that is the only store of its data. With the default settings, a crash loses acknowledged writes. */
export function syncEachWrite(url) {
  return withRedis(url, (redis) => redis.config("SET", "appendonly", "yes", "appendfsync", "always"));
}
