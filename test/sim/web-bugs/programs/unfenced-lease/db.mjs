import Fastify from "fastify";

const app = Fastify();
let token = 0;
let expires = 0;
let items = [];
app.post("/lock", async () => {
  if (performance.now() < expires) return {};
  expires = performance.now() + 1000;
  return { token: ++token };
});
app.post("/unlock", async (req) => {
  if (req.body.token === token) expires = 0;
  return {};
});
app.get("/cart", async () => items);
app.post("/cart", async (req, reply) => {
  if ("fence" in req.body && req.body.fence !== token) return reply.code(409).send({ error: "stale token" });
  items = req.body.items;
  return {};
});
await app.listen({ port: Number(process.env.PORT), host: process.env.HOST ?? "0.0.0.0" });
