// A fake payment provider. POST /charge charges the order in its body, and GET /charges lists all charges.
import { createServer } from "node:http";

/** @type {{ order: string, key: unknown }[]} */
const charges = [];

createServer((request, response) => {
  if (request.method === "GET") return void response.end(JSON.stringify(charges.map(({ order }) => order)));
  const key = request.headers["idempotency-key"];
  let order = "";
  request.setEncoding("utf8").on("data", (text) => (order += text));
  request.on("end", () => {
    const earlier = key === undefined ? -1 : charges.findIndex((charge) => charge.key === key);
    response.end(`receipt ${earlier < 0 ? charges.push({ order, key }) : earlier + 1}`);
  });
}).listen(Number(process.env["PORT"] ?? 4000));
