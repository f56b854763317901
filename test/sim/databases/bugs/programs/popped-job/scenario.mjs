// Bug: a worker takes jobs with BRPOP, so a crash or a lost reply drops the only copy of a job.
// The corrected version keeps each job in an active list until it is done, so every accepted job eventually runs.
// Report: https://github.com/RichardKnop/machinery/issues/692
import assert from "node:assert/strict";
import { balance, eventually, request, syncEachWrite, think, twoInstances, withRedis } from "../helpers.mjs";

export const database = "redis";
export const services = twoInstances;

export const setUp = syncEachWrite;

export async function client(urls, index, notes) {
  for (let step = 0; step < 30; step++) {
    const upload = { id: `upload-${index}-${step}`, content: `page ${step}` };
    if (await request("POST", balance(urls, index + step), "/uploads", upload)) notes.push(upload.id);
    await think();
  }
}

export async function check(urls, notes) {
  await eventually(async () => {
    const done = await withRedis(urls.database, (redis) => redis.hkeys("checksums"));
    const lost = notes.filter((id) => !done.includes(id));
    assert.deepEqual(lost, [], "acknowledged uploads were never processed");
  });
}
