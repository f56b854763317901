import { CheckError } from "../errors.ts";
import { HistoryRecorder } from "../history.ts";
import type { ListStep, ListTransaction } from "../list-append/transaction.ts";
import { parseEdnEvents } from "./edn.ts";
import { checkEvent, fieldsOf, isScalar, nameOf } from "./event.ts";
import { parseJsonEvents, parseObject } from "./json-lines.ts";
import { badLineError, record, type WrittenEvent } from "./line-reader.ts";
import { syntaxOf } from "./read-history.ts";

/**
 * Reads a history of list-append transactions from EDN, a JSON array or JSON lines. The `value` of
 * an `invoke` or `ok` lists the steps, such as `[["append", "x", 1], ["r", "y", [1, 2]]]`. A read of
 * `null` is an empty list. Each `fail` was not applied.
 *
 * @throws CheckError `BAD_FORMAT`, `BAD_HISTORY` or `BAD_MODEL`, with the line number.
 */
export function readTransactions(text: string): ListTransaction[] {
  const recorder = new HistoryRecorder();
  // The recorder pairs the events. Its values are indexes of this array.
  const stepLists: ListStep[][] = [];
  for (const written of parseEvents(text)) {
    const fields = fieldsOf(written);
    const event = checkEvent({ ...fields, f: fields.f ?? "txn", value: stepLists.length }, written);
    if (event === null) continue;
    if (event.f !== "txn")
      throw new CheckError(
        "BAD_MODEL",
        `the model list-append knows only "txn", not ${JSON.stringify(event.f)}`,
        written.line,
      );
    if (event.type === "invoke" || event.type === "ok") stepLists.push(stepsOf(fields.value, written));
    record(recorder, event, written.line);
  }
  return recorder.history().operations.map((operation) => {
    const { process, argument, result, outcome, invokedAt, returnedAt, invokedLine, returnedLine } = operation;
    const called = stepLists[argument as number]!;
    const steps = outcome === "ok" ? stepLists[result as number]! : called;
    if (steps.length !== called.length || !steps.every((step, at) => isSameCall(step, called[at]!)))
      throw new CheckError("BAD_HISTORY", `expected the steps of the invoke in line ${invokedLine}`, returnedLine);
    return {
      process,
      steps,
      outcome: outcome === "fail" ? "not-applied" : outcome,
      invokedAt,
      returnedAt,
      invokedLine,
    };
  });
}

function parseEvents(text: string): WrittenEvent[] {
  switch (syntaxOf(text)) {
    case "edn":
      return parseEdnEvents(text);
    case "json-array":
      return parseJsonEvents(text);
    case "json-lines":
      return text.split("\n").flatMap((line, at) => (line.trim() === "" ? [] : parseObject(line.trim(), at + 1)));
    case "jepsen":
      throw new CheckError("BAD_MODEL", "the model list-append cannot read Jepsen's log; use its history.edn");
  }
}

function stepsOf(value: unknown, { text, line }: WrittenEvent): ListStep[] {
  const refuse = (): never => {
    throw badLineError(line, `a list of [append, key, element] and [r, key, list] as "value"`, text);
  };
  if (!Array.isArray(value)) return refuse();
  return value.map((step: unknown): ListStep => {
    if (!Array.isArray(step) || step.length !== 3) return refuse();
    const [f, key, argument] = [nameOf(step[0]), step[1] as unknown, step[2] as unknown];
    if (typeof key !== "string" && !Number.isSafeInteger(key)) return refuse();
    if (f === "append" && isScalar(argument)) return { f, key: String(key), element: argument };
    const list = argument ?? [];
    if ((f !== "r" && f !== "read") || !Array.isArray(list) || !list.every(isScalar)) return refuse();
    return { f: "read", key: String(key), list };
  });
}

function isSameCall(a: ListStep, b: ListStep): boolean {
  return a.key === b.key && (a.f === "append" && b.f === "append" ? a.element === b.element : a.f === b.f);
}
