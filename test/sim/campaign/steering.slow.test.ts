import assert from "node:assert/strict";
import { test } from "node:test";
import { Steering } from "../../../sim/src/campaign/steering.ts";
import { aimOf, AIMS, MOMENTS } from "../../../sim/src/campaign/faults/aims.ts";

const OPTIONS = { seconds: 0, nodes: 0, without: [], plant: "none" } as const;
const COMMON = Object.fromEntries(Object.keys(AIMS).map((aim) => [aim in MOMENTS ? `moment ${aim}` : aim, 1]));

/** Runs nothing. All runs reach all aims but one, and only early runs with 3 seconds of load reach a moment without an aim. */
async function steer(steering, { index = 0, shareCount = 1 } = {}, options = {}) {
  const courses = [];
  for (let run = index; run < 300; run += shareCount) {
    const course = await steering.courseOf(run, 1000 + run, { ...OPTIONS, ...options });
    steering.report(run, course, {
      ...COMMON,
      "moment removed": 0,
      "moment odd": Number(course.config.seconds === 3 && run < 8),
    });
    courses[run] = course;
  }
  return courses;
}

test("a moment that no run reaches gets its aim, and a rare one the configuration that reached it", async () => {
  const courses = await steer(new Steering());
  const towards = (name) => courses.filter(({ target }) => target === `moment ${name}`).map(({ config }) => config);
  assert.ok(towards("removed").length > 3 && towards("odd").length > 3);
  assert.ok(towards("removed").every(({ kinds, moment }) => kinds.includes("members-return") && moment === "removed"));
  assert.ok(
    towards("odd").every(
      ({ kinds, moment, seconds }) => kinds.includes("at-moment") && moment === "odd" && seconds === 3,
    ),
  );
  assert.deepEqual(towards("links-opened"), []);
});

test("a run keeps the aim that it was dealt", async () => {
  const aimed = (await steer(new Steering())).filter((_, run) => aimOf(1000 + run) !== undefined);
  assert.deepEqual(new Set(aimed.map(({ target }) => target)), new Set([undefined]));
});

test("jobs that share a campaign steer as one job does", async () => {
  const shares = [0, 1, 2].map((index) => ({ index, shareCount: 3 }));
  const jobs = shares.map(
    (share) =>
      new Steering(share, (report) =>
        setImmediate(() => jobs.forEach((job, index) => index !== share.index && job.receive(report))),
      ),
  );
  const parts = await Promise.all(jobs.map((job, index) => steer(job, shares[index])));
  assert.deepEqual(Object.assign([], ...parts), await steer(new Steering()));
});

test("a job does not wait for one that has ended", async () => {
  const share = { index: 0, shareCount: 2 };
  const steering = new Steering(share);
  const courses = steer(steering, share);
  setImmediate(() => steering.shareEnded(1));
  assert.ok((await courses).some(({ target }) => target !== undefined));
});

test("no run is steered if the options restrict the runs", async () => {
  for (const options of [{ isPlain: true }, { nodes: 3 }, { without: ["kill"] }, { aim: "opened" }, { seconds: 5 }])
    assert.ok((await steer(new Steering(), {}, options)).every(({ target }) => target === undefined));
});
