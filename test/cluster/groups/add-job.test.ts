import assert from "node:assert/strict";
import { test } from "node:test";
import { kvMachine } from "@quorate/kv";
import { jobCodec } from "@quorate/machine";
import { JobKeys, jobName } from "@quorate/sdk";
import { addJob } from "../../../packages/cluster/src/groups/add-job.ts";
import { NO_BYTES } from "../fakes.ts";

const { codecs } = kvMachine();
const COUNTED = { kind: "increment", value: 7 };
const STORED = { kind: "transaction", succeeded: true, results: [] };
const FULL = { kind: "refused", code: "STORE_FULL", subject: "", size: 0, limit: 0 };

/** The store gives `results` in turn; a text is an error. Returns the error of the job, and the keys that were put. */
function add(dueDateMs: number | null, ...results: (object | string)[]) {
  const keys: string[] = [];
  const { error } = addJob("mails", jobCodec.encode(["{}", dueDateMs]), (_machine, bytes) => {
    const [command, result] = [codecs.command.decode(bytes), results.shift()];
    if (command.kind === "transaction") keys.push(...command.operations.map((put) => put["key"]));
    if (typeof result === "string") return { error: result, bytes: NO_BYTES } as never;
    return { error: "", bytes: codecs.result.encode(result as never) } as never;
  });
  return [error, keys];
}

test("a job gets the next number of its queue, and a mark only if it has a date", () => {
  const [job, mark] = [new JobKeys("mails").jobKey(jobName(7)), new JobKeys("mails").takenKey(jobName(7))];
  assert.deepEqual(add(null, COUNTED, STORED), ["", [job]]);
  assert.deepEqual(add(5_000, COUNTED, STORED), ["", [job, mark]]);
});

test("a job that the store cannot take is refused, so that its effect is kept", () => {
  assert.deepEqual(add(null, FULL), ["REFUSED", []]);
  assert.deepEqual(add(null, "MEMORY_FULL"), ["MEMORY_FULL", []]);
  assert.equal(add(null, COUNTED, FULL)[0], "REFUSED");
});
