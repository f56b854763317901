/** Recipes: solutions of common tasks, built on keys, locks and sessions. */
export { whileLeader, type WhileLeaderOptions } from "./while-leader.ts";
export type { Calendar, ScheduleOptions } from "./calendar-types.ts";
export { oncePer } from "./once-per.ts";
export { type RateLimit, type RateLimiter, rateLimiter } from "./rate-limiter.ts";
export { announce, type Announcement, discover, type DiscoveredService } from "./discovery.ts";
export { liveConfig, type LiveConfig, type LiveConfigOptions } from "./live-config.ts";
export { type AddJobOptions, type JobQueue, jobQueue } from "./job-queue.ts";
export type { Job, JobHandler, WorkOptions } from "./job.ts";
