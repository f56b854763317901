import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { argument, QuorateError } from "@quorate/base";
import type { WorldConfig } from "../world/facts/config.ts";
import { tracePage } from "./page/trace-page.ts";
import { type Repro, writeRepro } from "./repro.ts";
import { traceText } from "./trace/trace-text.ts";
import type { Trace } from "./trace/trace.ts";
import { shivizLog } from "./trace/vector-clocks.ts";

/** A shrunk failure: the saved run and its trace. */
export interface Failure<Config extends WorldConfig = WorldConfig> extends Repro<Config> {
  readonly trace: Trace;
  /** The report of `simulate`. */
  readonly text?: string;
}

/**
 * Writes a failure to `folder`, which is created if necessary: `repro-SEED-ID.json`,
 * `trace-SEED-ID.txt`, `trace-SEED-ID.html` and `shiviz-SEED-ID.log`.
 *
 * @returns the paths of the files, in this order.
 */
export function writeFailure(folder: string, failure: Failure | { readonly text: string }): readonly string[] {
  argument.checkArguments("writeFailure", { folder: argument.text(1), failure: argument.fields({}) }, arguments);
  if (!("trace" in failure))
    throw new QuorateError("BAD_OPTION", "writeFailure needs the failure that simulate has returned, not a copy.", {
      outcome: "not-applied",
    });
  // `simulate` hides most fields from printing.
  const fields = Object.getOwnPropertyNames(failure).map((name) => [name, failure[name as keyof Failure]]);
  const { trace, ...repro } = Object.fromEntries(fields) as Failure;
  mkdirSync(folder, { recursive: true });
  const name = `${repro.seed}-${repro.invariant}`;
  const files = [`repro-${name}.json`, `trace-${name}.txt`, `trace-${name}.html`, `shiviz-${name}.log`] as const;
  const [reproFile, textFile, pageFile, shivizFile] = files.map((file) => join(folder, file)) as [
    string,
    string,
    string,
    string,
  ];
  writeRepro(reproFile, repro);
  writeFileSync(textFile, (repro.text === undefined ? "" : `${repro.text}\n\n`) + textPage(repro, trace));
  writeFileSync(pageFile, tracePage(repro, trace));
  writeFileSync(shivizFile, shivizLog(trace));
  return [reproFile, textFile, pageFile, shivizFile];
}

function textPage(repro: Repro, trace: Trace): string {
  const { invariant, sentence, witness, seed, hash, faultList, shrinkLog, whyNecessary } = repro;
  return [
    `${invariant}: ${sentence}`,
    `  ${witness}`,
    `seed ${seed}, hash ${hash}`,
    "",
    "Faults:",
    ...(faultList.length === 0 ? ["  none is needed"] : faultList.map((line, index) => `  ${index + 1}. ${line}`)),
    ...shrinkLog.map((line) => `  ${line}`),
    ...whyNecessary.map((line) => `  ${line}`),
    "",
    "What happened, without messages:",
    traceText(trace, false),
    "With messages:",
    traceText(trace, true),
  ].join("\n");
}
