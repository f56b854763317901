export { total } from "./drill-machines.mjs";
