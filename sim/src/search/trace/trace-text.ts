import type { Trace, TraceEvent, TraceKind } from "./trace.ts";

/**
 * The character that stands for each kind of event in the text. You can search the column of a node
 * for it.
 */
const GLYPHS: Readonly<Record<TraceKind, string>> = {
  send: ">",
  arrive: "<",
  lost: "x",
  life: "!",
  role: "/",
  vote: "*",
  promise: "?",
  chosen: "=",
  call: "(",
  answer: ")",
  fault: "#",
  hit: "+",
  cut: "|",
  heal: "-",
  end: "~",
  violation: "%",
};

const LEGEND =
  "> sends, < arrives, x lost, ! process, / role, * vote on disk, ? promise on disk, = chosen, ( call, ) answer, | cut off, - connected again, # fault, + hit by a fault that waited for an event, ~ a fault ends, % violation";

/**
 * Formats a trace as text, with one line for each event: time, kind, a column for each node and
 * client, and a description.
 *
 * @param messages - whether to include the messages between nodes.
 */
export function traceText({ lanes, events, droppedEvents }: Trace, messages: boolean): string {
  const columns = new Map(lanes.map(({ id }, index) => [id, index]));
  const head = `${"seconds".padStart(10)}   ${lanes.map(({ name }) => shortName(name).padEnd(4)).join("")}`;
  const lines = events
    .filter(({ kind }) => messages || (kind !== "send" && kind !== "arrive" && kind !== "lost"))
    .map((event) => formatLine(event, columns.get(event.lane) ?? -1, lanes.length));
  const dropped = droppedEvents === 0 ? [] : [`(${droppedEvents} events before these were not kept)`];
  return [LEGEND, ...dropped, head, ...lines, ""].join("\n");
}

function formatLine({ kind, atMs, text }: TraceEvent, column: number, columns: number): string {
  const sign = GLYPHS[kind];
  const places = Array.from({ length: columns }, (_, index) => (index === column ? sign : ".").padEnd(4)).join("");
  return `${(atMs / 1000).toFixed(4).padStart(10)} ${sign} ${places}${text}`;
}

function shortName(name: string): string {
  return name.replace("node ", "n").replace("client ", "c").slice(0, 3);
}
