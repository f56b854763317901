import { WebSocketServer } from "ws";
import express from "express";

const app = express().use(express.json());
let version = 0;
const server = app.listen(Number(process.env.PORT), process.env.HOST);
const wss = new WebSocketServer({ server });
const push = (socket) => socket.send(JSON.stringify({ version }));
wss.on("connection", (socket) => {
  socket.on("error", () => socket.terminate());
  push(socket);
});
// The snapshot also serves as a heartbeat.
setInterval(() => wss.clients.forEach(push), 1000);
app.post("/publish", (req, res) => {
  version++;
  wss.clients.forEach(push);
  res.json({ version });
});
