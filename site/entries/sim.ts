/** @module quorate/sim */
export * from "../../dist/sim.js";
