import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Command, type Option } from "commander";

import { allCommands, pathOf } from "../../packages/cli/src/shared/command-tree.ts";
import { withCommon } from "../../packages/cli/src/shared/options.ts";
import { createProgram } from "../../packages/cli/src/program.ts";

const PAGE = fileURLToPath(new URL("../../docs/reference/commands.md", import.meta.url));

/** Pages that say what the help of a command says below its options. The reference links to them instead. */
const EXPLAINED_IN: Readonly<Record<string, string>> = {
  "quorate certs": "[Security](../operating/security.md#make-certificates)",
  "quorate deploy file": "[Deploys](../guide/deploys.md#what-the-command-does)",
  "quorate lock raise-tokens": "[Start again](../operating/start-again.md)",
  "quorate node add": "[Add machines](../operating/cluster.md#add-machines-for-more-data)",
  "quorate table import": "[Export and import](../operating/tables.md#export-and-import)",
  "quorate table put": "[Values in JSON](table-files.md#values-in-json)",
};

/** Options that several commands have. The page lists them once. */
interface OptionSet {
  readonly name: string;
  readonly options: readonly Option[];
}

/** Returns the help of a command without its usage line, the titles of its lists, and arguments that explain themselves. */
function helpOf(command: Command): string {
  let help = "";
  command
    .helpOption(false)
    .configureHelp({ ...command.configureHelp(), helpWidth: 120 })
    .configureOutput({ writeOut: (text) => (help += text) });
  command.outputHelp();
  return help
    .replace(/^Usage: .*\n/u, "")
    .replaceAll(/\n\n(?:Arguments|Options):$|\n {2}\w+ *$/gmu, "")
    .replaceAll(/\n {2}(\w+) +(?:id|number) of the \1$| \(default: false\)/gmu, "")
    .trim();
}

/** Replaces each paragraph after the first by a reference, if an earlier command has it. */
function withoutRepeats(help: string, path: string, firstUses: Map<string, string>): string {
  const [options, ...paragraphs] = help.split("\n\n");
  for (const paragraph of paragraphs) if (!firstUses.has(paragraph)) firstUses.set(paragraph, path);
  const shown = paragraphs.map((text) => (firstUses.get(text) === path ? text : `See also: ${firstUses.get(text)}`));
  return [options, ...shown].join("\n\n");
}

function sectionOf(command: Command, sets: readonly OptionSet[], firstUses: Map<string, string>): string {
  const used: string[] = [];
  for (const { name, options } of sets) {
    const shared = command.options.filter(({ flags, description }) =>
      options.some((option) => option.flags === flags && option.description === description),
    );
    if (shared.length < options.length) continue;
    for (const option of shared) option.hideHelp();
    used.push(name);
  }
  const parameters = [
    ...used.filter((name) => name !== "common").map((name) => `[${name} options]`),
    command.usage().replace("[options]", "").trim(),
    used.includes("common") || used.includes("store") ? "" : " # local",
  ].filter(Boolean);
  const usage = parameters.length === 0 ? "" : `${pathOf(command)} ${parameters.join(" ")}\n`;
  const link = EXPLAINED_IN[pathOf(command)];
  const whole = helpOf(command);
  const help = link === undefined ? withoutRepeats(whole, pathOf(command), firstUses) : whole.split("\n\n")[0];
  const section = `## ${pathOf(command)}\n\n\`\`\`\n${usage}${help}\n\`\`\`\n`;
  return link === undefined ? section : `${section}\nSee ${link}.\n`;
}

/** Returns a table of the groups of `quorate --help`, which links to the first section of each command. */
function overviewOf(program: Command): string {
  const links = new Map<string, string[]>();
  for (const command of program.commands) {
    const heading = command.helpGroup().replace(":", "");
    const first = allCommands(command).find(({ commands }) => commands.length === 0)!;
    const link = `[\`${command.name()}\`](#${pathOf(first).replaceAll(" ", "-")})`;
    links.set(heading, [...(links.get(heading) ?? []), link]);
  }
  const rows = [...links].map(([heading, ofGroup]) => `| ${heading} | ${ofGroup.join(", ")} |\n`);
  return `| topic | commands |\n| --- | --- |\n${rows.join("")}`;
}

/** The reference page of all commands, generated from their help texts. */
async function commandsPage(): Promise<string> {
  const program = await createProgram("all");
  const commands = allCommands(program).filter((command) => command.commands.length === 0);
  const optionsOf = (path: string, names: RegExp): readonly Option[] =>
    commands.find((command) => pathOf(command) === path)!.options.filter((option) => names.test(option.name()));
  const sets: readonly OptionSet[] = [
    { name: "common", options: withCommon(new Command()).options },
    { name: "keyspace", options: optionsOf("quorate kv get", /^(keyspace|tenant)$/u) },
    { name: "member", options: optionsOf("quorate member add", /^force$/u) },
    { name: "range", options: optionsOf("quorate range list", /^(keyspace|tenant|machine)$/u) },
    { name: "etcd", options: optionsOf("quorate etcd import", /^(prefix$|etcd-)/u) },
    { name: "table", options: optionsOf("quorate table get", /^(app|key-field)$/u) },
    { name: "effect", options: optionsOf("quorate effect drop", /^(from|to)(-|$)/u) },
    { name: "tokens", options: optionsOf("quorate token list", /./u) },
    { name: "store", options: optionsOf("quorate register repair", /^(?!accept-loss$)/u) },
  ];
  const setSections = sets.map(({ name, options }) => {
    const isCommon = ({ flags }: Option) => name === "store" && sets[0]!.options.some((each) => each.flags === flags);
    const own = options.filter((option) => !isCommon(option));
    const holder = own.reduce((command, option) => command.addOption(option), new Command());
    const rest = own.length < options.length ? " are the common ones without `--endpoints`, and" : "";
    const scope = name === "common" ? ", which each command has unless it is marked as local" : "";
    return `The ${name} options${scope}${rest}:\n\n\`\`\`\n  ${helpOf(holder).replace(/^Options:\s*/u, "")}\n\`\`\`\n`;
  });
  const firstUses = new Map<string, string>();
  return [
    "# Commands\n",
    "This page comes from the `--help` of all commands. To update it, run `QUORATE_REWRITE=1 npm test -- test/docs/commands.slow.test.ts`.\n",
    overviewOf(program),
    ...setSections,
    ...commands.map((command) => sectionOf(command, sets, firstUses)),
  ].join("\n");
}

test("docs/reference/commands.md says what the help of the commands says", async () => {
  delete process.env["QUORATE_ENDPOINTS"];
  const page = await commandsPage();
  if (process.env["QUORATE_REWRITE"] === "1") writeFileSync(PAGE, page);
  assert.equal(readFileSync(PAGE, "utf8"), page);
});
