import http from "node:http";

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
http
  .createServer(async (req, res) => {
    for (let row = 0; row < 4; row++) {
      res.write(`${req.url},${row}\n`);
      await sleep(10);
    }
    res.end();
  })
  .listen(Number(process.env.PORT), process.env.HOST);
