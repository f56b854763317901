/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export { showValue } from "./operation.ts";
