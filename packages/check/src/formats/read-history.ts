import { assertCheckable } from "../check.ts";
import { CheckError, refuseOtherOptions } from "../errors.ts";
import type { History } from "../history.ts";
import { kv } from "../models/kv.ts";
import { modelByName } from "../models/model-by-name.ts";
import type { Model } from "../models/model.ts";
import { ownerlessMutex } from "../models/mutex.ts";
import type { Operation } from "../operation.ts";
import { parseEdnEvents } from "./edn.ts";
import { looksLikeJepsen, readJepsen } from "./jepsen.ts";
import { recordJepsenEvents } from "./jepsen-events.ts";
import { parseJsonEvents, readJsonLines } from "./json-lines.ts";

/**
 * Supported text formats of histories. `jepsen` is Jepsen's log; `edn` and `json-array` are the
 * files that Jepsen saves; `porcupine-kv` is EDN with the functions `get`, `put` and `append`.
 */
export type HistoryFormat = "jepsen" | "porcupine-kv" | "json-lines" | "edn" | "json-array";

/** A history that was read from text, and the model to check it with. */
export interface ReadHistory {
  readonly format: HistoryFormat;
  readonly history: History;
  readonly model: Model;
}

/** Options of `readHistory`. */
export interface ReadHistoryOptions {
  /**
   * Name of the model: `register`, `cas-register`, `kv` or `mutex`. If it is `""`, the format and
   * the functions in the history determine the model.
   */
  readonly model: string;
}

/**
 * Reads a history from text. Detects the format by its first characters.
 *
 * @throws CheckError `BAD_FORMAT` if the format is unknown or a line cannot be read; `BAD_HISTORY`
 *   if events contradict each other; `BAD_MODEL` if the model does not know a function in the
 *   history, or if no model is named and the functions do not determine one.
 */
export function readHistory(text: string, options: ReadHistoryOptions = { model: "" }): ReadHistory {
  refuseOtherOptions("readHistory", options, "model");
  const { format, history } = readAnyFormat(text);
  const model = modelFor(format, options.model === "" ? chooseModel(history) : options.model);
  assertCheckable(history, model);
  return { format, history, model };
}

function readAnyFormat(text: string): Omit<ReadHistory, "model"> {
  const format = syntaxOf(text);
  if (format === "json-lines") return { format, history: readJsonLines(text) };
  if (format === "jepsen") return { format, history: readJepsen(text) };
  if (format === "json-array") return { format, history: recordJepsenEvents(parseJsonEvents(text)) };
  const history = recordJepsenEvents(parseEdnEvents(text));
  const isPorcupine = history.operations.length > 0 && history.operations.every(fitsPorcupine);
  return { format: isPorcupine ? "porcupine-kv" : "edn", history };
}

export function syntaxOf(text: string): Exclude<HistoryFormat, "porcupine-kv"> {
  const start = text.trimStart();
  // An empty text is a valid history in every format.
  if (start === "" || /^\{\s*"/.test(start)) return "json-lines";
  if (looksLikeJepsen(start)) return "jepsen";
  if (/^\[\s*\{\s*"/.test(start)) return "json-array";
  if (/^[[({;#]/.test(start)) return "edn";
  throw new CheckError(
    "BAD_FORMAT",
    `this is not a history: expected INFO jepsen.util - …, EDN or JSON, found ${start.slice(0, 80).split("\n")[0]}`,
    text.slice(0, -start.length).split("\n").length,
  );
}

/** A `get` of an absent key returns `""` in the files of porcupine, and `nil` in those of Jepsen. */
function fitsPorcupine({ f, outcome, result }: Operation): boolean {
  return f === "put" || f === "append" || (f === "get" && (outcome !== "ok" || result !== null));
}

/** Returns the model with this name, as the tool that wrote the format defines it. */
function modelFor(format: HistoryFormat, name: string): Model {
  if (name === "kv" && format === "porcupine-kv") return kv("");
  if (name === "mutex" && (format === "edn" || format === "json-array")) return ownerlessMutex;
  return modelByName(name);
}

function chooseModel({ operations }: History): string {
  const functions = new Set(operations.map((operation) => operation.f));
  if (["get", "put", "append", "delete"].some((f) => functions.has(f))) return "kv";
  if (["acquire", "release"].some((f) => functions.has(f))) return "mutex";
  if (functions.size === 0 || ["read", "write", "cas"].some((f) => functions.has(f))) return "cas-register";
  throw new CheckError("BAD_MODEL", `no model is known for the functions ${[...functions].join(", ")}; name one`);
}
