/** @module quorate/sqlite */
export * from "../../dist/sqlite.js";
