/** npm clones the last commit and builds it, so this test does not see uncommitted changes. */
import { pathToFileURL } from "node:url";
import { ROOT } from "./installed.ts";
import { testReadme } from "./readme.ts";

testReadme("a git URL", () => `git+${pathToFileURL(ROOT).href}`);
