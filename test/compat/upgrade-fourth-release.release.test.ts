import { FOURTH_RELEASE } from "./releases.ts";
import { testRollingUpgrade } from "./rolling-upgrade.ts";

testRollingUpgrade(FOURTH_RELEASE);
