import assert from "node:assert/strict";
import { test } from "node:test";
import { nearestName } from "@quorate/base";

const KNOWN = "at attemptsMax descending end key level prefix signal timeoutMs ttlMs visibilityTimeoutMs".split(" ");

test("a near miss is another spelling, unit or order of words, a typo, or the name in another library", () => {
  for (const [meant, names] of Object.entries({
    ttlMs: "ttl TTL ttl_ms ttlms ttlSeconds ttlMillis tlMs expiresIn expiresAt EX",
    timeoutMs: "timeout timeOut timeoutSec timoutMs deadline",
    attemptsMax: "attempts maxAttempts maxRetries",
    prefix: "prefixPath prefx prefixx perfix prafix keyPrefix",
    end: "to endKey upTo",
    key: "keys",
    signal: "singal abortSignal",
    descending: "reverse decsendng",
    visibilityTimeoutMs: "visibilityTimeout",
  }))
    for (const name of names.split(" ")) assert.equal(nearestName(name, KNOWN), meant, name);
});

test("other names are no near misses", () => {
  const names = ["", ..."id as env label user requestId traceId name value constructor __proto__".split(" ")];
  assert.deepEqual(
    names.filter((name) => nearestName(name, KNOWN) !== undefined),
    [],
  );
});
