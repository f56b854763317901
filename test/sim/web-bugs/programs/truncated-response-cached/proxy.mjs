import http from "node:http";

const BUG = process.env.BUG === "1";
const cache = new Map();
function download(path) {
  return new Promise((resolve, reject) => {
    const request = http.get(process.env.ORIGIN_URL + path, { timeout: 2000 }, (res) => {
      const chunks = [];
      res.on("data", (chunk) => chunks.push(chunk));
      res.on("close", () => {
        if (res.statusCode === 200 && (BUG || res.readableEnded)) resolve(Buffer.concat(chunks).toString());
        else reject(new Error("download failed"));
      });
    });
    request.on("timeout", () => request.destroy());
    request.on("error", reject);
  });
}
http
  .createServer(async (req, res) => {
    try {
      if (!cache.has(req.url)) cache.set(req.url, await download(req.url));
      res.end(JSON.stringify({ csv: cache.get(req.url) }));
    } catch {
      res.writeHead(502).end("{}");
    }
  })
  .listen(Number(process.env.PORT), process.env.HOST);
