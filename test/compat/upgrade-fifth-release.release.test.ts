import { FIFTH_RELEASE } from "./releases.ts";
import { testRollingUpgrade } from "./rolling-upgrade.ts";

testRollingUpgrade(FIFTH_RELEASE);
