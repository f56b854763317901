/** Turns the words of a command line into a command or query. The machine's definition says how, never their spelling. */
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
    throw new QuorateError("BAD_OPTION", "not-applied", `machine "${machine}" ${why}`, { machine });
  };
  if (kind === "query" && !answersQueries)
    refuse(`has no queries. For its state, run: quorate machine read ${machine}`);
  if (names === null) {
    if (second !== undefined) refuse(`has no named ${plural}. Give the whole ${kind} as one JSON value`);
    return parseValue(kind, first);
  }
  if (!names.includes(first)) {
    const meant = nearestName(first, names);
    const hint = meant === undefined ? "" : ` (did you mean ${meant}?)`;
    refuse(`has no ${kind} ${JSON.stringify(first)}${hint}. Its ${plural} are: ${names.join(", ")}`);
  }
  return [`~${first}`, second === undefined ? undefined : await parseValue("argument", second)];
}

async function parseValue(what: string, text: string): Promise<unknown> {
  const json = parseArgument(what, text === "-" ? await readInput("-") : text);
  if (!hasTags(json)) return json;
  // This loads a library for dates.
  const { fromTaggedJson } = await import("../../applications/table/record-json.ts");
  try {
    return fromTaggedJson(json, MACHINE_TAGS);
  } catch (cause) {
    throw new QuorateError("BAD_OPTION", "not-applied", `the ${what} is invalid: ${reasonOf(cause)}`, {}, null, cause);
  }
}

function hasTags(json: unknown): boolean {
  if (typeof json !== "object" || json === null) return false;
  return tagOf(json, MACHINE_TAGS) !== undefined || Object.values(json).some(hasTags);
}
