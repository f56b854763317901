import net from "node:net";
import Fastify from "fastify";

const app = Fastify();
const BUG = process.env.BUG === "1";
const { hostname, port } = new URL(process.env.STORE_URL);
let connection;
function connect() {
  const socket = net.connect(Number(port), hostname).setEncoding("utf8");
  const pending = [];
  let buffer = "";
  socket.on("data", (chunk) => {
    const lines = (buffer + chunk).split("\n");
    buffer = lines.pop();
    for (const line of lines) pending.shift()?.resolve(line);
  });
  socket.on("error", () => {}); // 'close' follows.
  socket.on("close", () => pending.splice(0).forEach((request) => request.reject(new Error("store disconnected"))));
  return { socket, pending };
}
function get(key) {
  if (!connection?.socket.writable) connection = connect();
  const { socket, pending } = connection;
  const request = Promise.withResolvers();
  pending.push(request);
  socket.write(`${key}\n`);
  const timer = setTimeout(() => {
    if (BUG) pending.splice(pending.indexOf(request), 1);
    else socket.destroy();
    request.reject(new Error("store timed out"));
  }, 1000);
  return request.promise.finally(() => clearTimeout(timer));
}
app.get("/users/:id", async (req) => ({ profile: await get(encodeURIComponent(req.params.id)) }));
await app.listen({ port: Number(process.env.PORT), host: process.env.HOST ?? "0.0.0.0" });
