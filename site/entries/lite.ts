/** @module quorate/lite */
export { connect, type QuorateLite } from "../../dist/lite.js";
