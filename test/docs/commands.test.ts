import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Command, type Option } from "commander";

import { allCommands, pathOf } from "../../packages/cli/src/command-tree.ts";
import { withCommon } from "../../packages/cli/src/options.ts";
import { createProgram } from "../../packages/cli/src/program.ts";

const PAGE = fileURLToPath(new URL("../../docs/commands.md", import.meta.url));

function helpOf(command: Command): string {
  let help = "";
  command
    .configureHelp({ ...command.configureHelp(), helpWidth: 100 })
    .configureOutput({ writeOut: (text) => (help += text) });
  command.outputHelp();
  return `\`\`\`\n${help.trim()}\n\`\`\`\n`;
}

/** The reference page of all commands, generated from their help texts. */
async function commandsPage(): Promise<string> {
  const common = withCommon(new Command("quorate").usage("<command> [options]"));
  const isCommon = ({ flags, description }: Option): boolean =>
    common.options.some((option) => option.flags === flags && option.description === description);
  const sections = allCommands(await createProgram("all"))
    .filter((command) => command.commands.length === 0)
    .map((command) => {
      const hasAll = command.options.filter(isCommon).length === common.options.length;
      if (hasAll) for (const option of command.options.filter(isCommon)) option.hideHelp();
      const note = hasAll ? "Takes the common options.\n\n" : "";
      return `## ${pathOf(command)}\n\n${note}${helpOf(command.helpOption(false))}`;
    });
  return [
    "# Commands\n",
    "These are the help texts of all commands. To update this page, run `QUORATE_REWRITE=1 npm test -- test/docs/commands.test.ts`.\n",
    `## Common options\n\n${helpOf(common)}`,
    ...sections,
  ].join("\n");
}

test("docs/commands.md says what the help of the commands says", async () => {
  delete process.env["QUORATE_ENDPOINTS"];
  const page = await commandsPage();
  if (process.env["QUORATE_REWRITE"] === "1") writeFileSync(PAGE, page);
  assert.equal(readFileSync(PAGE, "utf8"), page);
});
