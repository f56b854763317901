import { type Deploy, findCode, roomsOf } from "@quorate/app";
import type { Inspector } from "@quorate/log";
import type { LeaderView, RangesState } from "@quorate/keyed";
import { machinesOf } from "@quorate/machine";

/** What a leader needs to run the code of a group, at one moment. */
export interface Leadership {
  readonly deploy: Deploy;
  /** No step from now on has an earlier date; null while the log has none. */
  readonly dateMs: number | null;
  readonly resultBytesMax: number;
  readonly fastTimersYield: boolean;
  readonly rooms: LeaderView;
  readonly ranges: RangesState | null;
}

/** Returns null unless this node leads the group, and its log takes run records of a deploy. */
export function readLeadership(inspector: Inspector): Leadership | null {
  const { composite } = inspector;
  if (composite === null) return null;
  const log = machinesOf(composite);
  const [deploy, rooms] = [findCode(log)?.deploy, roomsOf(log)];
  if (!log.rules.leaderRunsCode || deploy === undefined || deploy.id === 0 || rooms === undefined) return null;
  const dateMs = log.date?.dateAt!(Math.max(inspector.logTimeMs, composite.logTimeMs)) ?? null;
  const ranges = log.ranges as RangesState | null;
  return {
    deploy,
    dateMs,
    resultBytesMax: log.resultBytesMax,
    fastTimersYield: log.rules.fastTimersYield,
    rooms,
    ranges,
  };
}
