import net from "node:net";

net
  .createServer((socket) => {
    let buffer = "";
    socket.setEncoding("utf8").on("error", () => {});
    socket.on("data", (chunk) => {
      const lines = (buffer + chunk).split("\n");
      buffer = lines.pop();
      for (const user of lines) socket.write(`profile of ${user}\n`);
    });
  })
  .listen(Number(process.env.PORT), process.env.HOST);
