import type { Command, Option } from "commander";

import { QuorateError } from "@quorate/base";
import { GUARDS } from "../../shared/missing-values.ts";
import { parseSetting } from "../../shared/options.ts";

/** The option with the path of the settings file. */
const CONFIG_OPTION = "config";

/** Text at the end of the help of a command that uses {@link completeOptions}. */
export const SETTINGS_HELP = `
You can also set options by environment variables, such as QUORATE_ELECTION_TIMEOUT=500ms, or in a JSON file:
  { "cluster": "prod", "id": 1, "data": "/var/lib/quorate", "peers": { "1": "10.0.0.1:7401", … }, "electionTimeout": "500ms" }
If an option is set several times, the command line is used first, then the environment, then the file.`;

/**
 * Completes the options of a command from the environment and from the file in `--config`. If an
 * option is set several times, the command line has priority over the environment, and the
 * environment has priority over the file.
 *
 * @param required - options that one of these sources must set.
 * @throws QuorateError `BAD_OPTION` for a file that cannot be read, an unknown key or a wrong
 *   value.
 */
export async function completeOptions(command: Command, required: readonly string[]): Promise<void> {
  const options = command.options.filter((option) => option.attributeName() !== "json");
  for (const option of options) {
    const text = process.env[environmentVariable(option)];
    if (text === undefined || !isUnset(command, option.attributeName())) continue;
    if (text !== "") command.setOptionValueWithSource(option.attributeName(), parseVariable(option, text), "env");
    else if (GUARDS.includes(option.attributeName())) {
      const message = `${environmentVariable(option)} is empty. Set it to a path, or unset it to run without --${option.name()}`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
    }
  }
  const file = command.getOptionValue(CONFIG_OPTION) as string | undefined;
  if (file !== undefined) {
    const { readSettings } = await import("./settings-file.ts");
    const inFile = options.filter((option) => option.attributeName() !== CONFIG_OPTION);
    for (const [name, value] of Object.entries(readSettings(file, inFile, (each) => isUnset(command, each)))) {
      if (value !== null) command.setOptionValueWithSource(name, value, "config");
    }
  }
  for (const option of options) {
    const name = option.attributeName();
    if (!required.includes(name) || command.getOptionValue(name) !== undefined) continue;
    command.error(
      `error: no ${name}: give ${option.flags}, set ${environmentVariable(option)}, or write "${name}" in the file of --config`,
    );
  }
}

/** Returns the environment variable of an option, for instance `QUORATE_ELECTION_TIMEOUT`. */
function environmentVariable(option: Option): string {
  return `QUORATE_${option.name().toUpperCase().replaceAll("-", "_")}`;
}

function isUnset(command: Command, name: string): boolean {
  return (command.getOptionValueSource(name) ?? "default") === "default";
}

function parseVariable(option: Option, text: string): unknown {
  try {
    return parseSetting(option, text);
  } catch (error) {
    const message = `${environmentVariable(option)} is ${JSON.stringify(text)}: ${(error as Error).message}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
}
