import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { allCommands, pathOf } from "../../packages/cli/src/command-tree.ts";
import { createProgram } from "../../packages/cli/src/program.ts";

const PAGE = fileURLToPath(new URL("../../docs/commands.md", import.meta.url));

/** The reference page of all commands, generated from their help texts. */
async function commandsPage(): Promise<string> {
  const program = await createProgram("all");
  const sections = allCommands(program)
    .filter((command) => command.commands.length === 0)
    .map((command) => {
      let help = "";
      command
        .configureHelp({ ...command.configureHelp(), helpWidth: 100 })
        .configureOutput({ writeOut: (text) => (help += text) });
      command.outputHelp();
      return `## ${pathOf(command)}\n\n\`\`\`\n${help.trim()}\n\`\`\`\n`;
    });
  return `# Commands\n\nThese are the help texts of all commands. To update this page, run \`QUORATE_REWRITE=1 npm test -- test/docs/commands.test.ts\`.\n\n${sections.join("\n")}`;
}

test("docs/commands.md says what the help of the commands says", async () => {
  delete process.env["QUORATE_ENDPOINTS"];
  const page = await commandsPage();
  if (process.env["QUORATE_REWRITE"] === "1") writeFileSync(PAGE, page);
  assert.equal(readFileSync(PAGE, "utf8"), page);
});
