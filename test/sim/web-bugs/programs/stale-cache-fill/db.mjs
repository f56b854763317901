import http from "node:http";

const revoked = new Set();
http
  .createServer((req, res) => {
    if (req.method === "DELETE") revoked.add(req.url);
    res.end(JSON.stringify({ active: !revoked.has(req.url) }));
  })
  .listen(Number(process.env.PORT), process.env.HOST);
