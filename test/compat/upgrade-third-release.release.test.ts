import { THIRD_RELEASE } from "./releases.ts";
import { testRollingUpgrade } from "./rolling-upgrade.ts";

testRollingUpgrade(THIRD_RELEASE);
