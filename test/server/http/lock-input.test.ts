import assert from "node:assert/strict";
import { test } from "node:test";
import { deflateSync, gzipSync, zstdCompressSync } from "node:zlib";
import { OPERATIONS } from "../../../packages/server/src/http/locks/lock-api.ts";
import { parseJson } from "../../../packages/server/src/http/locks/parse-json.ts";

const SECRET = "9f3c1b7e5a2d48c6b0e4f7a19d3c5e82";
const JSON_TEXT = `{"id": "${SECRET}", "ttlMs": 1000}`;

function parse(name: string, body: string | Buffer): unknown {
  return OPERATIONS.get(`/v1/lock/${name}`)!.parse(parseJson(Buffer.from(body), undefined));
}

function assertRefused(name: string, body: string | Buffer, message: RegExp): void {
  assert.throws(() => parse(name, body), { status: 400, message }, String(body));
  assert.throws(
    () => parse(name, body),
    (error: Error) => !error.message.includes(SECRET.slice(0, 6)),
  );
}

test("a body that cannot be read gets its cause, and is not quoted", () => {
  const cases: [body: string | Buffer, cause: RegExp][] = [
    ["", /is empty/u],
    ["\ufeff \r\n", /is empty/u],
    [Buffer.from(`\ufeff${JSON_TEXT}`, "utf16le"), /UTF-16/u],
    [Buffer.from(JSON_TEXT, "utf16le"), /UTF-16/u],
    [Buffer.from(JSON_TEXT, "utf16le").swap16(), /UTF-16/u],
    [Buffer.from('{"lock": "büro"}', "latin1"), /not in UTF-8/u],
    [gzipSync(JSON_TEXT), /compressed/u],
    [deflateSync(JSON_TEXT), /compressed/u],
    [zstdCompressSync(JSON_TEXT), /compressed/u],
    [`id=${SECRET}&ttlMs=1000`, /a form/u],
    [encodeURIComponent(JSON_TEXT), /a form/u],
    [`--boundary\r\nContent-Disposition: form-data; name="id"\r\n\r\n${SECRET}`, /a form/u],
    ["@lease.json", /name of a file/u],
    ["[object Object]", /not encoded/u],
    ["System.Collections.Hashtable", /not encoded/u],
    [JSON_TEXT.replaceAll('"', ""), /shell may have removed/u],
    [`'{id:${SECRET}}'`, /cmd\.exe/u],
    [JSON_TEXT.replaceAll('"', '\\"'), /backslashes/u],
    [JSON_TEXT.replaceAll('"', "'"), /single or curly/u],
    [JSON_TEXT.replaceAll('"', "”"), /single or curly/u],
    [JSON_TEXT.replace("1000", ""), /without a value/u],
    [JSON_TEXT.replace("}", ",}"), /comma/u],
    [JSON_TEXT + JSON_TEXT, /several objects/u],
    [JSON.stringify(JSON_TEXT), /JSON twice/u],
    [`{"id": "it's: }`, /cut off/u],
    [`{"id": ${SECRET}}`, /is not JSON/u],
    [SECRET, /is not JSON/u],
  ];
  for (const [body, cause] of cases) assertRefused("extend", body, cause);
  for (let length = 1; length < JSON_TEXT.length; length++)
    assertRefused("extend", JSON_TEXT.slice(0, length), /cut off/u);
  assert.deepEqual(parseJson(Buffer.from(`\ufeff${JSON_TEXT}`), undefined), JSON.parse(JSON_TEXT));
});

test("a repeated field is refused, however it is spelled, and wherever it is", () => {
  const repeated = [
    '{"lock": "a", "ttlMs": 1000, "lock": "a"}',
    '{"lock": "a", "ttlMs": 1000, "l\\u006fck"\n: "b"}',
    '{"lock": "a", "ttlMs": 1000, "owner": null, "owner": "b"}',
    '{"lock": "a\\\\", "permits": {"take": 1, "of": 2}, "ttlMs": 1000, "lock": "b"}',
    '{"lock": "a", "ttlMs": 1000, "permits": {"take": 1, "of": 2, "take": 2}}',
    `{"${SECRET}": 1, "${SECRET}": 2}`,
  ];
  for (const body of repeated) assertRefused("acquire", body, /twice/u);
  const distinct = { lock: ["lock", '"lock": {'], owner: "}", a: { a: 1, lock: [{ b: 1 }, { b: 2 }] }, b: 1 };
  assert.deepEqual(parseJson(Buffer.from(JSON.stringify(distinct)), undefined), distinct);
});

test("a wrong field is named, but its text is not quoted", () => {
  assertRefused("acquire", `{"lock": "a", "ttlMs": 1000, "requestId": "{${SECRET}}"}`, /requestId must be/u);
  assertRefused("release", `{"${SECRET}": true}`, /32 characters is unknown/u);
  assertRefused("release", '{"id": null}', /id is missing/u);
  assertRefused("release", "null", /must be an object, not null/u);
  assertRefused("release", '{"__proto__": {"id": "a"}}', /"__proto__" is unknown/u);
  assertRefused("release", `{"id": ${"[".repeat(16_000)}${"]".repeat(16_000)}}`, /id must be/u);
});

test("an unknown field gets a hint", () => {
  const hints = {
    acquire: {
      ttlMs: ["ttl", "ttl_ms", "TTLMs", "TtlMs", "ttlSeconds", "expiry"],
      waitMs: ["wait", "wait_ms", "timeout", "timeoutMs"],
      requestId: ["request_id", "RequestID", "idempotencyKey"],
      lock: ["Lock", "locks", "name", "key", "lock_name"],
    },
    release: { id: ["ID", "leaseId", "lease", "token"] },
    describe: { knownToken: ["token", "known_token", "holderToken"] },
  };
  for (const [operation, fields] of Object.entries(hints))
    for (const [meant, names] of Object.entries(fields))
      for (const name of names) assertRefused(operation, `{"${name}": 1}`, new RegExp(`Did you mean "${meant}"`, "u"));
  assertRefused("release", '{"id": "a", "token": 1}', /"token" is unknown\. This request has the fields id\.$/u);
});
