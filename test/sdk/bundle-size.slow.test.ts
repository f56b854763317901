import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { bundleForBrowser } from "./browser-bundle.ts";

const BUNDLES = [
  { program: 'export * from "quorate/lite"', bytesMax: 73_000 },
  { program: 'export { connect } from "quorate"', bytesMax: 237_000 },
  { program: 'export { createEngine } from "quorate/paxos"', bytesMax: 55_000 },
];

for (const { program, bytesMax } of BUNDLES) {
  test(`${program} costs a browser at most ${bytesMax} bytes with gzip`, async () => {
    const bytes = gzipSync(await bundleForBrowser(program)).length;
    assert.ok(bytes <= bytesMax, `it has ${bytes} bytes`);
  });
}
