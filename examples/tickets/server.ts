// Opens the sales, serves the page, and sends the mails.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import { connect, LOCAL_ENDPOINTS } from "quorate";
import { events, mails } from "./app.ts";

const { PORT = 7500, HOLD_SECONDS = 15, SALE_SECONDS = 3600, QUORATE_ENDPOINTS = LOCAL_ENDPOINTS.join() } = process.env;
const q = connect(QUORATE_ENDPOINTS);
const sale = { seats: 12, endsMs: Date.now() + 1000 * Number(SALE_SECONDS), holdMs: 1000 * Number(HOLD_SECONDS) };
for (const name of ["Concert", "Opera"]) await q.room(events).at(name).open(sale);

const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));
const define = { ENDPOINTS: JSON.stringify(QUORATE_ENDPOINTS) };
const script = buildSync({ entryPoints: [pathOf("page.ts")], bundle: true, format: "esm", define, write: false });
createServer(({ url }, response) => {
  if (url === "/page.js") response.setHeader("content-type", "text/javascript").end(script.outputFiles[0]!.text);
  else response.setHeader("content-type", "text/html").end(readFileSync(pathOf("page.html")));
}).listen(Number(PORT), "127.0.0.1", () => console.log(`The shop is ready: http://127.0.0.1:${PORT}/`));

await q.queue(mails).work(({ data }) => console.log(`Mail: ${JSON.stringify(data)}`));
