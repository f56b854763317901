/** For the tests and tools of the workspace: users cannot import this file. ../README.md has a map of the package. */
export * from "./index.ts";
export { type CampaignResult, runCampaign } from "./campaign/campaign.ts";
export { INVARIANTS } from "./facts/catalogue.ts";
export { COVERAGE_EVENTS } from "./facts/coverage.ts";
export { FAULT_KINDS } from "./facts/fault.ts";
export { scheduleOf } from "./faults/schedule.ts";
export { configOf } from "./faults/swarm.ts";
export { valueIdentity } from "./ghost/value-identity.ts";
export { findNamedLanes } from "./report/page/named-lanes.ts";
export { tracePage } from "./report/page/trace-page.ts";
export { type RecordedFailure, recordFailure } from "./report/record-failure.ts";
export { replayRepro } from "./report/replay-repro.ts";
export { causalPast } from "./report/trace/causal-past.ts";
export { traceEvent } from "./report/trace/trace.ts";
export { traceText } from "./report/trace/trace-text.ts";
export { clockedEvents, SHIVIZ_EXPRESSION, shivizLog } from "./report/trace/vector-clocks.ts";
export { runOnce } from "./run/run.ts";
