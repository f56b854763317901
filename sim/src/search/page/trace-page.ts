import type { Repro } from "../repro.ts";
import { causalPast } from "../trace/causal-past.ts";
import type { Trace } from "../trace/trace.ts";
import { escape } from "./escape.ts";
import { findUninvolvedLanes } from "./uninvolved-lanes.ts";
import { findNamedGroup, findNamedLanes, findNamedSlots } from "./named-lanes.ts";
import { PAGE_SCRIPT } from "./script.ts";
import { spaceTime } from "./space-time.ts";
import { PAGE_STYLE } from "./style.ts";

/** Kinds of messages that rarely matter for a failure. They are hidden at first. */
const QUIET = new Set(["heartbeat", "heartbeat-answer", "digest", "forming", "pre-vote", "pre-vote-answer"]);

/**
 * Creates a self-contained HTML page about a failure.
 *
 * It shows the violated invariant, the faults, and a space-time diagram of the events. Events that
 * cannot have influenced the violation are faded. A table shows the votes of each node, by slot, at
 * a moment that the reader selects.
 */
export function tracePage(repro: Repro, trace: Trace): string {
  const { invariant, sentence, witness, seed, hash, faultList, shrinkLog, whyNecessary } = repro;
  const last = trace.events.length - 1;
  const namedLanes = findNamedLanes(witness, trace.lanes);
  const past = last < 0 ? [] : causalPast(trace.events, last, namedLanes);
  const folded = findUninvolvedLanes(trace, past, namedLanes);
  const { svg, heights } = spaceTime(trace, folded);
  const highlighted = {
    group: findNamedGroup(witness),
    slots: findNamedSlots(witness),
    lanes: namedLanes.length === trace.lanes.length ? [] : namedLanes,
  };
  const kinds = [...new Set(trace.events.filter(({ kind }) => kind === "send").map(({ what }) => what))].sort();
  const boxes = kinds.map((kind) => {
    const checked = QUIET.has(kind) ? "" : " checked";
    return `<label><input type="checkbox" data-kind="${escape(kind)}"${checked}> ${escape(kind)}</label>`;
  });
  const faultItems = faultList.map((line) => `<li>${escape(line)}</li>`).join("");
  const necessityItems = whyNecessary.map((line) => `<li>${escape(line)}</li>`).join("");
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>${escape(`${invariant}, seed ${seed}`)}</title><style>${PAGE_STYLE}</style></head>
<body><aside>
<h1><b>${invariant}</b> ${escape(sentence)}</h1>
<p class="why">${escape(witness)}</p>
<p>To replay: <code>${escape(replayInstructions(repro))}</code> (hash <code>${hash}</code>)</p>
<h2>Faults</h2>
${faultItems === "" ? "<p>None is needed.</p>" : `<ol>${faultItems}</ol>`}
<h2>Shrinking</h2>
<p>${shrinkLog.map(escape).join("<br>")}</p>
${necessityItems === "" ? "" : `<ul>${necessityItems}</ul>`}
<div${trace.lanes.some(({ kind }) => kind === "node") ? "" : " hidden"}><h2>Votes on disk</h2>
<p id="moment-text"></p><input id="moment" type="range" min="0" value="0" aria-label="moment">
<table id="votes"></table></div>
<h2>Shown</h2>
<p><label><input id="only-past" type="checkbox" checked> fade events that cannot have contributed</label></p>
<p>${boxes.join(" ")}</p>
<p><input id="find" type="search" placeholder="highlight events with this word" aria-label="highlight events with this word"></p>
<p class="key"><i class="both"></i> two nodes that are cut off from each other <i class="one"></i> one direction <i class="fault"></i> while a fault lasts</p>
<p>${folded.size === 0 ? "" : "Narrow lanes did not contribute. "}Click an event to see what may have influenced it. Point at it to see its description.${trace.droppedEvents === 0 ? "" : ` ${trace.droppedEvents} earlier events were dropped.`}</p>
</aside><main>${svg}</main>
<script>const trace = ${encodeForScript({ lanes: trace.lanes, events: trace.events })};
const past = ${encodeForScript(past)};
const highlighted = ${encodeForScript(highlighted)};
const folded = ${encodeForScript([...folded])};
const heights = ${encodeForScript(heights)};
${PAGE_SCRIPT}</script></body></html>
`;
}

/** Returns the command or code that replays the saved run. Only the runs of `simulate` have the field `replay`. */
function replayInstructions(repro: Repro): string {
  const file = `repro-${repro.seed}-${repro.invariant}.json`;
  return "replay" in repro ? `simulate({ …, replay: readRepro("${file}") })` : `npm run sim -- --replay ${file}`;
}

/**
 * Encodes data for use inside a script element. Each `<` is escaped, so that no text in the data
 * can end that element.
 */
function encodeForScript(value: unknown): string {
  return JSON.stringify(value).replaceAll("<", "\\u003c");
}
