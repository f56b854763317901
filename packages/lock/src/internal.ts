/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export { JEOPARDY_FRACTION } from "./client/held-lock.ts";
