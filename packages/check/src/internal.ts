/**
 * Checks whether a history is linearizable or serializable.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export { checkByRevision, type RevisionResult } from "./by-revision.ts";
export { MODEL_NAMES, modelByName } from "./models/model-by-name.ts";
export { showOperation } from "./operation.ts";
export type { RevisionedOperation, ObservationKind } from "./revisioned-operation.ts";
export { showValue } from "./operation.ts";
