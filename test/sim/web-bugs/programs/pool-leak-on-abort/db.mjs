import http from "node:http";

http
  .createServer((req, res) => setTimeout(() => res.end('{"rows":3}'), 40))
  .listen(Number(process.env.PORT), process.env.HOST);
