import { testManual } from "./manuals/test-manual.ts";
import { RELEASES } from "./releases.ts";

for (const commit of RELEASES) testManual(commit, []);
