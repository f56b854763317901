import type { MachineDefinition, Shape } from "@quorate/machine";
import type { Draws } from "../story/draws.ts";
import type { FaultedRun } from "../../faults/faulted-run.ts";
import type { Stage } from "../faults/stage.ts";
import type { DueTimes } from "../faults/due-times.ts";
import type { HostFaults } from "../faults/host-faults.ts";
import type { Leaks } from "./leaks.ts";
import type { HostFiles } from "./host-files.ts";
import type { TcpNetwork } from "../tcp/network.ts";

/** What all lives of one run share. */
export interface ClientStage extends Stage {
  readonly run: FaultedRun;
  readonly draws: Draws;
  readonly tcp: TcpNetwork;
  /** They are created after the stage. */
  readonly findHostFaults: () => HostFaults;
  readonly files: HostFiles;
  readonly leaks: Leaks;
  readonly dueTimes: DueTimes;
  readonly machines: readonly MachineDefinition<Shape>[];
  /** Null if no call is left out. */
  readonly keptCalls: ReadonlySet<string> | null;
}
