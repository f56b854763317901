import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { routerOf } from "@quorate/client";
import { type CallOptions, DATE_AHEAD_MS, DATE_MACHINE, dateMachine } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";

/** A group whose date went back, in milliseconds since 1970. */
interface DateReset {
  readonly group: number;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Sets each date that stands still back to the clocks. This is the only exception to rule 45. */
export async function resetDates(quorate: Quorate, options: CallOptions): Promise<readonly DateReset[]> {
  const resets: DateReset[] = [];
  // A room that moves carries the date to a group that was reset already.
  for (let count = -1; count < resets.length;) {
    count = resets.length;
    const { groups } = await quorate.machine(catalogMachine).read(null, options);
    for (let group = MAIN_GROUP; group <= MAIN_GROUP + groups.length; group++) {
      const [toMs, fromMs] = (await resetDate(quorate, group, options)) ?? [0, 0];
      if (fromMs - toMs > DATE_AHEAD_MS) resets.push({ group, fromMs, toMs });
    }
  }
  return resets;
}

async function resetDate(
  { client }: Quorate,
  group: number,
  options: CallOptions,
): Promise<readonly [number, number] | null> {
  const { command, result } = dateMachine.codecs;
  try {
    return result.decode(
      (await routerOf(client).callerOf(group).call(DATE_MACHINE, command.encode(null), options)).bytes,
    );
  } catch (error) {
    if (error instanceof QuorateError && error.code === "UNKNOWN_MACHINE") return null;
    throw error;
  }
}
