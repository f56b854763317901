/** Asks groups which machines they have stopped, for nodes and for operators' programs. */
import { hasCode, QuorateError } from "@quorate/base";
import { routerOf } from "@quorate/client";
import type { CallOptions, GroupStop } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Connection } from "../runtime/group-calls.ts";
import { type StopReport, stopCodecs, STOPS_ADDRESS } from "./messages.ts";

export interface StopSurvey {
  /** In the order of their groups. */
  readonly stops: readonly GroupStop[];
  /** By group: why it has not answered. */
  readonly failures: ReadonlyMap<number, QuorateError>;
}

/** The read is linearizable. */
export async function readStops({ client }: Connection, group: number, options: CallOptions): Promise<StopReport> {
  const caller = group === MAIN_GROUP ? client : routerOf(client).callerOf(group);
  try {
    return stopCodecs.report.decode((await caller.read(STOPS_ADDRESS, new Uint8Array(0), options)).bytes);
  } catch (error) {
    // A group cannot stop machines while it has a node of an earlier release.
    if (hasCode(error, "UNKNOWN_MACHINE")) return { leader: 0, stops: [] };
    throw error;
  }
}

/** A group that does not answer hides no stop of the others. */
export async function surveyStops(
  quorate: Connection,
  groups: readonly number[],
  options: CallOptions,
): Promise<StopSurvey> {
  const failures = new Map<number, QuorateError>();
  const ask = async (group: number): Promise<readonly GroupStop[]> => {
    try {
      return (await readStops(quorate, group, options)).stops;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      failures.set(group, error);
      return [];
    }
  };
  return { stops: (await Promise.all(groups.map(ask))).flat(), failures };
}
