import { SECOND_RELEASE } from "./releases.ts";
import { testRollingUpgrade } from "./rolling-upgrade.ts";

testRollingUpgrade(SECOND_RELEASE);
