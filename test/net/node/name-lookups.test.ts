import assert from "node:assert/strict";
import dns from "node:dns";
import { test } from "node:test";
import { NameLookups } from "../../../packages/net/src/node/name-lookups.ts";
import { TestClock } from "../../test-clock.ts";

const PEER = {
  node: 2,
  endpoint: "ws://two.invalid:7401",
  state: "dialling",
  why: "silent for too long",
  queuedBytes: 0,
  incarnation: 0,
  hasRival: false,
} as const;

test("a name counts as unresolved while the name server is silent or denies it, and no longer", async (t) => {
  const answers: ((error: object | null) => void)[] = [];
  t.mock.method(dns, "lookup", (_host: string, _options: object, done: () => void) => answers.push(done));
  const clock = new TestClock();
  const names = new NameLookups(clock);
  const lookUp = () => names.lookup("two.invalid", {}, () => undefined);
  lookUp();
  assert.deepEqual(names.explain(PEER), PEER);
  await clock.pass(2_000);
  assert.equal(names.explain(PEER).why, "the name two.invalid does not resolve (no answer from the name server)");
  answers[0]!({ code: "EAI_AGAIN" });
  lookUp();
  assert.deepEqual(names.explain(PEER), {
    ...PEER,
    why: "the name two.invalid does not resolve (EAI_AGAIN)",
    isUnresolved: true,
  });
  answers[1]!(null);
  assert.deepEqual(names.explain(PEER), PEER);
});

test("a failed lookup explains only a link that is not open, and only for a minute after the last attempt", (t) => {
  t.mock.method(dns, "lookup", (_host, _options, done) => done({ code: "ENOTFOUND" }));
  const clock = new TestClock();
  const names = new NameLookups(clock);
  const isUnresolved = (changes = {}) => names.explain({ ...PEER, ...changes }).isUnresolved === true;
  for (const ms of [0, 30_000]) {
    clock.freeze(ms);
    names.lookup("two.invalid", {}, () => undefined);
    assert.ok(isUnresolved());
  }
  for (const changes of [{ state: "open" }, { endpoint: "no url" }, { endpoint: "ws://three.invalid:1" }])
    assert.ok(!isUnresolved(changes));
  assert.deepEqual(
    [59_999, 1].map((ms) => (clock.freeze(ms), isUnresolved())),
    [true, false],
  );
});
