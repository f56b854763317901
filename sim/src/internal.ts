/** For the tests and tools of the workspace: users cannot import this file. ../README.md has a map of the package. */
export * from "./index.ts";
export { type CampaignResult, runCampaign } from "./campaign/campaign.ts";
export { INVARIANTS } from "./world/facts/catalogue.ts";
export { COVERAGE_EVENTS } from "./world/facts/coverage.ts";
export { FAULT_KINDS } from "./world/facts/fault.ts";
export { scheduleOf } from "./faults/schedule.ts";
export { configOf } from "./campaign/faults/swarm.ts";
export { valueIdentity } from "./world/state/value-identity.ts";
export { findNamedLanes } from "./search/page/named-lanes.ts";
export { tracePage } from "./search/page/trace-page.ts";
export { type RecordedFailure, recordFailure } from "./campaign/report/record-failure.ts";
export { replayRepro } from "./campaign/report/replay-repro.ts";
export { causalPast } from "./search/trace/causal-past.ts";
export { traceEvent } from "./search/trace/trace.ts";
export { traceText } from "./search/trace/trace-text.ts";
export { clockedEvents, SHIVIZ_EXPRESSION, shivizLog } from "./search/trace/vector-clocks.ts";
export { runOnce } from "./campaign/run/run.ts";
