/** Turns the words of a command line into a command or query. The first word is a name only if the machine has that name. */
import { nearestName, QuorateError, reasonOf } from "@quorate/base";
import { MACHINE_TAGS, readInput, tagOf } from "@quorate/io";
import type { MachineDescription } from "@quorate/sdk";
import { parseArgument } from "../../shared/room-json.ts";

export async function parseMessage(
  { machine, commands, queries, answersQueries }: MachineDescription,
  kind: "command" | "query",
  first: string,
  second: string | undefined,
): Promise<unknown> {
  const [names, plural] = kind === "command" ? [commands, "commands"] : [queries, "queries"];
  const refuse = (why: string): never => {
    throw new QuorateError("BAD_OPTION", `machine "${machine}" ${why}`, {
      outcome: "not-applied",
      detail: { machine },
    });
  };
  if (kind === "query" && !answersQueries)
    refuse(`has no queries. For its state, run: quorate machine read ${machine}`);
  if (names.includes(first)) return [first, second === undefined ? undefined : await parseValue("argument", second)];
  if (names.length === 0 && second !== undefined)
    refuse(`has no named ${plural}. Give the whole ${kind} as one JSON value`);
  // A reducer with names may have `apply` or `query` too.
  if (names.length === 0 || (second === undefined && (first === "-" || isJson(first)))) return parseValue(kind, first);
  const meant = nearestName(first, names);
  const hint = meant === undefined ? "" : ` (did you mean ${meant}?)`;
  return refuse(`has no ${kind} ${JSON.stringify(first)}${hint}. Its ${plural} are: ${names.join(", ")}`);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

async function parseValue(what: string, text: string): Promise<unknown> {
  const json = parseArgument(what, text === "-" ? await readInput("-") : text);
  if (!hasTags(json)) return json;
  // This loads a library for dates.
  const { fromTaggedJson } = await import("../../applications/table/record-json.ts");
  try {
    return fromTaggedJson(json, MACHINE_TAGS);
  } catch (cause) {
    throw new QuorateError("BAD_OPTION", `the ${what} is invalid: ${reasonOf(cause)}`, {
      outcome: "not-applied",
      cause,
    });
  }
}

function hasTags(json: unknown): boolean {
  if (typeof json !== "object" || json === null) return false;
  return tagOf(json, MACHINE_TAGS) !== undefined || Object.values(json).some(hasTags);
}
