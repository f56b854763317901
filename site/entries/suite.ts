/** @module quorate/machine/suite */
export * from "../../dist/machine/suite.js";
