import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { findJobChange } from "@quorate/base";

test("plain data is accepted, also of another realm", () => {
  const shared = { to: "ann" };
  for (const job of [null, "", [shared, shared], { absent: undefined }, runInNewContext("({ list: [{}] })")])
    assert.equal(findJobChange(job), "");
});

test("a value that JSON would change is named with its place", () => {
  for (const { value, is } of [
    { value: runInNewContext("new Date(0)"), is: "a Date" },
    { value: new DataView(new ArrayBuffer(1)), is: "a typed array or a Buffer" },
    { value: Object(1), is: "an instance of Number" },
    { value: class List extends Array {}.of(1), is: "an instance of List" },
    { value: { toJSON: () => 1 }, is: "an object with toJSON" },
    { value: { [Symbol("id")]: 1 }, is: "an object with a symbol as a key" },
    { value: Object.assign([], { 1: 1 }), is: "an array with holes or named fields" },
    { value: Object.assign([], { length: 1, name: 1 }), is: "an array with holes or named fields" },
    { value: () => 1, is: "a function" },
  ])
    assert.equal(findJobChange({ value }).split(", which")[0], `job["value"] is ${is}`);
});
