import assert from "node:assert/strict";
import { test } from "node:test";
import { Command } from "commander";
import { parseStore, withIdentityPerStore } from "../../../packages/cli/src/applications/register-stores.ts";

const ROWS = [
  { what: "given once applies to all stores", line: "--store a FLAG x --store b", values: ["x", "x"] },
  {
    what: "applies to the store before it",
    line: "--store a FLAG x --store b --store c FLAG y",
    values: ["x", undefined, "y"],
  },
  {
    what: "before all stores is their default",
    line: "FLAG x --store a FLAG y --store b --store c FLAG z",
    values: ["y", "x", "z"],
  },
  { what: "at the end overrides one at the start", line: "FLAG x --store a --store b FLAG y", values: ["y", "y"] },
];

for (const [flag, field] of Object.entries({ "--tls": "tls", "--token-file": "tokenFile" }))
  for (const { what, line, values } of ROWS)
    test(`${flag} ${what}`, () => {
      const command = withIdentityPerStore(new Command().option("--store <list>", "", parseStore));
      command.action(() => undefined).parse(line.replaceAll("FLAG", flag).split(" "), { from: "user" });
      assert.deepEqual(
        command.opts().store.map(({ identity }) => identity[field]),
        values,
      );
    });
