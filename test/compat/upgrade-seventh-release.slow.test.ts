import { SEVENTH_RELEASE } from "./releases.ts";
import { testRollingUpgrade } from "./rolling-upgrade.ts";

testRollingUpgrade(SEVENTH_RELEASE);
