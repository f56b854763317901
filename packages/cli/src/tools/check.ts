import { type Command, Option } from "commander";

import { QuorateError } from "@quorate/base";
import {
  check,
  CheckError,
  checkListAppend,
  MODEL_NAMES,
  readHistory,
  readTransactions,
  STEPS_MAX_DEFAULT,
} from "@quorate/check";
import { inputName, readInput } from "@quorate/io";
import { wholeNumber } from "../shared/options.ts";
import { print, printJson, printMessage } from "../shared/output.ts";

interface CheckCommandOptions {
  readonly model: string;
  readonly stepsMax: number;
  readonly consistency: "strict-serializable" | "serializable";
  readonly json: boolean;
}

const LIST_APPEND = "list-append";
const MODELS = [...MODEL_NAMES, LIST_APPEND].join(", ");

const EXIT_VIOLATED = 1;
const EXIT_UNKNOWN = 3;
const EXIT_UNREADABLE = 2;

const JSON_LINES = `
JSON lines, one event each:
  {"process": 0, "type": "invoke", "f": "cas", "key": "k", "value": ["a", "b"]}
"type" is invoke, ok, fail or info. "key" is a string or a whole number. "value" is the argument of an invoke, and the result of an ok.
A "fail" without "error" means that a condition was false, for example that a compare-and-set found another value.
A "fail" with "error" was not applied. An "info" may have been applied.
In EDN and JSON arrays, Jepsen's rules hold: each "fail" was not applied, and any process may release a mutex.`;

/**
 * Adds the command `quorate check`, which checks whether recorded histories are linearizable or serializable.
 * The exit code is 0 if all are, 1 if one is not, 2 if one cannot be read, and 3 if one could not be
 * decided within the allowed steps.
 */
export function addCheckCommand(program: Command): void {
  program
    .command("check")
    .argument("<files...>", "histories of Jepsen (EDN, JSON array or log), or JSON lines; - reads standard input")
    .option("--model <name>", `one of ${MODELS}, if the file format does not determine it`, "")
    .option(
      "--steps-max <count>",
      "stop checking a history after this many steps; its result is then unknown",
      wholeNumber(1, 2 ** 40),
      STEPS_MAX_DEFAULT,
    )
    .addOption(
      new Option("--consistency <level>", "what list-append requires")
        .choices(["strict-serializable", "serializable"])
        .default("strict-serializable"),
    )
    .option("--json", "print JSON", false)
    .addHelpText("after", JSON_LINES)
    .action(async (files: string[], options: CheckCommandOptions, command: Command) => {
      const isListAppend = options.model.toLowerCase() === LIST_APPEND;
      if (command.getOptionValueSource(isListAppend ? "stepsMax" : "consistency") === "cli")
        command.error(
          isListAppend
            ? "error: --steps-max does not apply to list-append, which always decides"
            : "error: --consistency needs --model list-append",
        );
      const codes: number[] = [];
      for (const file of files)
        codes.push(await checkFile(file, options, isListAppend ? checkTransactions : checkOperations));
      const worst = [EXIT_UNREADABLE, EXIT_VIOLATED, EXIT_UNKNOWN].find((code) => codes.includes(code));
      process.exitCode = worst ?? 0;
    });
}

async function checkFile(
  file: string,
  options: CheckCommandOptions,
  checkText: typeof checkOperations,
): Promise<number> {
  try {
    return checkText(file, await readInput(file), options);
  } catch (error) {
    if (!(error instanceof CheckError || error instanceof QuorateError)) throw error;
    const { message } = error;
    if (options.json) printJson({ file, verdict: "unreadable", message });
    else printMessage(error instanceof CheckError ? `${inputName(file)}: ${message}` : message);
    return EXIT_UNREADABLE;
  }
}

function checkTransactions(file: string, text: string, { consistency, json }: CheckCommandOptions): number {
  const history = readTransactions(text);
  if (history.length === 0) printMessage(`${inputName(file)} has no transactions: nothing was checked`);
  const { verdict, anomalies } = checkListAppend(history);
  const holds = verdict === "strictly-serializable" || verdict === consistency;
  if (json) printJson({ file, verdict, anomalies });
  else if (holds) print(`${file}: ${verdict.replace("-", " ")}`);
  else {
    const level = verdict === "serializable" ? "not strictly serializable" : "not serializable";
    print(`${file}: ${level}: ${anomalies.map(({ type }) => type).join(", ")}`);
    for (const line of anomalies[0]!.text.split("\n")) print(line);
  }
  return holds ? 0 : EXIT_VIOLATED;
}

function checkOperations(file: string, text: string, { model, stepsMax, json }: CheckCommandOptions): number {
  if (model !== "" && !MODEL_NAMES.includes(model.toLowerCase()))
    throw new CheckError("BAD_MODEL", `there is no model ${JSON.stringify(model)}; choose one of ${MODELS}`);
  const read = readHistory(text, { model: model.toLowerCase() });
  if (read.history.operations.length === 0) printMessage(`${inputName(file)} has no operations: nothing was checked`);
  const { verdict, firstBadEventAt, witness, steps } = check(read.history, read.model, { stepsMax });
  if (json) printJson({ file, verdict, firstBadEvent: firstBadEventAt, witness, steps });
  else if (verdict === "not-linearizable") {
    const [first, ...rest] = (witness?.text ?? "").split("\n");
    for (const line of [`${file}: not linearizable, first at event ${firstBadEventAt}: ${first}`, ...rest]) print(line);
  } else print(`${file}: ${verdict}`);
  return verdict === "linearizable" ? 0 : verdict === "unknown" ? EXIT_UNKNOWN : EXIT_VIOLATED;
}
