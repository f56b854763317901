// A web server. POST /pay/ORDER charges the customer, unless the order is paid already.
import { createServer } from "node:http";
import { connect } from "quorate";

const { PORT = "3000", PAYMENTS = "http://localhost:4000", NODES = "127.0.0.1:7401", FIXED } = process.env;
const q = connect(NODES.split(","));

/** @param {string} order */
async function pay(order) {
  if (await q.kv.get(`paid/${order}`)) return;
  const reply = await fetch(`${PAYMENTS}/charge`, {
    method: "POST",
    body: order,
    // The bug is to leave this header out. No lock can tell whether an earlier request has taken effect.
    headers: FIXED ? { "idempotency-key": order } : {},
    signal: AbortSignal.timeout(1000),
  });
  if (!reply.ok) throw new Error(`the payment provider has answered ${reply.status}`);
  await q.kv.put(`paid/${order}`, await reply.text());
}

createServer(({ method, url = "" }, response) => {
  const order = /^\/pay\/([\w-]+)$/u.exec(url)?.[1];
  if (method !== "POST" || order === undefined) return void response.writeHead(404).end();
  q.lock
    .withLock(`orders/${order}`, () => pay(order))
    .then(
      () => response.end("paid"),
      (error) => response.writeHead(503).end(String(error)),
    );
}).listen(Number(PORT));
