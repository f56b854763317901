import { guards } from "../guards.ts";
import { wrapLocalTime } from "./local-time.ts";
import { wrapIntl, wrapLocaleMethods } from "./locale.ts";
import { watchRememberedPools } from "./pools.ts";

/** Installs, for good, the guards that slow other code down. Only a process that runs machines of the application calls this. */
export function prepareForMachines(): void {
  if (guards.runsMachines === true) return;
  guards.runsMachines = true;
  wrapIntl();
  wrapLocaleMethods();
  wrapLocalTime();
  watchRememberedPools();
}
