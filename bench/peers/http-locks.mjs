// Takes locks over plain HTTP, at Quorate or at etcd's JSON gateway, with the same client for both.
import { Agent, request } from "node:http";

const agent = new Agent({ keepAlive: true });
const TTL_SECONDS = 600;

/** @param {string} endpoint @returns {(path: string, fields: object) => Promise<any>} */
function createPost(endpoint) {
  const { hostname: host, port } = new URL(endpoint.includes("://") ? endpoint : `http://${endpoint}`);
  return (path, fields) =>
    new Promise((resolve, reject) => {
      const sent = request({ agent, host, port, path, method: "POST" }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (part) => (text += part));
        response.on("end", () =>
          response.statusCode === 200 ? resolve(JSON.parse(text)) : reject(new Error(`${path}: ${text}`)),
        );
      });
      sent.on("error", reject).end(JSON.stringify(fields));
    });
}

/**
 * @param {string} endpoint @param {import("./systems.ts").System["lockClient"]} way - undefined for Quorate.
 * @returns {Promise<import("./lock-clients.mjs").TakeLock>}
 */
export async function connectHttp(endpoint, way) {
  const post = createPost(endpoint);
  if (way === undefined) {
    return async (lock) => {
      const { id } = await post("/v1/lock/acquire", { lock, ttlMs: 1_000 * TTL_SECONDS, waitMs: 10_000 });
      const { released } = await post("/v1/lock/release", { id });
      if (!released) throw new Error(`${lock} was not released`);
    };
  }
  // All locks of a caller share one lease. A lease for each lock, as in Quorate, would cost etcd a third write.
  const { ID: lease } = await post("/v3/lease/grant", { TTL: TTL_SECONDS });
  if (way === "etcd") {
    return async (lock) => {
      const { key } = await post("/v3/lock/lock", { name: btoa(lock), lease });
      await post("/v3/lock/unlock", { key });
    };
  }
  return async (lock) => {
    const key = btoa(lock);
    const compare = [{ key, target: "CREATE", create_revision: 0 }];
    const { succeeded } = await post("/v3/kv/txn", { compare, success: [{ request_put: { key, lease } }] });
    if (!succeeded) throw new Error(`${lock} is busy`);
    await post("/v3/kv/deleterange", { key });
  };
}
