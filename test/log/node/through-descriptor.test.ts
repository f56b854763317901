import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { allocatePages } from "../../../packages/log/src/node/page-memory.ts";
import { ThroughDescriptor } from "../../../packages/log/src/node/through-descriptor.ts";
import { errno, replace } from "./system.ts";

const ON_LINUX = { skip: process.platform !== "linux" };
const PAGES = allocatePages(2_048);
const SECTOR = PAGES.subarray(0, 512);

/** Returns a function that writes, and returns the system calls and the outcome. `errors` has the codes of failing calls. */
function setUp(t, errors = {}) {
  const calls = [];
  const call = (name, done, value?) => {
    calls.push(name);
    done(name in errors ? errno(errors[name]) : null, value);
  };
  const modeOf = (flags) => ((flags & fs.constants.O_DIRECT) === 0 ? "cached" : "direct");
  replace(t, fs, "open", (_path, flags, done) => call(`open ${modeOf(flags)}`, done, flags));
  replace(t, fs, "write", (flags, _bytes, _at, length, _position, done) =>
    call(`write ${modeOf(flags)}`, done, length),
  );
  replace(t, fs, "close", (_descriptor, done) => call("close", done));
  const descriptor = new ThroughDescriptor(-1);
  return (position = 0, bytes = SECTOR) => {
    descriptor.write(
      position,
      bytes,
      (error) => calls.push(error?.code ?? "ok"),
      () => calls.push("unavailable"),
    );
    return calls.splice(0).join(", ");
  };
}

test("only whole sectors from aligned memory are written directly", ON_LINUX, (t) => {
  const write = setUp(t);
  assert.equal(write(), "open direct, write direct, ok");
  assert.equal(write(512, PAGES.subarray(512, 1_536)), "write direct, ok");
  for (const [position, bytes] of [
    [1, SECTOR],
    [0, PAGES.subarray(0, 511)],
    [0, PAGES.subarray(1, 513)],
    [0, new Uint8Array(512)],
  ])
    assert.equal(write(position, bytes), "unavailable");
});

for (const [what, errors, first, unaligned] of [
  [
    "refuses a direct write, the page cache is used from then on",
    { "write direct": "EINVAL" },
    "open direct, write direct, close, open cached, write cached, ok",
    "write cached, ok",
  ],
  [
    "cannot open for direct writes, the page cache is used",
    { "open direct": "EINVAL" },
    "open direct, open cached, write cached, ok",
    "write cached, ok",
  ],
  [
    "cannot open the file again, the caller always syncs by itself",
    { "open direct": "ENOENT", "open cached": "ENOENT" },
    "open direct, open cached, unavailable",
    "unavailable",
  ],
  [
    "lacks descriptors, the next write tries again",
    { "open direct": "EMFILE" },
    "open direct, unavailable",
    "open direct, unavailable",
  ],
  ["fails a write, that is reported", { "write direct": "EIO" }, "open direct, write direct, EIO", "unavailable"],
  [
    "refuses a cached write too, that is reported",
    { "open direct": "EINVAL", "write cached": "EINVAL" },
    "open direct, open cached, write cached, EINVAL",
    "write cached, EINVAL",
  ],
] as const)
  test(`if the system ${what}`, ON_LINUX, (t) => {
    const write = setUp(t, errors);
    assert.deepEqual([write(), write(1)], [first, unaligned]);
  });

test("other systems never use O_DSYNC, which may leave the data in the disk's own cache", (t) => {
  replace(t, process, "platform", "darwin");
  assert.equal(setUp(t)(), "unavailable");
});

test("without address space for pages, ordinary memory is used", (t) => {
  replace(t, WebAssembly, "Memory", function () {
    throw new RangeError("could not allocate memory");
  });
  assert.equal(allocatePages(100).length, 100);
});
