import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import { extname, join } from "node:path";

const TYPES: Readonly<Record<string, string>> = {
  ".css": "text/css",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript",
  ".svg": "image/svg+xml",
  ".txt": "text/plain; charset=utf-8",
};

/** Serves a built site on the loopback address. The preview of VitePress would listen on all addresses. */
export async function serveSite(folder: string, port: number): Promise<Server> {
  const server = createServer(({ url }, response) => {
    // `URL` removes each `..`.
    const path = (URL.parse(url!, "http://localhost")?.pathname ?? "/").replace(/\/$/u, "/index.html");
    readFile(join(folder, path)).then(
      (bytes) =>
        response.writeHead(200, { "content-type": TYPES[extname(path)] ?? "application/octet-stream" }).end(bytes),
      () => response.writeHead(404).end("There is no such page."),
    );
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  return server;
}
