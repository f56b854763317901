/** What an operator does with stopped machines: finds them in all groups, and resumes them. */
import { type Clock, hasCode, isOutage, QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { pause, retryWithin } from "@quorate/client";
import { type CallOptions, type GroupStop, NO_KEEPER } from "@quorate/machine";
import { nameGroups } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import { MachineReader, type Quorate } from "@quorate/sdk";
import { NodeAccess } from "../groups/node-access.ts";
import { type ResumeRequest, STOP_TOPICS, stopCodecs } from "../stops/messages.ts";
import { requireNoLoss } from "../stops/node-stops.ts";
import { readStops, type StopSurvey, surveyStops } from "../stops/stop-calls.ts";

/** A dispute also lacks a keeper for a moment while the leader chooses one (stop rule 7). */
const KEEPER_CHOICE_MS = 2_000;

type Cluster = Pick<Quorate, "client" | "machine">;

/** @param includesKeyed - whether to ask the keyed groups, too. */
export async function findStops(quorate: Cluster, includesKeyed: boolean, limit: CallOptions): Promise<StopSurvey> {
  const keyedCount = includesKeyed ? (await quorate.machine(catalogMachine).read(null, limit)).groups.length : 0;
  const groups = Array.from({ length: 1 + keyedCount }, (_, index) => MAIN_GROUP + index);
  return surveyStops(quorate, groups, limit);
}

/**
 * Lets `machine` run again in all groups that have stopped it, and returns these stops. It is safe to repeat.
 *
 * @throws QuorateError `UNKNOWN_MACHINE`; `BAD_OPTION`, before any change, if a group lacks the acknowledged state and
 * `acceptsLoss` is false; the error of a group that does not answer, once the others have resumed it.
 */
export async function resumeMachine(
  quorate: Cluster,
  clock: Clock,
  machine: string,
  acceptsLoss: boolean,
  limit: CallOptions,
): Promise<readonly GroupStop[]> {
  const { kind } = await new MachineReader(quorate.client, limit).describe(machine);
  let survey = await findStops(quorate, kind === "keyed", limit);
  if (!acceptsLoss && survey.stops.some(({ keeper }) => keeper === NO_KEEPER)) {
    await pause(clock, KEEPER_CHOICE_MS, limit.signal);
    survey = await findStops(quorate, kind === "keyed", limit);
  }
  const stops = survey.stops.filter((stop) => stop.machine === machine);
  if (!acceptsLoss) requireNoLoss(stops);
  const failures = new Map(survey.failures);
  const resumeIn = async ({ group }: GroupStop): Promise<void> => {
    try {
      await retryWithin(
        clock,
        limit,
        (attempt) => askLeader(quorate, { group, machine, acceptsLoss }, attempt),
        isOutage,
      );
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      failures.set(group, error);
    }
  };
  await Promise.all(stops.map(resumeIn));
  if (failures.size === 0) return stops;
  const failed = [...failures.keys()].sort((one, other) => one - other);
  const cause = failures.get(failed[0]!)!;
  if (hasCode(cause, "DENIED")) throw cause;
  const resumed = stops.flatMap(({ group }) => (failures.has(group) ? [] : group));
  const done = resumed.length === 0 ? "" : `runs again in ${nameGroups(resumed).toLowerCase()}, but `;
  const message = `machine "${machine}" ${done}may still be stopped in ${nameGroups(failed).toLowerCase()}. See quorate status, and run the command again. Group ${failed[0]}: ${cause.message}`;
  throw new QuorateError(cause.code, message, { outcome: "unknown", detail: { machine }, cause });
}

async function askLeader(quorate: Cluster, request: ResumeRequest, limit: CallOptions): Promise<void> {
  const { group, machine } = request;
  const { leader, stops } = await readStops(quorate, group, limit);
  if (stops.every((stop) => stop.machine !== machine)) return;
  if (leader === 0) throw new QuorateError("NO_LEADER", `group ${group} has no leader`, { outcome: "not-applied" });
  const nodes = new NodeAccess(quorate.client);
  await nodes.askNode(nodes.endpointOf(leader), STOP_TOPICS.resume, stopCodecs.resume.encode(request), limit);
}
