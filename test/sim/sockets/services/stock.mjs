import Fastify from "fastify";
import { WebSocketServer } from "ws";

const app = Fastify();
const feed = new WebSocketServer({ server: app.server, perMessageDeflate: { threshold: 0 } });
feed.on("connection", (socket) => socket.on("message", (data) => socket.send(data)));
app.post("/take", async ({ id, body }) => {
  for (const socket of feed.clients) socket.send(body.id);
  return { ...body, request: id, at: Date.now() };
});
await app.listen({ port: 4000, host: "0.0.0.0" });
