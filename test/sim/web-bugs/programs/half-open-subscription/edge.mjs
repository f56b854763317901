import http from "node:http";
import WebSocket from "ws";

const BUG = process.env.BUG === "1";
let config = { version: 0 };
function subscribe() {
  const socket = new WebSocket(process.env.HUB_URL.replace(/^http/, "ws"), { handshakeTimeout: 2000 });
  let watchdog;
  function alive() {
    clearTimeout(watchdog);
    if (!BUG) watchdog = setTimeout(() => socket.terminate(), 3000);
  }
  socket.on("open", alive);
  socket.on("message", (data) => {
    config = JSON.parse(data);
    alive();
  });
  socket.on("error", () => {}); // 'close' follows.
  socket.on("close", () => {
    clearTimeout(watchdog);
    setTimeout(subscribe, 300);
  });
}
subscribe();
http.createServer((req, res) => res.end(JSON.stringify(config))).listen(Number(process.env.PORT), process.env.HOST);
