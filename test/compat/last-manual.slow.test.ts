import { findPagesOfDocsTests, testManual } from "./manuals/test-manual.ts";
import { RELEASES, withoutHistory } from "./releases.ts";

const LAST = RELEASES.at(-1)!;

testManual(LAST, withoutHistory(LAST) ? [] : findPagesOfDocsTests(LAST));
