/** What `import … from "quorate"` gives to a deployed file. Its bundle contains this code, and never the node's. */
import { ambient } from "./ambient.ts";

ambient().guardsAllClocks = true;

export { refuse } from "@quorate/machine";
export { MISSING, range } from "../definitions/markers.ts";
export { cached } from "../definitions/cached.ts";
export { queue } from "../definitions/queue.ts";
export { room } from "../definitions/room.ts";
export { typed } from "@quorate/base";
export { table } from "../definitions/table.ts";
export { loadApp } from "./load-app.ts";
export { notes } from "./shared-data.ts";
