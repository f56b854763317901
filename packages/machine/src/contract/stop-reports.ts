/** Tells operators about stopped machines, in the same words in a node's log, in `quorate status` and on the live page. */
import { QuorateError } from "@quorate/base";
import { describeStop, type MachineStop, NO_KEEPER } from "./stops.ts";

/** A machine that one group has stopped. */
export interface GroupStop extends MachineStop {
  readonly group: number;
  /** See `MachineStops.keeper`. */
  readonly keeper: number | null;
}

/** Says what is stopped and why, whose state counts, and what to do. */
export function describeGroupStop(stop: GroupStop): string {
  return `group ${stop.group}: ${describeStop(stop)}. ${advise(stop)}`;
}

function advise({ machine, keeper, isReleased }: GroupStop): string {
  const resume = `quorate machine resume ${machine}`;
  if (isReleased) return "It was resumed, and runs again once a majority of the replicas has the same state";
  if (keeper === NO_KEEPER)
    return (
      "No replica is known to have the acknowledged state, so the replicas of this group take no checkpoints, and its log grows. " +
      `To recover that state, restart the nodes with the old code. To give it up, run: ${resume} --accept-loss`
    );
  const whose =
    keeper === null
      ? "The replicas have settled on one state"
      : `The state of node ${keeper} counts, and the other replicas are taking it`;
  return `${whose}. Correct the machine, check its state, and run: ${resume}`;
}

/** Returns the error for the log of a node. */
export function groupStopError(stop: GroupStop): QuorateError {
  const { group, machine, revisionFrom, revisionTo } = stop;
  return new QuorateError("MACHINE_STOPPED", describeGroupStop(stop), {
    outcome: "not-applied",
    detail: { group, machine, revisionFrom, revisionTo },
  });
}
