import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";

import { ROOT, runIn } from "./installed.ts";

const PAGE = "docs/operating/cluster.md";

/** Adds to a counter until SIGTERM, with pauses that leave CPU time to the nodes. Ends with an exception at the first call that fails. */
const WRITER = `
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "quorate";
const endpoints = process.env.QUORATE_ENDPOINTS.split(",");
const { kv, close } = connect({ endpoints, tls: "certs/client", token: readFileSync("app.token", "utf8").trim() });
let isOver = false;
process.on("SIGTERM", () => (isOver = true));
let written = 0;
for (; !isOver; written++) await Promise.all([kv.increment("count"), pause(100)]);
console.log("written", written, "found", (await kv.get("count")).text);
await close();
`;

/**
 * Ends every process that the script started, also if it failed half-way. The function ends the
 * script if a command of Quorate fails. The option `-e` alone would not do this before `&&` and `||`.
 */
const PROLOGUE = `
trap 'kill -9 $(jobs -p) 2> /dev/null || true' EXIT
quorate() { command quorate "$@" || exit; }
`;

/** Returns the commands below each heading of the runbook. */
function sections(): ReadonlyMap<string, string> {
  const parts = readFileSync(join(ROOT, PAGE), "utf8").split(/^## /mu).slice(1);
  return new Map(
    parts.map((part) => {
      const blocks = [...part.matchAll(/```sh\n([\s\S]*?)```/gu)].map((match) => match[1]!);
      return [part.slice(0, part.indexOf("\n")), blocks.join("\n")];
    }),
  );
}

/** Tests the runbook in a new folder inside `installed()`, in which the package is installed. */
export function testRunbook(installed: () => string): void {
  const skip = process.platform === "linux" ? false : "only Linux has the addresses 127.0.0.2 to 127.0.0.5";
  test(
    "the runbook works as it is, while a client that writes all the time sees no failed call",
    { skip },
    async () => {
      const folder = join(installed(), "runbook");
      mkdirSync(folder);
      symlinkSync("../node_modules", join(folder, "node_modules"));
      writeFileSync(join(folder, "writer.mjs"), WRITER);
      const [port, other] = await freePorts(2);
      const script = [...sections()].map(([heading, commands]) => {
        if (heading === "Replace a dead machine") return `node writer.mjs & echo $! > node-writer.pid\n${commands}`;
        if (heading === "Lost quorum") return `stop writer\n${commands}`;
        return commands;
      });
      const text = `${PROLOGUE}${script.join("\n")}`
        // The shell must become the server, because the page stops it by its process id.
        .replaceAll("quorate serve", "exec quorate serve")
        .replaceAll(":7401", `:${port}`)
        .replaceAll(":7501", `:${other}`);
      const { code, stdout, stderr } = await runIn(folder, "bash", "-ec", text);
      assert.equal(code, 0, `${stdout}\n${stderr}`);
      const [, written, found] = /written (\d+) found (\d+)/u.exec(stdout)!;
      assert.ok(Number(written) > 0);
      assert.equal(found, written);
      assert.match(stdout, /^5 +yes/mu);
      assert.match(stdout, /^kv +- +1$/mu);
    },
  );
}
