import http from "node:http";

const BUG = process.env.BUG === "1";
http
  .createServer((req, res) => {
    if (!BUG) req.setEncoding("utf8");
    let body = "";
    req.on("data", (chunk) => (body += chunk));
    req.on("end", async () => {
      try {
        const saved = await fetch(`${process.env.DB_URL}/comments`, {
          method: "POST",
          headers: { "content-type": "application/json" },
          body,
          signal: AbortSignal.timeout(2000),
        });
        const reply = await saved.text();
        res.writeHead(saved.status).end(reply);
      } catch {
        res.writeHead(502).end("{}");
      }
    });
  })
  .listen(Number(process.env.PORT), process.env.HOST);
