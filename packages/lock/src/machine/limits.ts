/**
 * Limits of the lock service. A command that exceeds one either fails to decode, or is refused with
 * a reason.
 */
import { Knob } from "@quorate/base";

/** Maximum length of a lock's name in UTF-16 code units. The minimum is 1. */
export const LOCK_NAME_LENGTH_MAX = 256;
/** Maximum number of locks in one lock request. */
export const LOCKS_PER_REQUEST_MAX = 16;
/** Maximum number of locks that are held, waited for or in their lock delay at one time. */
export const LOCKS_MAX = 100_000;
/** Maximum number of lock requests that wait for one lock. */
export const WAITERS_MAX = 10_000;
/** Maximum number of lock requests of one session, waiting or held. */
export const REQUESTS_PER_SESSION_MAX = 10_000;
/**
 * Maximum number of lock requests of all sessions, including lost ones in their lock delay. Every replica
 * keeps all requests in memory. The largest possible ones take about 7 KB each, so 1.4 GB in total.
 */
export const REQUESTS_MAX = 200_000;
/** Maximum number of permits of one semaphore. */
export const PERMITS_MAX = 1_000_000;
/** Longest lock delay, in milliseconds of log time. */
export const DELAY_MS_MAX = 60_000;
/** Longest time to live of a session that can acquire locks, in milliseconds. */
export const SESSION_TTL_MS_MAX = 3_600_000;
/** Shortest and longest time to live of a lease, in milliseconds. */
export const LEASE_TTL_MS_MIN = 100;
export const LEASE_TTL_MS_MAX = 86_400_000;
/** Maximum number of names in all leases, including those that wait. No session bounds them, and sessions must still get locks. */
export const LEASES_MAX = 50_000;
/** Maximum number of copies of one request that wait, or have got its lease. */
export const COPIES_MAX = 16;
/** The log refuses the copies of an ended request for this long, in milliseconds of log time. */
export const ENDED_REQUESTS_MS = 3_600_000;
/** The log forgets an ended request earlier once so many later ones have ended. Together they take about 17 MB. */
export const ENDED_REQUESTS_MAX = 200_000;
/** A requester has only this many characters of its token's name. */
export const TOKEN_NAME_LENGTH_MAX = 256;
/** Maximum size of the value that a lock request publishes, in bytes. */
export const VALUE_BYTES_MAX = 4096;
/** The description of a lock includes only this many bytes of each lock request's value. */
export const DESCRIBED_VALUE_BYTES_MAX = 256;
/** Maximum number of lock requests in one `confirm` command. */
export const CONFIRMED_REQUESTS_MAX = 1000;
/** Maximum length of the reason of a forced release, in characters. */
export const REASON_LENGTH_MAX = 256;
/** Maximum number of forced releases in the audit list. The oldest entry is dropped first. */
export const AUDIT_ENTRIES_MAX = 256;
/** Maximum number of locks in one page of a list. */
export const LISTED_LOCKS_MAX = 100;
/**
 * The description of a lock lists at most this many holders and this many waiters. It always
 * includes their total numbers.
 */
export const DESCRIBED_REQUESTS_MAX = 16;
/** Maximum number of holders that one forced release revokes. Repeat the command for the rest. */
export const FORCED_REQUESTS_MAX = 100;

/** Clients need only this one of `LOCK_LIMITS`, so bundlers can drop the others. */
export const CONFIRMED_LIMIT: Knob = new Knob("locks.confirmedMax", CONFIRMED_REQUESTS_MAX);

/** The limits that a few dozen calls cannot reach, as the machine and the client obey them. Codecs use the constants. */
export const LOCK_LIMITS: Readonly<
  Record<
    "locks" | "waiters" | "requestsPerSession" | "requests" | "leases" | "confirmed" | "audit" | "described" | "forced",
    Knob
  >
> = {
  locks: /* @__PURE__ */ new Knob("locks.locksMax", LOCKS_MAX),
  waiters: /* @__PURE__ */ new Knob("locks.waitersMax", WAITERS_MAX),
  requestsPerSession: /* @__PURE__ */ new Knob("locks.requestsPerSessionMax", REQUESTS_PER_SESSION_MAX),
  requests: /* @__PURE__ */ new Knob("locks.requestsMax", REQUESTS_MAX),
  leases: /* @__PURE__ */ new Knob("locks.leasesMax", LEASES_MAX),
  confirmed: CONFIRMED_LIMIT,
  audit: /* @__PURE__ */ new Knob("locks.auditMax", AUDIT_ENTRIES_MAX),
  described: /* @__PURE__ */ new Knob("locks.describedMax", DESCRIBED_REQUESTS_MAX),
  forced: /* @__PURE__ */ new Knob("locks.forcedMax", FORCED_REQUESTS_MAX),
};
