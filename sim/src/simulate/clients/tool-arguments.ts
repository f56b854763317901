/** Checks the arguments of the tools that clients and processes get. A wrapper would add frames to the stacks that find the user's line. */
import { argument } from "@quorate/base";

const { anything, callback, fields, optional, text } = argument;
const number: argument.ArgumentRule = (value) => (typeof value === "number" && !Number.isNaN(value) ? "" : "a number");

type Tool =
  | "sleep"
  | "random"
  | "draw"
  | "isLoaded"
  | "violated"
  | "hit"
  | "note"
  | "net.send"
  | "net.listen"
  | "disk.read"
  | "disk.append";

const SIGNATURES: Readonly<Record<Tool, argument.Signature>> = {
  sleep: { ms: number },
  random: { what: number },
  draw: { arbitrary: fields({ generate: callback }), what: optional(number) },
  isLoaded: {},
  violated: { witness: anything },
  hit: { condition: text() },
  note: { text: anything },
  "net.send": { to: anything, message: anything },
  "net.listen": { receive: anything },
  "disk.read": {},
  "disk.append": { record: anything },
};

export function checkTool(name: Tool, values: readonly unknown[]): void {
  argument.checkArguments(name, SIGNATURES[name], values);
}
