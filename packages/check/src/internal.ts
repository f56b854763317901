/**
 * Checks whether a history is linearizable or serializable.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export { showValue } from "./operation.ts";
