import type { Lane, Trace, TraceEvent } from "../trace/trace.ts";
import { drawCutShading } from "./cuts.ts";
import { escape } from "./escape.ts";
import { positionEvents } from "./time-scale.ts";

/**
 * Horizontal position of the first lane, which is the vertical line of the first node. The times
 * and faults are to the left of it.
 */
const FIRST_LANE_X = 136;
const LANE_WIDTH = 118;
/** Lanes of clients are wider, because their labels show commands and results. */
const CLIENT_LANE_WIDTH = 270;
/** Maximum length of a label on a client lane, in characters. The tooltip shows the whole text. */
const CLIENT_LABEL_LENGTH_MAX = 38;
const FOLDED_LANE_WIDTH = 34;
/** Minimum distance between two labels on one lane. */
const LABEL_HEIGHT = 12;
/** Maximum distance between an event and its label. */
const LABEL_DISTANCE_MAX = 5 * LABEL_HEIGHT;
/** Vertical position at which the lifelines begin. */
const LIFELINES_TOP = 34;
/** Height of the header. It has the names of the lanes and stays visible. */
const HEADER_HEIGHT = 26;

/** A section of a process's lifeline in which the state of the process stays the same. */
interface LifelineSection {
  readonly from: number;
  readonly state: "runs" | "stopped" | "down";
}

/** The diagram, and the vertical position of each event. */
export interface SpaceTime {
  readonly svg: string;
  readonly heights: readonly number[];
}

/**
 * Draws the space-time diagram of a trace as SVG.
 *
 * Each process has a vertical lifeline, which is dotted while the process is stopped or down.
 * Messages are arrows: dashed if duplicated, ending in a cross if lost. The space between two lanes
 * is shaded while their nodes are cut off from each other, with slanted lines if only one direction
 * is cut. Bands on the left show how long faults last.
 *
 * Elements refer to their events in `data-a` and `data-b`, so that the page can hide and highlight
 * them.
 *
 * @param folded - lanes that are drawn on the right, narrow and without labels.
 */
export function spaceTime(trace: Trace, folded: ReadonlySet<number>): SpaceTime {
  const { lanes, events } = trace;
  const ys = positionEvents(events, LIFELINES_TOP + 12);
  const bottom = (ys.at(-1) ?? LIFELINES_TOP) + LABEL_DISTANCE_MAX;
  const { xs, width } = positionLanes(lanes, folded);
  const parts = [
    ...drawCutShading(events, lanes, xs, ys, bottom),
    ...drawFaultBands(events, ys, bottom, width),
    ...lanes.flatMap(({ id, kind }) => drawLifeline(events, ys, bottom, id, xs.get(id)!, kind === "client")),
    ...drawMessages(events, ys, xs),
    ...drawCalls(events, ys, xs),
    ...drawMarks(events, ys, xs, width, folded),
    ...drawTimes(events, ys),
  ];
  const heads = lanes.map(
    ({ id, name }) =>
      `<text class="head" x="${xs.get(id)!}" y="18" text-anchor="middle">${escape(folded.has(id) ? shortName(name) : name)}<title>${escape(name)}</title></text>`,
  );
  const svg = `<svg id="heads" width="${width}" height="${HEADER_HEIGHT}"><rect width="${width}" height="${HEADER_HEIGHT}"/>${heads.join("")}</svg>
<svg id="space" width="${width}" height="${bottom}" viewBox="0 0 ${width} ${bottom}">
<defs><marker id="tip" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="6" markerHeight="6" orient="auto"><path d="M0 0L8 4L0 8z"/></marker><pattern id="slanted" width="8" height="8" patternUnits="userSpaceOnUse"><path d="M-2 10L10 -2"/></pattern></defs>
${parts.join("\n")}
<line id="now" x1="0" x2="${width}" y1="0" y2="0"/>
</svg>`;
  return { svg, heights: ys };
}

/** Returns the horizontal position of each lane. Folded lanes come last. */
function positionLanes(
  lanes: readonly Lane[],
  folded: ReadonlySet<number>,
): { readonly xs: ReadonlyMap<number, number>; readonly width: number } {
  const xs = new Map<number, number>();
  let right = FIRST_LANE_X;
  for (const { id, kind } of lanes.filter((lane) => !folded.has(lane.id))) {
    xs.set(id, right);
    right += kind === "client" ? CLIENT_LANE_WIDTH : LANE_WIDTH;
  }
  const narrow = lanes.filter(({ id }) => folded.has(id));
  for (const [index, { id }] of narrow.entries()) xs.set(id, right + index * FOLDED_LANE_WIDTH);
  return { xs, width: right + narrow.length * FOLDED_LANE_WIDTH };
}

function shortName(name: string): string {
  return name.replace(/^(.)\w* /u, "$1");
}

function drawTooltip(event: TraceEvent): string {
  return `<title>${(event.atMs / 1000).toFixed(4)} s  ${escape(event.text)}</title>`;
}

function drawLifeline(
  events: readonly TraceEvent[],
  ys: readonly number[],
  bottom: number,
  lane: number,
  x: number,
  isAlwaysRunning: boolean,
): string[] {
  const sections: LifelineSection[] = [
    { from: LIFELINES_TOP, state: isAlwaysRunning || !beginsWithStart(events, lane) ? "runs" : "down" },
  ];
  events.forEach(({ kind, lane: eventLane, what }, index) => {
    if (kind !== "life" || eventLane !== lane) return;
    const state = what === "dies" ? "down" : what === "stops" ? "stopped" : "runs";
    sections.push({ from: ys[index]!, state });
  });
  return sections.map(({ from, state }, index) => {
    const to = sections[index + 1]?.from ?? bottom;
    return `<line class="life ${state}" x1="${x}" x2="${x}" y1="${from}" y2="${to}"/>`;
  });
}

/**
 * Whether the first recorded event of a process is its start. If so, the process was down before.
 */
function beginsWithStart(events: readonly TraceEvent[], lane: number): boolean {
  return events.find(({ lane: of }) => of === lane)?.what === "starts";
}

function drawMessages(events: readonly TraceEvent[], ys: readonly number[], xs: ReadonlyMap<number, number>): string[] {
  const sendIndexById = new Map<number, number>();
  const arrived = new Set<number>();
  const drawn: string[] = [];
  events.forEach((event, index) => {
    const { kind, id, lane } = event;
    if (kind === "send") sendIndexById.set(id, index);
    if (kind !== "arrive" && kind !== "lost") return;
    const sentIndex = sendIndexById.get(id);
    // The message was sent before the first recorded event.
    if (sentIndex === undefined) return;
    const from = events[sentIndex]!;
    const x1 = xs.get(from.lane);
    const x2 = xs.get(kind === "arrive" ? lane : from.peer);
    if (x1 === undefined || x2 === undefined) return;
    const againClass = arrived.has(id) ? " again" : "";
    if (kind === "arrive") {
      arrived.add(id);
      drawn.push(
        `<g class="m${againClass}" data-k="${escape(from.what)}" data-a="${sentIndex}" data-b="${index}"><line x1="${x1}" y1="${ys[sentIndex]!}" x2="${x2}" y2="${ys[index]!}" marker-end="url(#tip)"/>${drawTooltip(from)}</g>`,
      );
      return;
    }
    const part = 0.7;
    const x = x1 + (x2 - x1) * part;
    const y = ys[sentIndex]! + (ys[index]! - ys[sentIndex]!) * part;
    drawn.push(
      `<g class="m lost" data-k="${escape(from.what)}" data-a="${sentIndex}" data-b="${sentIndex}"><line x1="${x1}" y1="${ys[sentIndex]!}" x2="${x}" y2="${y}"/><path d="M${x - 4} ${y - 4}l8 8m0-8l-8 8"/>${drawTooltip(from)}</g>`,
    );
  });
  return drawn;
}

/**
 * Draws a box for each call. It ends at the answer, or at the end of the diagram if there is no
 * answer.
 */
function drawCalls(events: readonly TraceEvent[], ys: readonly number[], xs: ReadonlyMap<number, number>): string[] {
  const callIndexById = new Map<number, number>();
  const boxes: string[] = [];
  const addBox = (from: number, to: number, answer: TraceEvent | null): void => {
    const call = events[from]!;
    const x = xs.get(call.lane);
    if (x === undefined) return;
    const height = Math.max(4, (ys[to] ?? ys.at(-1)!) - ys[from]!);
    const text = answer === null ? `${call.text}: no answer` : `${call.text}: ${answer.text}`;
    boxes.push(
      `<g class="call${answer === null ? " open" : ""}" data-a="${from}" data-b="${to}"><rect x="${x - 6}" y="${ys[from]!}" width="12" height="${height}" rx="3"/><title>${escape(text)}</title></g>`,
    );
  };
  events.forEach((event, index) => {
    if (event.kind === "call") callIndexById.set(event.id, index);
    const from = event.kind === "answer" ? callIndexById.get(event.id) : undefined;
    if (from === undefined) return;
    callIndexById.delete(event.id);
    addBox(from, index, event);
  });
  for (const from of callIndexById.values()) addBox(from, events.length - 1, null);
  return boxes;
}

function drawFaultBands(events: readonly TraceEvent[], ys: readonly number[], bottom: number, width: number): string[] {
  const bands: string[] = [];
  let column = 0;
  events.forEach((event, index) => {
    if (event.kind !== "fault") return;
    const endIndex = events.findIndex((other, at) => at > index && other.kind === "end" && other.id === event.id);
    const to = Math.max(ys[index]! + 3, endIndex < 0 ? bottom : ys[endIndex]!);
    const x = 50 + (column++ % 6) * 9;
    bands.push(
      `<g class="fault" data-a="${index}" data-b="${index}"><line x1="${x}" x2="${width}" y1="${ys[index]!}" y2="${ys[index]!}"/><rect x="${x}" y="${ys[index]!}" width="7" height="${to - ys[index]!}"/><text x="${x + 10}" y="${ys[index]! - 2}">${event.id}</text>${drawTooltip(event)}</g>`,
    );
  });
  return bands;
}

/** Draws a point for each event on a lifeline, with a label if the event is important. */
function drawMarks(
  events: readonly TraceEvent[],
  ys: readonly number[],
  xs: ReadonlyMap<number, number>,
  width: number,
  folded: ReadonlySet<number>,
): string[] {
  const drawn: string[] = [];
  /** Vertical position of the last label on each lane. Later labels must be below it. */
  const lastLabelYs = new Map<number, number>();
  events.forEach((event, index) => {
    const { kind, lane, text } = event;
    const y = ys[index]!;
    if (kind === "violation") {
      drawn.push(
        `<g class="violation" data-a="${index}" data-b="${index}"><line x1="0" x2="${width}" y1="${y}" y2="${y}"/><text x="4" y="${y - 4}">${escape(event.what)}</text>${drawTooltip(event)}</g>`,
      );
      return;
    }
    const x = xs.get(lane);
    if (x === undefined || kind === "send" || kind === "arrive" || kind === "lost" || kind === "cut" || kind === "heal")
      return;
    const isCall = kind === "call" || kind === "answer";
    let words = "";
    if ((isCall || kind === "life" || kind === "role" || kind === "hit") && !folded.has(lane)) {
      const top = Math.max(y + 3, (lastLabelYs.get(lane) ?? -Infinity) + LABEL_HEIGHT);
      // If a label were too far from its point, it would seem to belong to another event. The
      // tooltip still shows the text.
      if (top - y <= LABEL_DISTANCE_MAX) {
        lastLabelYs.set(lane, top);
        words = `<text class="words" x="${x + 8}" y="${top}">${escape(isCall ? callLabel(event) : text)}</text>`;
      }
    }
    // A call is drawn as a box, so it needs no point.
    const point = isCall ? "" : `<circle cx="${x}" cy="${y}" r="${words === "" ? 2.5 : 3.5}"/>`;
    if (point + words === "") return;
    drawn.push(`<g class="at ${kind}" data-a="${index}" data-b="${index}">${point}${words}${drawTooltip(event)}</g>`);
  });
  return drawn;
}

function callLabel({ kind, text }: TraceEvent): string {
  const words = kind === "answer" ? `→ ${text}` : text;
  return words.length <= CLIENT_LABEL_LENGTH_MAX ? words : `${words.slice(0, CLIENT_LABEL_LENGTH_MAX - 1)}…`;
}

/** Draws time labels where there is enough space. */
function drawTimes(events: readonly TraceEvent[], ys: readonly number[]): string[] {
  const drawn: string[] = [];
  let last = -Infinity;
  events.forEach(({ atMs }, index) => {
    if (ys[index]! - last < 26) return;
    last = ys[index]!;
    drawn.push(`<text class="time" x="2" y="${last + 3}">${(atMs / 1000).toFixed(3)}</text>`);
  });
  return drawn;
}
