/** Arguments under the names of the first release. */
import type { Model } from "../models/model.ts";
import type { RevisionedOperation } from "../revisioned-operation.ts";

/** @deprecated Rename `complaint` to `unsupportedReason`, and `stepOpen` to `stepPending`. */
export type OldModel = Omit<Model, "unsupportedReason" | "stepPending"> & {
  readonly complaint: Model["unsupportedReason"];
  readonly stepOpen: Model["stepPending"];
};

/** @deprecated Rename the three fields to `observation`, `observedValue` and `observedModRevision`. */
export type OldRevisionedOperation = Omit<
  RevisionedOperation,
  "observation" | "observedValue" | "observedModRevision"
> & {
  readonly sees: RevisionedOperation["observation"];
  readonly seenValue: string | null;
  readonly seenModRevision: number;
};

export function toModel(model: Model | OldModel): Model {
  if ("stepPending" in model) return model;
  return Object.assign(Object.create(model) as Model, {
    step: model.step.bind(model),
    unsupportedReason: model.complaint.bind(model),
    stepPending: model.stepOpen.bind(model),
  });
}

export function toRevisionedOperation(given: RevisionedOperation | OldRevisionedOperation): RevisionedOperation {
  if (!("sees" in given)) return given;
  return {
    ...given,
    observation: given.sees,
    observedValue: given.seenValue,
    observedModRevision: given.seenModRevision,
  };
}
