import { readFileSync } from "node:fs";

import type { Command, Option } from "commander";

import { QuorateError } from "@quorate/machine";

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
export function completeOptions(command: Command, required: readonly string[]): void {
  const options = command.options.filter((option) => option.attributeName() !== "json");
  for (const option of options) {
    const text = process.env[environmentVariable(option)];
    if (text !== undefined && text !== "") setOption(command, option, text, environmentVariable(option), "env");
  }
  const file = command.getOptionValue(CONFIG_OPTION) as string | undefined;
  if (file !== undefined) {
    const optionsByName = new Map(options.map((option) => [option.attributeName(), option]));
    optionsByName.delete(CONFIG_OPTION);
    for (const [name, value] of Object.entries(readSettings(file))) {
      const option = optionsByName.get(name);
      if (option === undefined)
        throw settingError(
          `${file} has the unknown key "${name}"`,
          `known are ${[...optionsByName.keys()].join(", ")}`,
        );
      setOption(command, option, toFlagText(value), `"${name}" in ${file}`, "config");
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

/**
 * Sets one option, unless a source with a higher priority has set it already. `place` names the
 * source in errors.
 */
function setOption(command: Command, option: Option, text: string, place: string, source: "env" | "config"): void {
  const name = option.attributeName();
  const currentSource = command.getOptionValueSource(name);
  if (currentSource !== undefined && currentSource !== "default") return;
  command.setOptionValueWithSource(name, parseValue(option, text, place), source);
}

function parseValue(option: Option, text: string, place: string): unknown {
  if (option.isBoolean()) {
    if (text === "true" || text === "1") return true;
    if (text === "false" || text === "0") return false;
    throw settingError(`${place} is ${JSON.stringify(text)}`, "it must be true or false");
  }
  try {
    return option.parseArg === undefined ? text : option.parseArg(text, option.defaultValue);
  } catch (error) {
    throw settingError(`${place} is ${JSON.stringify(text)}`, (error as Error).message);
  }
}

function readSettings(file: string): object {
  let settings: unknown;
  try {
    settings = JSON.parse(readFileSync(file, "utf8"));
  } catch (error) {
    throw settingError(`the settings in ${file} cannot be read`, (error as Error).message);
  }
  if (typeof settings === "object" && settings !== null && !Array.isArray(settings)) return settings;
  throw settingError(`${file} has no settings`, "it must be a JSON object");
}

/**
 * Converts a value from the file to the text that its command-line option takes, for instance
 * `{ "1": "a:7401" }` to `1=a:7401`.
 */
function toFlagText(value: unknown): string {
  if (Array.isArray(value)) return value.join(",");
  if (typeof value !== "object" || value === null) return String(value);
  return Object.entries(value)
    .map(([name, each]) => `${name}=${each}`)
    .join(",");
}

function settingError(what: string, why: string): QuorateError {
  return new QuorateError("BAD_OPTION", "not-applied", `${what}: ${why}`);
}
