import { QuorateError } from "@quorate/base";
import type { Caller } from "@quorate/machine";
import { MAIN_GROUP } from "../model/machines-under-test.ts";
import type { ModelCluster } from "../model/model-cluster.ts";

/**
 * If a call has failed with an unknown outcome, asks the log for it. If the request was not applied yet, this ensures
 * that it never will be.
 */
export async function settleIfUnknown(
  world: ModelCluster,
  caller: Caller,
  { outcome, request }: QuorateError,
  what: string,
): Promise<void> {
  if (outcome !== "unknown" || request === null) return;
  try {
    const settled = await caller.settle(request);
    world.hash.addText(settled.outcome);
    world.groups[(request.group ?? MAIN_GROUP) - MAIN_GROUP]!.checks?.outcomeQueried(request, settled, what);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    world.hash.addText(error.code);
  }
}
