import * as fc from "fast-check";
import type { Commands } from "../harness/program.ts";

export type Site = "east" | "west";

export const SITES: readonly Site[] = ["east", "west"];

export function otherThan(site: Site): Site {
  return site === "east" ? "west" : "east";
}

/** When a fault strikes: `afterMs` after the first node has taken this step in a new timeline. */
export interface Moment {
  readonly step: "detached" | "opened";
  readonly afterMs: number;
}

/** The course of one failover. */
export interface Course {
  /** What has happened to the other site. Either way, the link between the sites is down. */
  readonly other: "loses power" | "runs on";
  readonly arbiter: "answers" | "is cut off" | "is emptied";
  /** Whether the last node of the site is down from the start. */
  readonly lacksNode: boolean;
  /** Each takes the power from one participant, and gives it back to the previous victim. */
  readonly nodeLosses: readonly (Moment & { readonly victim: number })[];
  /** Strikes the failover that follows the last loss of a node. */
  readonly ending: Moment & { readonly fault: "none" | "power cut" | "arbiter cut off" };
}

const moment = {
  step: fc.constantFrom("detached", "detached", "detached", "detached", "opened"),
  afterMs: fc.constantFrom(0, 0, 0, 0, 3, 15, 40),
};

const course = fc.record<Course>({
  other: fc.constantFrom("loses power", "loses power", "runs on"),
  arbiter: fc.oneof(
    { weight: 3, arbitrary: fc.constant("answers") },
    { weight: 1, arbitrary: fc.constantFrom("is cut off", "is cut off", "is emptied") },
  ),
  lacksNode: fc.constantFrom(false, false, false, true),
  nodeLosses: fc.array(fc.record({ ...moment, victim: fc.nat(2) }), { maxLength: 2 }),
  ending: fc.record({ ...moment, fault: fc.constantFrom("none", "power cut", "power cut", "arbiter cut off") }),
});

const AT_ONCE: Moment = { step: "detached", afterMs: 0 };
const SMOOTH: Course = {
  other: "loses power",
  arbiter: "answers",
  lacksNode: false,
  nodeLosses: [],
  ending: { ...AT_ONCE, fault: "none" },
};
const CUT_SHORT: Course = { ...SMOOTH, ending: { ...AT_ONCE, afterMs: 3, fault: "power cut" } };

/** A site loses power in its first or second replacement, and the other one takes over. */
const overtaking = fc
  .constantFrom([2], [2, 1], [2, 1])
  .map((victims) => [{ ...CUT_SHORT, nodeLosses: victims.map((victim) => ({ ...AT_ONCE, victim })) }, SMOOTH]);

/** A site that was overtaken replaces its failover, and cannot learn from the arbiter which number is taken. */
const tie = fc
  .constantFrom("is cut off", "is cut off", "is emptied")
  .map((arbiter) => [CUT_SHORT, SMOOTH, { ...SMOOTH, arbiter, lacksNode: true }]);

export const COMMANDS: Commands = {
  // The sites take turns. Afterwards all nodes return, perhaps to an empty arbiter.
  failOver: [
    4,
    fc.oneof({ weight: 2, arbitrary: fc.array(course, { minLength: 1, maxLength: 4 }) }, overtaking, tie),
    fc.constantFrom("as it is", "as it is", "emptied"),
  ],
  failBack: [1],
};
