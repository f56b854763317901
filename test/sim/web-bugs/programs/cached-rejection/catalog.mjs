import http from "node:http";

http
  .createServer((req, res) => res.end(JSON.stringify({ path: req.url })))
  .listen(Number(process.env.PORT), process.env.HOST);
