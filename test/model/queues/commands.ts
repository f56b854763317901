/** The application of the model of queues, and what its callers do. */
import { queue, room } from "@quorate/app";
import { refuse } from "@quorate/machine";
import * as fc from "fast-check";
import * as v from "valibot";

/** Workers use `q.queue` for the first, and `jobQueue` for the second. One name is the start of the other. */
export const QUEUES = ["mail", "mail-2"] as const;
export const ATTEMPTS_MAX = { mail: 2, "mail-2": 3 };
export const RETRY_MS = 120;
export const VISIBILITY_MS = 1_000;

const job = v.object({ number: v.number(), content: v.unknown() });
export const definitions = Object.fromEntries(QUEUES.map((name) => [name, queue({ name, job })]));
export const senders = room({
  name: "senders",
  state: 0,
  methods: {
    send(c, { name, data, options, commits }) {
      c.queue(definitions[name]).add(data, options);
      if (!commits) refuse("on purpose");
    },
  },
});

const name = fc.constantFrom("mail", ...QUEUES);
/** What a handler does at one start of a job. After the last of its plan, it completes the job. */
const conduct = fc.constantFrom(
  ...["throws", "throws", "returns", "is slow", "is late", "hangs", "returns at its signal", "throws at its signal"],
  ...["completes and throws", "completes and throws", "does not await", "fails unawaited", "completes slowly"],
);
/** A job's last attempt has rules of its own, so many plans begin with failures. */
const plan = fc
  .tuple(fc.constantFrom([], [], ["throws"], ["throws"], ["throws", "throws"]), fc.array(conduct, { maxLength: 2 }))
  .map((parts) => parts.flat());
const newJob = fc.record({
  name,
  plan,
  content: fc.constantFrom(null, 'é\n"', [{ a: -1.5 }], "long".repeat(60)),
  waitMs: fc.constantFrom(null, null, null, null, -1_000, 60, 400, 1_200),
});
/** Its first attempt ends at about its time limit. */
const slowJob = fc.record({
  name,
  plan: fc.tuple(fc.constantFrom("is late", "hangs", "is slow")),
  content: fc.constant(null),
  waitMs: fc.constant(null),
});
const mostly = fc.constantFrom(true, true, true, false);
/** A worker runs in its caller's process, or in one of its own. */
const fate = fc.constantFrom("in its caller", "in its caller", "alone", "dies", "is cut off");

const jobKey = fc.constantFrom("a", "a", "a/é");

export const COMMANDS = {
  add: [5, newJob, fc.boolean()],
  addWithKey: [4, newJob, jobKey],
  replaceWhileWorkerStarts: [2, name, jobKey, fc.integer({ min: 1, max: 4 })],
  cancel: [3, name, jobKey],
  addWhileRepliesLag: [2, slowJob, fc.constantFrom(400, 400, 1_500)],
  addInTransaction: [3, fc.array(newJob, { minLength: 1, maxLength: 2 }), mostly],
  addInRoom: [2, newJob, mostly],
  addBadly: [1, name],
  work: [5, name, fc.constantFrom(undefined, 1, 2, 4), fate],
  stop: [2, fc.nat(3)],
  retryFailed: [2, name],
  retryOne: [1, name],
  deleteOne: [1, fc.nat()],
  wait: [3, fc.constantFrom(30, 150, 500)],
} as const;
