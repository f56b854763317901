import Fastify from "fastify";

const app = Fastify();
const BUG = process.env.BUG === "1";
const cache = new Map();
let generation = 0;
async function db(method, id) {
  const res = await fetch(`${process.env.DB_URL}/${encodeURIComponent(id)}`, {
    method,
    signal: AbortSignal.timeout(2000),
  });
  if (!res.ok) throw new Error(`database returned ${res.status}`);
  return res.json();
}
app.get("/grants/:id", async ({ params: { id } }) => {
  if (cache.has(id)) return cache.get(id);
  const started = generation;
  const grant = await db("GET", id);
  if (BUG || started === generation) cache.set(id, grant);
  return grant;
});
app.post("/grants/:id/revoke", async ({ params: { id } }) => {
  try {
    return await db("DELETE", id);
  } finally {
    generation++;
    cache.delete(id);
  }
});
await app.listen({ port: Number(process.env.PORT), host: process.env.HOST ?? "0.0.0.0" });
