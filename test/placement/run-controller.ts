import { PlacementController } from "@quorate/placement";
import { Duty } from "../../packages/cluster/src/runtime/duty.ts";

type Options = Omit<ConstructorParameters<typeof PlacementController>[0], "explain">;
export type RunningController = ReturnType<typeof runController>;

/** Runs a controller as a node does. Its neighbours in these tests throw plain errors, which count as expected. */
export function runController(options: Options) {
  const controller = new PlacementController({ ...options, explain: (error) => (error as Error).message });
  const { roundMs } = controller;
  const context = {
    clock: options.clock,
    bugs: { triage: (_duty, error) => error },
    signal: new AbortController().signal,
  };
  const backoff = { firstMs: roundMs, mostMs: roundMs };
  const duty = new Duty(context as never, "placement", { round: () => controller.round(), wakeMs: roundMs, backoff });
  duty.start();
  return {
    status: (group: number) => ({ ...controller.status(group), problem: duty.problem }),
    close: () => (void duty.stop(), controller.close()),
  };
}
