import { InvalidArgumentError, Option } from "commander";

import type { NodeOptions } from "@quorate/server";
import { splitList } from "./options.ts";

export type SkippedSteps = NonNullable<NodeOptions["skippedSteps"]>;

/** Returns the option `--skip-step`. It takes a list, and can be repeated. */
export function skipStepOption(description: string): Option {
  return new Option("--skip-step <group:slot:index>", description).argParser(
    (text: string, earlier: SkippedSteps | undefined) => [...(earlier ?? []), ...splitList(text).map(parseStep)],
  );
}

function parseStep(text: string): SkippedSteps[number] {
  const match = /^([1-9]\d{0,14}):([1-9]\d{0,14}):(0|[1-9]\d{0,14})$/.exec(text);
  if (match === null) throw new InvalidArgumentError("copy the step from the log of a node, as in 17:1204:3");
  return { group: Number(match[1]), slot: Number(match[2]), index: Number(match[3]) };
}
