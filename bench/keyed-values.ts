export { keyedValues } from "./values-machine.mjs";

/** The file with `keyedValues`, for `startTestCluster`. */
export const KEYED_VALUES_FILE: URL = new URL("values-machine.mjs", import.meta.url);
