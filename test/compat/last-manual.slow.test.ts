/** This manual has most of the examples, and takes minutes. */
import { testManual } from "./manuals/test-manual.ts";
import { RELEASES } from "./releases.ts";

testManual(RELEASES.at(-1)!);
