/**
 * Makes the replacement of a failover the arbiter's timeline, before it opens (standby rule 19).
 *
 * A first failover takes its number at the arbiter when it is decided. A replacement cannot, because the failover that
 * it replaces may still finish. So until the claim, the other site may take over, even with the same number.
 */
import { addressesOfArbiter } from "@quorate/catalog";
import { isSameTimeline } from "@quorate/log";
import { NO_CONTENT } from "@quorate/placement";
import { unlessBug } from "../runtime/bugs.ts";
import { withTimeline } from "./arbiter.ts";
import type { StandbyContext } from "./context.ts";
import { type ArbiterRecord, type Decision, STANDBY_TOPICS, surveyCodec, timelineOf } from "./messages.ts";

/**
 * - `granted`: the replacement may open.
 * - `overtaken`: the arbiter has a failover that the decision does not know.
 * - `unknown`: the arbiter cannot rule that out, because it is silent or has lost its data.
 */
type ClaimVerdict = "granted" | "overtaken" | "unknown";

/** @param record - null if the arbiter does not answer. */
export function judgeClaim(decision: Decision, record: ArbiterRecord | null): ClaimVerdict {
  const { number, base, earlier = [], isRetry, isConfirmed } = decision;
  if (record === null) return isConfirmed || followsForcedFailover(decision) ? "granted" : "unknown";
  const { timeline } = record;
  if (isSameTimeline(timeline, timelineOf(decision))) return "granted";
  if (timeline.number >= number) return "overtaken";
  const isKnown = timeline.number < base.number || [base, ...earlier].some((each) => isSameTimeline(each, timeline));
  // A retry opens only if an operator has accepted the loss of the other timeline.
  if (!isKnown && !isRetry) return "overtaken";
  const lacksDecision = earlier.some((each) => each.arbiter !== "" && each.number > timeline.number);
  return lacksDecision && !isConfirmed ? "unknown" : "granted";
}

/** Whether an operator has begun these failovers without the arbiter. A retry shows that it was read since. */
function followsForcedFailover(decision: Decision): boolean {
  const all = [...(decision.earlier ?? []), decision];
  return all.some(({ isConfirmed }) => isConfirmed) && all.every(({ arbiter, isRetry }) => arbiter === "" && !isRetry);
}

/** Returns why this node may not open the replacement `decision` now; empty if it may. */
export async function claimTimeline(context: StandbyContext, decision: Decision): Promise<string> {
  const { standby = (await context.readCatalog()).standby } = context.main.state().membership.members;
  const addresses = addressesOfArbiter(standby?.arbiter ?? "");
  if (addresses === "") return "";
  const timeline = timelineOf(decision);
  let record: ArbiterRecord | null = null;
  let doubt = "has lost its data";
  try {
    record = await context.arbiter(addresses).update((old) => {
      const isDue = judgeClaim(decision, old) === "granted" && !isSameTimeline(old.timeline, timeline);
      return isDue ? withTimeline(old, timeline) : null;
    });
  } catch (error) {
    doubt = `does not answer (${unlessBug(error).message})`;
  }
  const verdict = judgeClaim(decision, record);
  if (verdict === "overtaken") return explainOvertaken(decision.site);
  if (verdict === "granted" || (await isOpenElsewhere(context, decision))) return "";
  return (
    `the arbiter ${addresses} ${doubt}, so the other site may have taken over meanwhile. ` +
    `Only if the other site is certainly down, run: quorate site failover ${decision.site} --force`
  );
}

export function explainOvertaken(site: string): string {
  return (
    `the arbiter has recorded another failover. If the other site serves, stop the nodes of site ${site}, move their data folders aside, and start them with --join. ` +
    `To discard its writes instead, run: quorate site failover ${site} --accept-loss`
  );
}

/** One claim counts for all participants. A first leader needs them all, also one that cannot reach the arbiter. */
async function isOpenElsewhere({ node: self, ask }: StandbyContext, decision: Decision): Promise<boolean> {
  const hasOpened = async (node: number): Promise<boolean> => {
    const answer = await ask(node, STANDBY_TOPICS.survey, NO_CONTENT).catch(unlessBug);
    if (answer instanceof Error) return false;
    const { timeline, pausedFor } = surveyCodec.decode(answer);
    return pausedFor === null && isSameTimeline(timeline, timelineOf(decision));
  };
  const others = decision.participants.filter(({ node }) => node !== self);
  return (await Promise.all(others.map(({ node }) => hasOpened(node)))).includes(true);
}
