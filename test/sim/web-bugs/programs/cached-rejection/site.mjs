import axios from "axios";
import Fastify from "fastify";

const app = Fastify();
const BUG = process.env.BUG === "1";
const loads = new Map();
app.get("/products/:id", async (req) => {
  const { id } = req.params;
  if (!loads.has(id)) {
    const load = axios.get(`${process.env.CATALOG_URL}/${encodeURIComponent(id)}`, {
      signal: AbortSignal.timeout(2000),
    });
    loads.set(id, load);
    if (!BUG) load.catch(() => loads.delete(id));
  }
  return (await loads.get(id)).data;
});
await app.listen({ port: Number(process.env.PORT), host: process.env.HOST ?? "0.0.0.0" });
