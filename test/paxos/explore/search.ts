// The search of `npm run explore`; main.ts lists its flags. A planted bug needs a bundle of this file alone.
import { parseArgs } from "node:util";

import { EngineSystem } from "./engine-system.ts";
import { explore } from "./explorer.ts";
import type { Scope } from "./scope.ts";

const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "3" },
    from: { type: "string", default: "" },
    to: { type: "string", default: "" },
    ballots: { type: "string", default: "3" },
    slots: { type: "string", default: "1" },
    crashes: { type: "string" },
    loses: { type: "string", default: "" },
    reads: { type: "string", default: "3" },
    "cut-off": { type: "boolean", default: false },
    elected: { type: "boolean", default: false },
    "no-batches": { type: "boolean", default: false },
    reductions: { type: "string", default: "full" },
    "states-max": { type: "string", default: "200000000" },
    "memory-mib-max": { type: "string", default: "7680" },
    "violations-max": { type: "string", default: "1" },
    json: { type: "boolean", default: false },
  },
});

const { reductions } = values;
if (reductions !== "full" && reductions !== "late-syncs" && reductions !== "none") {
  process.stderr.write("--reductions takes full, late-syncs or none\n");
  process.exit(2);
}
const hasLoss = values.loses !== "";
const crashes = values.crashes === undefined ? !hasLoss : values.crashes !== "0";
if (hasLoss && (crashes || values.to !== "" || reductions !== "full")) {
  process.stderr.write("--loses needs all reductions, and cannot be combined with a crash or a change\n");
  process.exit(2);
}
const nodesIn = (list: string): readonly number[] => list.split(",").map(Number);
const scope: Scope = {
  nodes: Number(values.nodes),
  ...(values.to === "" ? {} : { change: { from: nodesIn(values.from), to: nodesIn(values.to) } }),
  ballots: Number(values.ballots),
  slots: Number(values.slots),
  crashes,
  ...(hasLoss
    ? { loss: { node: Number(values.loses), reads: Number(values.reads), isCutOff: values["cut-off"] } }
    : {}),
  isElected: values.elected,
  hasBatches: !values["no-batches"],
  reductions,
};
const bounds = {
  statesMax: Number(values["states-max"]),
  memoryMibMax: Number(values["memory-mib-max"]),
  violationsMax: Number(values["violations-max"]),
};

const startedMs = performance.now();
const system = new EngineSystem(scope);
const seen = explore(system, bounds, (states, depth) => {
  if (!values.json) process.stderr.write(`depth ${depth}: ${states} states\n`);
});
const result = {
  ...scope,
  change: values.to === "" ? "none" : `from ${values.from} to ${values.to}`,
  loss: hasLoss ? `node ${values.loses}, ${values.reads} reads${values["cut-off"] ? ", cut off" : ""}` : "none",
  reached: [...system.milestones].join(", "),
  states: seen.states,
  depth: seen.depth,
  transitions: seen.transitions,
  pasts: system.pastCount,
  locals: system.localCount,
  processes: system.processCount,
  messages: system.messageCount,
  seconds: Math.round(performance.now() - startedMs) / 1_000,
  cpuSeconds: Math.round(process.cpuUsage().user / 1_000) / 1_000,
  residentMibMax: Math.round(process.resourceUsage().maxRSS / 1_024),
  complete: seen.complete,
  stopped: seen.stopped,
  violations: seen.violations.length,
  violated: seen.violations,
};
if (values.json) process.stdout.write(`${JSON.stringify(result)}\n`);
else {
  for (const { invariant, why, trace } of seen.violations) {
    process.stdout.write(`${invariant}: ${why}\n`);
    for (const [index, line] of trace.entries()) process.stdout.write(`${String(index + 1).padStart(4)} ${line}\n`);
  }
  if (!seen.complete) process.stdout.write(`stopped early, not everything was seen: ${seen.stopped}\n`);
  const { violated: _, ...figures } = result;
  for (const [name, value] of Object.entries(figures)) process.stdout.write(`${name.padEnd(16)}${value}\n`);
}
process.exitCode = seen.violations.length > 0 ? 1 : seen.complete ? 0 : 3;
