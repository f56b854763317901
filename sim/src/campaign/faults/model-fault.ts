import type { FaultDefinition, FaultTargets } from "../../faults/strike.ts";
import type { ModelCluster } from "../model/model-cluster.ts";

/** A fault that needs the operators, machines or clients of a run with models. */
export type ModelFault = FaultDefinition<ModelCluster>;

export type ModelTargets = FaultTargets<ModelCluster>;
