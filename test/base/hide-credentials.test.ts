import assert from "node:assert/strict";
import { test } from "node:test";
import { describeThrown, hideCredentials, QuorateError, reasonOf } from "@quorate/base";
import { endpointOf } from "@quorate/sdk";

test("messages lose their credentials, and nothing else", () => {
  const changed = {
    "cannot reach postgres://ann:s3cret@db:5432/shop.": "cannot reach postgres://***@db:5432/shop.",
    '"wss://s3cret@host" is wrong': '"wss://***@host" is wrong',
    "redis://:a/b?c@d#e@host": "redis://***@host",
    "'ann:s3cret@host:7401' is invalid": "'***@host:7401' is invalid",
    "at https://host/a?token=s3cret&sig=b.c: no reply": "at https://host/a?token=***&sig=***: no reply",
    [`quorate_${"aB-_".repeat(10)}abc cannot be read`]: "quorate_*** cannot be read",
  };
  for (const [given, shown] of Object.entries(changed)) assert.equal(hideCredentials(given), shown);
  for (const kept of [
    "ws://127.0.0.1:7401/a: ask ann@example.org",
    "file:///app/node_modules/@scope/a.js",
    "https://host:443/@ann",
    "position 3@17@0123456789ab",
    `quorate_${"metric_".repeat(7)}total`,
  ])
    assert.equal(hideCredentials(kept), kept);
});

test("neither errors nor the errors that they quote show a password, but a refusal keeps its words", () => {
  const url = `https://ann:${"s3cret".repeat(30)}@host/?key=s3cret`;
  const thrown = new Error(`${"long ".repeat(190)}${url}`);
  for (const text of [
    reasonOf(thrown),
    describeThrown(thrown),
    new QuorateError("DENIED", url, { outcome: "unknown" }).stack,
  ])
    assert.doesNotMatch(text, /s3cret/);
  assert.throws(
    () => endpointOf(url),
    ({ code, message }) => code === "BAD_OPTION" && !message.includes("s3cret"),
  );
  assert.equal(new QuorateError("REFUSED", url, { outcome: "not-applied" }).message, url);
});
