// The package that a member runs: that of the checkout in its settings, which may be of another release.
import { pathToFileURL } from "node:url";

const { checkout } = JSON.parse(process.argv[2]);

export const { connect, createNode, fromReducer, PersistentMap, QuorateError } = await import(
  pathToFileURL(`${checkout}/dist/index.js`)
);
