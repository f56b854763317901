/** @module quorate */
export * from "../../dist/index.js";
