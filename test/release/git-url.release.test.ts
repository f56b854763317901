/** npm clones the last commit and builds it, so this test does not see uncommitted changes. */
import { pathToFileURL } from "node:url";
import { ROOT } from "./installed.ts";
import { testReadme } from "./readme.ts";

// `npm test` passes on this setting of our `.npmrc`, which a user's project lacks. With it, npm would skip the build.
delete process.env["npm_config_ignore_scripts"];

testReadme("a git URL", () => `git+${pathToFileURL(ROOT).href}`);
