/** Finds the commands in the program's tree, so that it also covers later ones. No action runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Argument, type Command, CommanderError, type Option } from "commander";

import { createProgram } from "../../packages/cli/src/program.ts";
import { allCommands, pathOf } from "../../packages/cli/src/shared/command-tree.ts";

const SAMPLES = ["1", "1:1", "a", "bash", "http://127.0.0.1:1", "1=127.0.0.1:1", "1s"];

const program = await createProgram("all");
const leaves = allCommands(program).filter(({ commands }) => commands.length === 0);
let [hasRun, printed] = [false, ""];
for (const command of allCommands(program)) command.configureOutput({ writeErr: (text) => void (printed += text) });
for (const command of leaves) command.action(() => void (hasRun = true));

/** Returns the refusal of a command line, or null if the action would run. */
async function refusalOf(command: Command, words: readonly string[]): Promise<string | null> {
  [hasRun, printed] = [false, ""];
  try {
    await program.parseAsync([...pathOf(command).split(" ").slice(1), ...words], { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
  }
  assert.equal(hasRun, printed === "", `${pathOf(command)} ${words.join(" ")}: ${printed}`);
  return hasRun ? null : printed;
}

function sampleFor(part: Argument | Option): string {
  const errors: unknown[] = [];
  for (const text of SAMPLES) {
    try {
      part.parseArg?.(text, part.defaultValue);
      return text;
    } catch (error) {
      errors.push(error);
    }
  }
  throw new AggregateError(errors, `no sample fits ${part.name()}`);
}

const argumentsOf = (command: Command): string[] => command.registeredArguments.map(sampleFor);
const flagsOf = (command: Command, except?: Option): string[] =>
  command.options
    .filter((option) => option.mandatory && option !== except)
    .flatMap((option) => (option.required ? [option.long!, sampleFor(option)] : [option.long!]));
const named = (path: string): Command => allCommands(program).find((each) => pathOf(each) === `quorate ${path}`)!;

test("each command refuses an unknown flag and a surplus argument", async () => {
  assert.ok(leaves.length > 80);
  for (const command of leaves) {
    const words = [...flagsOf(command), ...argumentsOf(command)];
    assert.equal(await refusalOf(command, words), null);
    assert.match((await refusalOf(command, [...words, "--frobnicate"]))!, /unknown option '--frobnicate'/);
    if (command.registeredArguments.at(-1)?.variadic !== true)
      assert.match((await refusalOf(command, [...words, "surplus"]))!, /too many arguments/);
  }
});

test("each command refuses an empty text for each argument and flag, except for these", async () => {
  const accepted: string[] = [];
  for (const command of leaves) {
    const attempt = async (name: string, words: readonly string[]): Promise<void> => {
      if ((await refusalOf(command, words)) === null) accepted.push(`${pathOf(command)} ${name}`);
    };
    for (const [place, argument] of command.registeredArguments.entries())
      await attempt(argument.name(), [...flagsOf(command), ...argumentsOf(command).with(place, "")]);
    for (const option of command.options.filter(({ required, optional }) => required || optional))
      await attempt(option.long!, [...argumentsOf(command), ...flagsOf(command, option), option.long!, ""]);
  }
  assert.deepEqual(accepted.sort(), [
    "quorate kv cas --was",
    "quorate kv cas value",
    "quorate kv put value",
    "quorate lock release --reason",
    "quorate register put value",
    "quorate room list --after",
    "quorate serve --origins",
    "quorate token add --read",
    "quorate token add --write",
    "quorate up --origins",
  ]);
});

for (const { what, path, words, advice, corrected } of [
  {
    what: "a misspelt flag",
    path: "deploy file",
    words: ["a", "--dryrun"],
    advice: /did you mean --dry-run\?/,
    corrected: ["a", "--dry-run"],
  },
  {
    what: "a longer flag",
    path: "serve",
    words: ["--tokens-file", "a"],
    advice: /did you mean --tokens\?/,
    corrected: ["--tokens", "a"],
  },
  {
    what: "a misspelt command",
    path: "kv",
    words: ["improt", "a"],
    advice: /did you mean import\?/,
    corrected: ["import", "a"],
  },
  {
    what: "an empty prefix",
    path: "kv del",
    words: ["--prefix", ""],
    advice: /write --all in its place/,
    corrected: ["--all"],
  },
  {
    what: "an empty prefix of a right",
    path: "token add",
    words: ["a", "--lock", ""],
    advice: /write --all lock/,
    corrected: ["a", "--all", "lock"],
  },
  {
    what: "an empty program",
    path: "lock run",
    words: ["a", "--", ""],
    advice: /<command> is empty/,
    corrected: ["a", "--", "echo", ""],
  },
  {
    what: "a flag in place of a value",
    path: "table import",
    words: ["a", "b", "c", "--migration", "--dry-run"],
    advice: /--migration has no value/,
    corrected: ["a", "b", "c", "--migration", "m", "--dry-run"],
  },
  {
    what: "a short duration without a unit",
    path: "kv put",
    words: ["a", "b", "--ttl", "30"],
    advice: /write 30s for seconds, or 30ms/,
    corrected: ["a", "b", "--ttl", "30s"],
  },
]) {
  test(`the refusal of ${what} says how to write the command`, async () => {
    assert.match((await refusalOf(named(path), words))!, advice);
    assert.equal(await refusalOf(named(path), corrected), null);
  });
}
