import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc5 from "fast-check";
import * as fc4 from "fast-check-4";
import { findFailure, simulate } from "quorate/sim";

const CALM = { nodes: 0, faults: [], seconds: 0, settleSeconds: 0, print() {} };
const SKIPPED = "runs skipped by fc.pre";

for (const [version, fc] of Object.entries({ 4: fc4, 5: fc5 })) {
  test(`fc.pre of version ${version} skips a run, which does not count among the seeds`, async () => {
    let judged = 0;
    const { runs, counts } = await simulate({
      ...CALM,
      seeds: 8,
      clients: [async (_q, { draw }) => fc.pre(draw(fc.boolean()))],
      invariants: [
        async () => {
          judged += 1;
        },
      ],
    });
    assert.equal(runs, 8);
    assert.ok(counts[SKIPPED] > 0);
    assert.equal(judged, 8 + 1, "the invariants run in the first run twice, and in no skipped run");
  });

  test(`shrinking stays within the values that fc.pre of version ${version} allows`, async () => {
    async function client(_q, { draw, violated }) {
      const cents = draw(fc.integer({ min: 0, max: 1000 }));
      fc.pre(cents >= 100);
      violated(`${cents} cents are lost`);
    }
    await assert.rejects(simulate({ ...CALM, clients: [client] }), { message: /^U1 in seed \d+: 100 cents are lost/u });
  });

  test(`commands, functions, streams and schedulers of version ${version} are drawn, shrunk and shown`, async () => {
    const add = (by) => ({
      check: () => true,
      async run(model) {
        assert.ok((model.sum += by) < 10, "the sum is too large");
      },
      toString: () => `add(${by})`,
    });
    async function client(_q, { draw }) {
      assert.equal(typeof draw(fc.func(fc.nat()))("a"), "number");
      assert.equal(typeof draw(fc.gen())(fc.nat), "number");
      assert.equal(typeof draw((fc.iterator ?? fc.infiniteStream)(fc.nat())).next().value, "number");
      const scheduler = draw(fc.scheduler());
      assert.equal(await scheduler.waitFor(scheduler.schedule(Promise.resolve(7))), 7);
      await fc.asyncModelRun(() => ({ model: { sum: 0 }, real: {} }), draw(fc.commands([fc.nat(100).map(add)])));
    }
    const { failure } = await findFailure({ ...CALM, clients: [client] });
    assert.match(failure.text, /^X1 .*the sum is too large[^]*draws add\(10\) /u);
  });
}

function listenWith(listener) {
  return ({ name, net }) => {
    net.listen(listener);
    net.send(name, "hello");
  };
}

const SKIPPING = {
  begin: { clients: [], begin: () => fc5.pre(false) },
  "a process": { processes: { worker: () => fc5.pre(false) } },
  "a timer": { processes: { worker: () => void setTimeout(() => fc5.pre(false), 1) }, seconds: 1 },
  "a detached promise": { processes: { worker: () => void Promise.resolve(false).then(fc5.pre) }, seconds: 1 },
  "a listener": { processes: { worker: listenWith(() => fc5.pre(false)) }, seconds: 1 },
  "an asynchronous listener": { processes: { worker: listenWith(async () => fc5.pre(false)) }, seconds: 1 },
  "an invariant": { clients: [], invariants: [async () => fc5.pre(false)] },
};
for (const [who, options] of Object.entries(SKIPPING)) {
  test(`a search in which ${who} skips every run has tested nothing`, async () => {
    await assert.rejects(simulate({ ...CALM, ...options }), { message: /^U13 .*fc\.pre has skipped 20 of 20 runs/u });
  });
}

test("fc.pre does not hide an earlier violation", async () => {
  async function client(_q, { violated }) {
    violated("too late");
    fc5.pre(false);
  }
  await assert.rejects(simulate({ ...CALM, clients: [client] }), { message: /^U1 in seed 1: too late/u });
});

test("a replay that fc.pre skips gives way to a search", async () => {
  const withClient = (skipsFirst) => ({
    ...CALM,
    clients: [async (_q, { random }) => fc5.pre(!skipsFirst || random(0) !== first)],
    invariants: [async () => "wrong"],
  });
  let first;
  await simulate({ ...CALM, seeds: 1, clients: [async (_q, { random }) => void (first = random(0))] });
  const { replay } = (await findFailure(withClient(false))).failure;
  await assert.rejects(simulate({ ...withClient(true), replay }), { message: /^U1 in seed 2: wrong/u });
});
