/** @module quorate/check */
export * from "../../dist/check.js";
