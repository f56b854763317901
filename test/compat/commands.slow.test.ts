import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { lineOf, MACHINES, machinesOf, PINNED, SAMPLES, tryDecode } from "./commands.ts";
import { buildRelease, LAST_RELEASE, withoutHistory } from "./releases.ts";

test(
  "commands.txt lists the commands that the last release understands",
  { skip: withoutHistory(LAST_RELEASE) },
  async () => {
    const load = (path: string) => import(pathToFileURL(join(buildRelease(LAST_RELEASE), "packages", path)).href);
    const packages = {
      app: await load("app/dist/internal.js"),
      catalog: await load("catalog/dist/index.js"),
      kv: await load("kv/dist/internal.js"),
      lock: await load("lock/dist/internal.js"),
      keyed: await load("keyed/dist/internal.js"),
    };
    const { SESSION_SUPPORT } = await load("machine/dist/session/command.js");
    const lines = [`release ${LAST_RELEASE}`, `supports log ${SESSION_SUPPORT.versionMax}`];
    for (const [machine, old] of Object.entries(machinesOf(packages))) {
      lines.push(`supports ${machine} ${old.version}`);
      for (const [path, sample] of Object.entries(SAMPLES[machine]!)) {
        const { command: codec } = MACHINES[machine]!.codecs;
        const bytes = codec.encode(sample).slice();
        const command = tryDecode(old, bytes);
        // A release that drops an unknown field has not understood the command.
        if (command === null || !isDeepStrictEqual(command, tryDecode(MACHINES[machine]!, bytes))) continue;
        lines.push(lineOf(`${machine} ${path}`, old, command, bytes));
      }
    }
    const text = `${lines.join("\n")}\n`;
    if (process.env["QUORATE_REWRITE"] === "1") writeFileSync(PINNED, text);
    assert.equal(readFileSync(PINNED, "utf8"), text);
  },
);
