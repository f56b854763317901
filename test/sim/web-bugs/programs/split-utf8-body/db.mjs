import Fastify from "fastify";

const app = Fastify();
const comments = [];
app.post("/comments", async (req) => ({ count: comments.push(req.body) }));
app.get("/comments", async () => comments);
await app.listen({ port: Number(process.env.PORT), host: process.env.HOST ?? "0.0.0.0" });
