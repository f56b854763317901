// Serves the page. No task passes through here: the browser talks to the nodes.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import { LOCAL_ENDPOINTS } from "quorate";

const { PORT = 7500, QUORATE_ENDPOINTS = LOCAL_ENDPOINTS.join() } = process.env;
const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));
const define = { ENDPOINTS: JSON.stringify(QUORATE_ENDPOINTS) };
const script = buildSync({ entryPoints: [pathOf("page.ts")], bundle: true, format: "esm", define, write: false });
createServer(({ url }, response) => {
  if (url === "/page.js") response.setHeader("content-type", "text/javascript").end(script.outputFiles[0]!.text);
  else response.setHeader("content-type", "text/html").end(readFileSync(pathOf("page.html")));
}).listen(Number(PORT), "127.0.0.1", () => console.log(`The task list is ready: http://127.0.0.1:${PORT}/`));
