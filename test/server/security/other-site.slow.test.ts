import assert from "node:assert/strict";
import { createHash, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { chromium } from "playwright-core";
import { connect } from "quorate";

import { browserArguments, lightBrowserPath, skipWithoutBrowser as skip } from "../../quorate/browser.ts";
import { startSecured } from "./cluster.ts";

const FILES: Record<string, string> = {
  "/": '<script src="/reports.js"></script><script type="module" src="/app.js"></script>',
  "/reports.js": 'violations = []; addEventListener("securitypolicyviolation", (e) => violations.push(e.blockedURI));',
  "/app.js": `import { connect } from "/quorate.js";
    window.use = async (endpoint, token) => {
      const quorate = connect({ endpoints: [endpoint], token });
      await quorate.kv.put("a", "b", { timeoutMs: 60_000 });
      return [(await quorate.kv.get("a")).text, violations];
    };`,
  "/quorate.js": readFileSync(new URL("../../../dist/browser.mjs", import.meta.url), "utf8"),
};

test(
  "a page of another site uses a node with TLS, under a strict Content-Security-Policy",
  { skip },
  async (context) => {
    let policy = "";
    const site = createServer(({ url }, response) => {
      const type = url === "/" ? "text/html" : "text/javascript";
      response.writeHead(200, { "content-type": type, "content-security-policy": policy }).end(FILES[url!]);
    }).listen(0, "127.0.0.1");
    context.after(() => void site.close());
    await once(site, "listening");
    const origin = `http://localhost:${(site.address() as AddressInfo).port}`;
    const cluster = await startSecured(1, { origins: [origin] });
    context.after(() => cluster.stop());
    const token = cluster.addToken("web", { write: [""] });
    const [endpoint] = cluster.endpoints;
    policy = `default-src 'none'; img-src 'self'; script-src 'self'; connect-src wss://${endpoint} https://${endpoint}`;

    const { publicKey } = new X509Certificate(readFileSync(join(cluster.folder, "node-1/tls.crt")));
    const pin = createHash("sha256")
      .update(publicKey.export({ type: "spki", format: "der" }))
      .digest("base64");
    const args = [...browserArguments, `--ignore-certificate-errors-spki-list=${pin}`];
    await using browser = await chromium.launch({ executablePath: lightBrowserPath, args });
    const page = await browser.newPage();
    // The node reads the new token a little later.
    await using client = connect({ endpoints: cluster.endpoints, tls: cluster.trustOnly, token });
    while ((await client.kv.put("b", "").catch(() => null)) === null);
    await page.goto(origin);
    assert.deepEqual(await page.evaluate(`use("wss://${endpoint}", "${token}")`), ["b", []]);
  },
);
